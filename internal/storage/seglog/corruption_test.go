package seglog

import (
	"bytes"
	"encoding/binary"
	"hash/crc32"
	"math"
	"strings"
	"syscall"
	"testing"

	"github.com/raftsman/raftsman/internal/model/record"
	"github.com/raftsman/raftsman/internal/model/record/recordtest"
	"github.com/raftsman/raftsman/internal/storage/vfs"
	"github.com/raftsman/raftsman/internal/testkit/expect"
)

// Every reader of a segment finds the same corrupt batch.
func TestCorruptBatchIsLocated(t *testing.T) {
	for name, c := range map[string]struct {
		change func([]byte) []byte
		batch  int64
	}{
		"first record": {setByte(80, 9), 0}, "record": {setByte(180, 9), 1}, "last record": {setByte(380, 9), 3},
		"magic": {setByte(100+posMagic, 1), 1}, "no length": {setByte(111, 0), 1}, "short": {setByte(111, 60), 1},
		"long": {setByte(111, 120), 1}, "too long": {setByte(110, 9), 1}, "last is short": {setByte(311, 60), 3},
		"low offset": {setByte(107, 4), 1}, "next offset": {setByte(107, 6), 1}, "high offset": {setByte(107, 99), 1},
		"low epoch": {setByte(115, 0), 1}, "high epoch": {setByte(115, 2), 1}, "high epoch near the end": {setByte(215, 2), 2},
		"negative count": {setByte(123, 255), 1},
	} {
		t.Run(name, func(t *testing.T) {
			r, file, bad := newRig(t, 10), "log/"+logName(4), 4+c.batch
			r.edit(logName(4), c.change)
			pin := r.Pin()
			d, err := pin.Digest(DigestRequest{From: 4, To: 8})
			rest := append(rigBytes(t, 4, bad), rigBytes(t, bad+1, 8)...)
			expect.That(err, d.First, d.Next, d.Batches, d.Bytes, d.CRC, len(d.Damage)).Is(t, nil, 4, 8, 3, 400, crc32.Checksum(rest, castagnoli), 1)
			expect.That(d.Damage[0]).Is(t, Damage{4, file, 100 * c.batch, bad, bad + 1, false, d.Damage[0].Reason})
			for _, q := range []DigestRequest{{From: 0, To: bad}, {From: bad + 1, To: 10}} {
				d, err := pin.Digest(q)
				expect.That(err, d.First, d.Next, d.Damage).Is(t, nil, q.From, q.To, "[]")
			}
			var found []int64
			report, err := InspectSegment(r.disk, file, SegmentVisitor{
				func(int64, record.Batch) error { return nil }, func(d *DamageError) error { found = append(found, d.Offset); return nil }})
			expect.That(err, found, report.Batches, report.Records, report.Damaged, report.Torn, report.Index != "ok" && report.Index != "").
				Is(t, nil, []int64{100 * c.batch}, 3, 3, 1, "", true)
			wantDamage(t, pin.Prove(4))
			wantDamage(t, errOf(pin.Values(t.Context(), ValuesRequest{To: 10}, 0)))
			expect.That(r.corrupt.Load()).Is(t, 1)
		})
	}
}

