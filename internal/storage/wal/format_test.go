package wal

import (
	"errors"
	"fmt"
	"hash/crc32"
	"testing"
	"testing/synctest"

	"github.com/raftsman/raftsman/internal/storage/vfs"
)

// Most of these changes come with valid checksums, so other checks must find them.
func TestInconsistentFiles(t *testing.T) {
	whole, last := newMem(t), uint64(3)
	inFakeTime(t, func(t *testing.T) {
		l := roomy(t, whole, nil)
		for _, e := range entries(1, 2*last, 1, 10000) {
			must(t, l.Group(1).StoreLog(e))
		}
		synctest.Wait()
	})
	const second, end = dataOffset + 10096, dataOffset + 2*10096 // of the batches in each file
	path := func(seq uint64) string { return "/data/wal/" + fileName(seq) }
	equal(t, readAll(t, whole, "/data/wal").files[1], FileReport{File: path(2), Seq: 2, Size: 32 << 10, Identity: self,
		Begun: true, Previous: 1, PreviousEnd: end, End: end, EndKnown: true, Batches: 2, Frames: 2})
	type change func([]byte, life) []byte
	// f changes one file. Open and Inspect must blame a place, and Read must find so many faults (0: any number) and frames.
	f := func(seq uint64, c change, blamed uint64, off int64, faults, frames int) {
		t.Helper()
		m, b := whole.Image(nil), make([]byte, 32<<10)
		file, err := m.OpenWrite(path(seq))
		must(t, err)
		must(t, errOf(file.ReadAt(b, 0)))
		born, _, _ := decodeBirth(b)
		b = c(b, born)
		must(t, errors.Join(errOf(file.WriteAt(b, 0)), file.Truncate(int64(len(b))), file.Close()))
		for _, err := range []error{errOf(Open(small(m))), Inspect(m, "/data/wal", func(Frame) error { return nil })} {
			if d := new(DamageError); !errors.As(err, &d) || d.File != path(blamed) || d.Offset != off {
				t.Errorf("got %v", err)
			}
		}
		if s := readAll(t, m, "/data/wal"); len(s.frames) != frames || faults > 0 && len(s.damages) != faults {
			t.Errorf("read %d frames, and %v", len(s.frames), s.damages)
		}
	}
	flipped := func(offs ...int) change {
		return func(b []byte, _ life) []byte {
			for _, off := range offs {
				b[off] ^= 1
			}
			return b
		}
	}
	cut := func(n int) change { return func(b []byte, _ life) []byte { return b[:n] } }
	linked := func(to link) change {
		return func(b []byte, l life) []byte { copy(b[linkOffset:], encodeLink(l, to)); return b }
	}
	const frame = second + batchHead
	sealed := func(off int, v uint32) change {
		return func(b []byte, l life) []byte {
			le.PutUint32(b[off:], v)
			le.PutUint32(b[8:], crc32.Checksum(b[12:birthFixed+le.Uint32(b[32:])], castagnoli))
			le.PutUint32(b[frame:], new(summer).sum(l, frame, b[frame+4:frame+frameHead]))
			le.PutUint32(b[second+4:], new(summer).sum(l, second, b[second+8:frame]))
			return b
		}
	}
	for _, c := range []change{flipped(0), flipped(24), flipped(34), sealed(12, 0), sealed(12, fileVersion+1), sealed(birthFixed, 0)} {
		f(2, c, 2, 0, 1, 6)
	}
	for _, c := range []change{sealed(second+8, batchHead-1), sealed(second+8, 1<<20), sealed(second+8, 10097), sealed(second+12, 1000), sealed(second+16, 0), flipped(second + 20)} {
		f(2, c, 2, second, 1, 5)
	}
	for _, c := range []change{sealed(frame+8, 10001), sealed(frame+12, 10001), flipped(frame + 40)} {
		f(2, c, 2, frame, 1, 5)
	}
	f(2, sealed(second+12, 2), 2, end, 1, 5)
	f(2, sealed(16, 9), 2, 0, 0, 4)
	f(2, flipped(0, linkOffset), 2, 0, 1, 4)
	f(2, flipped(dataOffset), 2, dataOffset, 1, 5)
	f(2, cut(linkOffset), 2, 0, 1, 4)
	f(2, cut(dataOffset), 2, dataOffset, 1, 4)
	f(2, cut(end-1), 2, end-1, 1, 5)
	f(2, flipped(linkOffset), 2, linkOffset, 1, 6)
	f(last, flipped(linkOffset, second, end), last, linkOffset, 2, 5)
	f(last, flipped(linkOffset, dataOffset), last, linkOffset, 2, 5)
	f(last, func(b []byte, l life) []byte { l.salt++; return linked(link{2, end})(b, l) }, last, linkOffset, 1, 6)
	f(1, linked(link{7, end}), 1, linkOffset, 1, 6)
	f(2, linked(link{1, end - 1}), 1, second, 1, 6)
	f(2, linked(link{1, dataOffset - 1}), 1, 32<<10, 0, 6)
	f(2, linked(link{1, maxFile + 1}), 1, 32<<10, 0, 6)

	flip(t, whole, path(last), end+8)
	for _, r := range readAll(t, whole, "/data/wal").files {
		equal(t, []any{r.Torn != "", r.EndKnown, r.Damaged}, []any{r.Seq == last, r.Seq < last, 0})
	}
}

func TestFileNames(t *testing.T) {
	for name, want := range map[string]bool{boundsName: true, "1.wal": true, "x.wal": true, "1": false, reserveName: false} {
		m := newMem(t)
		must(t, errors.Join(m.MkdirAll("/data/wal"), vfs.WriteFileAtomic(m, "/data/wal/"+name, nil)))
		equal(t, fmt.Sprint(Begun(m, "/data/wal")), fmt.Sprint(want, nil))
		if name != "1.wal" {
			equal(t, Read(m, "/data/wal", Visitor{}) != nil, true)
		}
		l, err := Open(small(m))
		if equal(t, err != nil, want); err == nil {
			must(t, l.Close())
		}
		equal(t, errors.As(err, new(*DamageError)), name == boundsName)
	}
}
