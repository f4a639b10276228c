package manifest

import (
	"bytes"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"testing"

	"github.com/raftsman/raftsman/internal/storage/vfs"
	"github.com/raftsman/raftsman/internal/testkit/expect"
	"github.com/raftsman/raftsman/internal/testkit/testdisk"
)

func openOn(t *testing.T, fsys vfs.FS) *Store {
	t.Helper()
	s, err := Open(Options{FS: fsys, Dir: "d", Identity: self, Logger: slog.New(slog.DiscardHandler)})
	expect.NoError(t, err)
	t.Cleanup(func() { s.Close() })
	return s
}

// oldLog leaves a log of the first version with a torn end, among other files.
func oldLog(t *testing.T, d *testdisk.Disk) Options {
	s := openOn(t, d)
	put(t, s, 1, 5, []byte("five"))
	expect.NoError(t, s.Close())
	old := slices.Concat([]byte(oldMagic), image(t, d.Mem)[len(oldMagic):], []byte("?"), recordHead(recordMagic, []byte("torn")))
	for name, data := range map[string][]byte{s.path(1): old, s.path(0): nil, "d/left.tmp": nil, "d/notes": nil} {
		expect.NoError(t, vfs.WriteFileAtomic(d, name, data))
	}
	return s.opts
}

func TestUpgradeWithFailures(t *testing.T) {
	testdisk.Sweep(t, func(t *testing.T, d *testdisk.Disk) {
		opts := oldLog(t, d)
		var s *Store
		if d.Try(t, "", func() (err error) { s, err = Open(opts); return err }) {
			expect.That(tryPut(s, 2, 6, nil), s.Close()).Is(t, nil, nil)
			d.Mem.Crash(nil)
			check(t, openOn(t, d), 2, 6, nil)
		}
		check(t, openOn(t, d), 1, 5, []byte("five"))
		expect.That(d.List("d")).Is(t, "[0000000000000002.manifests notes]", nil)
	})
}

func TestInspectionWithFailures(t *testing.T) {
	testdisk.Sweep(t, func(t *testing.T, d *testdisk.Disk) {
		expect.That(Owner(d, ".")).Is(t, expect.Any, expect.Error)
		oldLog(t, d)
		d.Try(t, "", func() error {
			var payloads []string
			owner, ownerErr := Owner(d, "d")
			id, inspectErr := Inspect(d, fuzzFile, func(r Record) { payloads = append(payloads, string(r.Payload)) })
			report, err := Read(d, fuzzFile, Visitor{Record: func(Record) error { return nil }})
			if err = errors.Join(ownerErr, inspectErr, err); err == nil {
				size := int64(len(image(t, d.Mem)))
				expect.That(owner, id, payloads, report, report.Torn != "").Is(t, self, self, "[five]", FileReport{fuzzFile, size, self, 1, size - 1 - recordHeader, 0, report.Torn}, true)
			}
			return err
		})
	})
}

func TestMalformedBytesAreRefused(t *testing.T) {
	framed := func(body string) []byte { return append(recordHead(recordMagic, []byte(body)), body...) }
	const snapshot = "\x01groupid.\x02\x00\x00\x00{}"
	head, _ := fileHead(self)
	batch := string(batchOf(framed(snapshot), framed(snapshot))[recordHeader:])
	records := func(file ...[]byte) (int, int) {
		mem := vfs.NewMem()
		expect.NoError(t, vfs.WriteFileAtomic(mem, "f", slices.Concat(file...)))
		report, err := Read(mem, "f", Visitor{func(Record) error { return nil }, func(*DamageError) error { return nil }})
		expect.That(err, report.Torn).Is(t, nil, "")
		return report.Records, report.Damaged
	}
	bad := [][]byte{batchOf(), batchOf(framed("\x02groupid.")), framed(batch[:batchHead] + "?" + batch[batchHead+1:])}
	for _, body := range []string{snapshot, batch} {
		for n := range len(body) {
			bad = append(bad, framed(body[:n]))
		}
	}
	for _, p := range bad {
		expect.That(records(head, p, framed(batch))).Is(t, 2, 1)
	}
	for n := range head {
		expect.That(records(head[:n])).Is(t, 0, 1)
		expect.That(records(head[:n], []byte{head[n] ^ 16}, head[n+1:], framed(snapshot))).Is(t, 1, 1)
	}
}

// Errors name the file, although it was opened under a temporary name.
func TestCorruptionAfterOpen(t *testing.T) {
	s := openOn(t, vfs.NewMem())
	put(t, s, 1, 5, []byte("five"))
	name, end := s.End()
	expect.That(s.file.WriteAt([]byte("?"), end-1)).Is(t, 1, nil)
	_, _, err := s.Group(1).Open("1-5")
	corrupt := new(DamageError)
	expect.That(errors.As(err, &corrupt)).Is(t, true)
	expect.That(name, corrupt.File).Is(t, fuzzFile, fuzzFile)
}

// One bad sector can cover several records, and nobody may have read them.
func TestRewriteSurvivesCorruptRecords(t *testing.T) {
	disk := vfs.NewMem()
	s := openOn(t, disk)
	s.opts.OnFatal = func(err error) { t.Error(err) }
	for group := range uint64(3) {
		put(t, s, group+1, 1, make([]byte, 100))
	}
	expect.That(s.file.WriteAt(bytes.Repeat([]byte("?"), 64), s.latest[2].offset-32)).Is(t, 64, nil)
	for i := range uint64(20) {
		put(t, s, 3, i+2, make([]byte, 1<<20))
	}
	expect.That(fmt.Sprint(s.Corrupt()), s.end < 2*rewriteFloor).Is(t, "[1 2]", true)
	_, _, err := s.Group(2).Open("1-1")
	expect.That(errors.As(err, new(*DamageError))).Is(t, true)

	put(t, s, 1, 2, []byte("new"))
	expect.That(fmt.Sprint(s.Corrupt())).Is(t, "[2]")
	expect.NoError(t, s.Drop(2))
	expect.That(len(s.Corrupt()), s.tainted).Is(t, 0, false)
	expect.NoError(t, s.Close())
	s = openOn(t, disk)
	check(t, s, 1, 2, []byte("new"))
	check(t, s, 3, 21, make([]byte, 1<<20))
}

func TestCopiedCorruptRecordIsNoTornEnd(t *testing.T) {
	s := openOn(t, vfs.NewMem())
	put(t, s, 1, 5, []byte("five"))
	expect.That(s.file.WriteAt([]byte("?"), s.end-1)).Is(t, 1, nil)
	expect.NoError(t, errors.Join(s.rewriteLocked(), s.Close()))
	_, err := Open(s.opts)
	expect.That(errors.As(err, new(*DamageError))).Is(t, true)
}

func TestUnreadableSnapshotEndsTheStore(t *testing.T) {
	s, fatal := openOn(t, vfs.NewMem()), 0
	s.opts.OnFatal = func(error) { fatal++ }
	put(t, s, 1, 5, []byte("five"))
	expect.NoError(t, s.file.Truncate(s.end-1))
	for range 2 {
		if _, _, err := s.Group(1).Open(s.latest[1].meta.ID); err == nil || fatal != 1 {
			t.Errorf("got %v, and %d calls of OnFatal", err, fatal)
		}
	}
}