func TestUnreadableSegmentIsCorrupt(t *testing.T) {
	peer := newRig(t, 6).Pin()
	for name, spoil := range map[string]func(*rig){
		"missing":    func(r *rig) { expect.NoError(r.t, r.disk.Remove("log/"+logName(0))) },
		"short":      func(r *rig) { r.edit(logName(0), cutTo(50)) },
		"bad sector": func(r *rig) { r.disk.Break("^read log/0+.log", syscall.EIO) },
		"bad owner":  func(r *rig) { r.disk.Break("^open log/0+.log", syscall.EACCES) },
		"bad mount":  func(r *rig) { r.disk.Break("^read log/0+.log", syscall.ESTALE) },
		"record":     func(r *rig) { r.edit(logName(0), setByte(80, 9)) },
	} {
		for _, lost := range []string{"nothing", indexName(0)} {
			t.Run(name+" without "+lost, func(t *testing.T) {
				r := newRig(t, 6)
				expect.NoError(t, r.disk.RemoveAll("log/"+lost))
				spoil(r)
				_, _, _, err := r.OffsetForTimestamp(0)
				expect.That(wantDamage(t, err).File, r.corrupt.Load()).Is(t, "log/"+logName(0), 1)
				expect.That(r.FirstTimestamp(0)).Is(t, expect.Any, name == "record")
				wantDamage(t, errOf(r.Read(0, 1000, true, 6)))
				wantDamage(t, errOf(r.Compact(t.Context(), CompactRequest{Seq: 1, UpTo: 4})))
				d, err := r.Pin().Digest(DigestRequest{To: 4})
				expect.That(err, d.Next, len(d.Damage), d.Cursor.Damaged).Is(t, nil, 4, 1, true)
				if repaired, err := r.Mend(0, "aside", peer.ReadAt); strings.HasPrefix(name, "bad") {
					wantDamage(t, err) // the new file has the same fault
				} else {
					expect.That(repaired, err).Is(t, true, nil)
				}
				sameFiles(t, r.disk.Mem, "log", peer)
			})
		}
	}
}

func TestOnlyTheSegmentChecksumCoversTheLastEpoch(t *testing.T) {
	r := newRig(t, 6)
	r.edit(logName(0), setByte(315, 2))
	d, err := r.Pin().Digest(DigestRequest{To: 1})
	expect.That(err, len(d.Damage), d.Damage[0].Whole, d.Cursor.Damaged).Is(t, nil, 1, true, true)
	wantDamage(t, errOf(r.Compact(t.Context(), CompactRequest{Seq: 1, UpTo: 4})))
}

// A matching checksum does not excuse batches that contradict each other or the manifest.
func TestScanChecksHeaders(t *testing.T) {
	for i, c := range []struct {
		change func([]byte) []byte
		at     int
	}{
		{setByte(7, 1), 0}, {setByte(107, 0), 100}, {setByte(107, 4), 100}, {setByte(111, 48), 100}, {setByte(311, 89), 300},
		{setByte(115, 0), 100}, {setByte(116, 1), 100}, {setByte(123, 255), 100}, {cutTo(300), 300}, {setByte(311, 87), 399}, {setByte(142, 200), 0},
	} {
		p := c.change(rigBytes(t, 0, 4))
		_, _, err := scanFile(bytes.NewReader(p), "", SegmentInfo{Bytes: int64(len(p)), CRC: crc32.Checksum(p, castagnoli), MaxTimestamp: 103, LastOffset: 3}, 1)
		expect.That(i, wantDamage(t, err).Offset).Is(t, i, c.at)
	}
}

func TestIndexMustFitItsSegment(t *testing.T) {
	r := newRig(t, 9)
	info, first := r.State().Segments[1], indexEntry{0, 0, math.MinInt64}
	good := readFileOf(t, r.disk, "log/"+indexName(4))
	expect.That(decodeIndex(good, info)).Is(t, []indexEntry{first, {2, 200, 105}}, nil)
	for at := range good {
		p := setByte(at, ^good[at])(bytes.Clone(good))
		if at < 28 || at/4 == indexEntriesPos/4 {
			binary.LittleEndian.PutUint32(p[indexCRCPos:], indexCRC(p))
		}
		expect.That(at, errOf(decodeIndex(p, info)), errOf(decodeIndex(good[:at], info))).Is(t, at, errBadIndex, errBadIndex)
	}
	for e, valid := range map[indexEntry]bool{{3, 339, 5}: true, {4, 339, 5}: false, {3, 340, 5}: false, {1, 200, 5}: false, {2, 100, 5}: false, {2, 200, 4}: false} {
		expect.That(e, errOf(decodeIndex(encodeIndex(info, 1, []indexEntry{first, {1, 100, 5}, e}), info)) == nil).Is(t, e, valid)
	}
	expect.That(errOf(decodeIndex(encodeIndex(info, 1, []indexEntry{first}), info)), checkEntries([]indexEntry{{0, 1, 0}}, info)).Is(t, nil, errBadIndex)
	inspect := func() (SegmentReport, error) {
		return InspectSegment(r.disk, "log/"+logName(4), SegmentVisitor{Batch: func(int64, record.Batch) error { return nil }})
	}
	r.holds(0, 9)
	for _, p := range [][]byte{encodeIndex(info, 200, []indexEntry{first}), encodeIndex(info, 200, []indexEntry{first, {2, 200, 7}}),
		encodeIndex(info, 400, []indexEntry{first, {2, 200, 105}}), make([]byte, 999)} {
		expect.NoError(t, vfs.WriteFileAtomic(r.disk, "log/"+indexName(4), p))
		report, err := inspect()
		expect.That(err, report.Index != "ok" && report.Index != "").Is(t, nil, true)
	}
	expect.NoError(t, errOf(r.Pin().Digest(DigestRequest{To: 9}))) // rebuilds the file, although the index is cached
	expect.That(inspect()).Is(t, SegmentReport{File: "log/" + logName(4), Size: 400, Base: 4, Batches: 4, Records: 4, LastOffset: 7, MaxTimestamp: 107, CRC: info.CRC, Index: "ok", IndexEntries: 2}, nil)
}

func TestUndecodableBatchIsKept(t *testing.T) {
	r := newRig(t, 7)
	expect.NoError(t, r.Append(recordtest.Frame(1, []byte("no gzip"), 1, 500, 500), 7, 1))
	r.add(1)
	compactNow(t, r.Log, CompactRequest{Seq: 1, UpTo: 8})
	expect.That(r.OffsetForTimestamp(200)).Is(t, 7, 500, true, nil)
	for decode, want := range map[bool]int{false: 0, true: 1} {
		d, err := r.Pin().Digest(DigestRequest{To: 9, Decode: decode})
		expect.That(err, d.Batches, len(d.Unreadable), d.Damage, d.List).Is(t, nil, 8, want, "[]", "[]")
	}
}

func TestLostStagedSegmentIsFetchedAgain(t *testing.T) {
	r, pin, name := newRig(t, 1), newRig(t, 6).Pin(), "staged/"+logName(0)
	stage := func(budget int) error {
		return r.w.Stage(r.disk, "staged", pin.st, nil, cutOff(pin, budget), nil, StageBytes)
	}
	expect.NoError(t, stage(600), vfs.WriteFileAtomic(r.disk, name, rigBytes(t, 0, 5)))
	wantDamage(t, Adopt(r.disk, "log", "staged", pin.st))
	expect.NoError(t, stage(0), Staged(r.disk, "log", "staged", pin.st), r.disk.Remove(name))
	expect.That(Staged(r.disk, "log", "staged", pin.st), Adopt(r.disk, "log", "staged", pin.st), r.files("staged", readyName) == nil).Is(t, ErrNotStaged, ErrNotStaged, true)
	for _, n := range []int{-1, 401} {
		expect.That(r.w.Stage(r.disk, "staged", pin.st, nil, func(int64, []byte, int64) (int, error) { return n, nil }, nil, StageBytes)).Is(t, expect.Error)
	}
	expect.NoError(t, stage(400))
	sameFiles(t, r.disk, "staged", pin)
	r.disk.Break("^read", syscall.EIO)
	expect.That(StagedNext(r.disk, "staged")).Is(t, 0, false, nil)
}

func TestRemovalDuringAReadIsNoCorruption(t *testing.T) {
	r := newRig(t, 10)
	r.opts.FS = vfs.NewFail(r.disk, func(op vfs.Op, name string) error {
		if base, ok := SegmentBase(name); ok && op == vfs.OpOpen && base < 8 {
			return r.RemoveExpired(0, base+4)
		}
		return nil
	})
	r.restart()
	expect.That(r.Read(0, 100, true, 10)).Is(t, Data{}, ErrOutOfRange)
	expect.That(r.OffsetForTimestamp(0)).Is(t, 8, 108, true, nil)
	expect.That(r.corrupt.Load()).Is(t, 0)
}
