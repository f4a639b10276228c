package partition

import (
	"bytes"
	"context"
	"errors"
	"io"
	"io/fs"
	"log/slog"
	"reflect"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/raftsman/raftsman/internal/model/featurelevel"
	"github.com/raftsman/raftsman/internal/storage/diskspace"
	"github.com/raftsman/raftsman/internal/storage/seglog"
	"github.com/raftsman/raftsman/internal/storage/vfs"
)

// openMachine is a machine with a disk of its own.
func openMachine(t *testing.T, w *seglog.Writer) *Partition {
	t.Helper()
	p := machine(vfs.NewMem(), w)
	p.cfg.Now = func() time.Time { return time.Time{} } // as old as Mem's directories
	if err := errors.Join(p.cfg.Segments.FS.MkdirAll("/p"), p.ensureLog()); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = p.log.Close() })
	return p
}

// applyTo has replicas apply one entry.
func applyTo(t *testing.T, c command, data []byte, replicas ...*Partition) {
	t.Helper()
	for _, p := range replicas {
		solo(p).ApplyBatch([]*raft.Log{{Type: raft.LogCommand, Term: 1, Data: data, Extensions: c.encode()}})
		if p.broken != nil {
			t.Fatal(p.broken)
		}
	}
}

// persist takes a snapshot and returns the manifest.
func persist(t *testing.T, p *Partition) []byte {
	t.Helper()
	s, err := solo(p).Snapshot()
	if err != nil {
		t.Fatal(err)
	}
	sink := &manifestLog{fs: p.cfg.Segments.FS}
	if err := s.Persist(sink); err != nil {
		t.Fatal(err)
	}
	return sink.Bytes()
}

func noProgress(_, _ int64) {}

// stageFrom has a follower fetch what it lacks of a leader's manifest.
func stageFrom(t *testing.T, leader, follower *Partition) (manifest []byte, fetched int) {
	t.Helper()
	manifest = persist(t, leader)
	source, err := solo(leader).Source(manifest)
	if err != nil {
		t.Fatal(err)
	}
	defer source.Close()
	fetch := func(file int64, b []byte, off int64) (int, error) {
		n, err := source.ReadAt(file, b, off)
		fetched += n
		return n, err
	}
	if err := solo(follower).Stage(t.Context(), manifest, fetch, noProgress); err != nil {
		t.Fatal(err)
	}
	return manifest, fetched
}

// TestStagedSegmentsStay: a follower fetches what it lacks of a leader's manifest and
// leaves the segments that it has where they are. Retention does not remove them before
// the manifest is installed.
func TestStagedSegmentsStay(t *testing.T) {
	w := seglog.NewWriter(seglog.WriterOptions{})
	defer w.Close()
	leader, follower := openMachine(t, w), openMachine(t, w)
	for i := range int32(60) {
		batch := fromProducer(t, 1, i)
		if applyTo(t, command{kind: kindBatches}, batch, leader); i < 40 {
			applyTo(t, command{kind: kindBatches}, batch, follower)
		}
	}
	if behind, _ := stageFrom(t, follower, leader); solo(leader).Staged(behind) == nil {
		t.Fatal("a replica would go back from offset 60 to 40")
	}
	if solo(follower).Staged(persist(t, leader)) == nil {
		t.Fatal("a replica would agree to a manifest of which it has 40 of 60 records")
	}
	manifest, fetched := stageFrom(t, leader, follower)
	if all := int(leader.log.Size()); fetched == 0 || fetched > all/2 {
		t.Fatalf("%d of %d bytes were fetched", fetched, all)
	}

	applyTo(t, command{kind: kindLogStart, arg: [2]int64{30}}, nil, follower)
	persist(t, follower) // removes what is obsolete
	if err := solo(follower).Staged(manifest); err != nil {
		t.Fatal(err)
	}
	if err := solo(follower).Restore(io.NopCloser(bytes.NewReader(manifest))); err != nil {
		t.Fatal(err)
	}
	if got, want := follower.log.State(), leader.log.State(); follower.next != leader.next || len(got.Segments) != len(want.Segments) || got.Start != 0 {
		t.Fatalf("the follower has %+v, the leader %+v", got, want)
	}
}

// TestStagingOnAFullDisk: a follower that runs out of space removes its staged files, and fetches
// nothing until all of them fit.
func TestStagingOnAFullDisk(t *testing.T) {
	ledger := new(diskspace.Ledger)
	w := seglog.NewWriter(seglog.WriterOptions{Ledger: ledger})
	defer w.Close()
	leader, follower := openMachine(t, w), openMachine(t, w)
	for i := range int32(60) {
		applyTo(t, command{kind: kindBatches}, fromProducer(t, 1, i), leader)
	}
	manifest := persist(t, leader)
	source, err := solo(leader).Source(manifest)
	if err != nil {
		t.Fatal(err)
	}
	defer source.Close()
	disk, fetched := follower.cfg.Segments.FS.(*vfs.Mem), 0
	ledger.FS = disk
	fetch := func(file int64, b []byte, off int64) (int, error) {
		if fetched++; fetched == 3 { // other replicas have filled the disk
			disk.SetCapacity(disk.Used())
		}
		return source.ReadAt(file, b, off)
	}
	for range 2 {
		if err := solo(follower).Stage(t.Context(), manifest, fetch, noProgress); !errors.Is(err, syscall.ENOSPC) {
			t.Fatal(err)
		}
		if used := disk.Used(); used > 0 || fetched != 3 {
			t.Fatalf("%d bytes are left after %d fetches", used, fetched)
		}
	}
	disk.SetCapacity(0)
	if err := errors.Join(solo(follower).Stage(t.Context(), manifest, fetch, noProgress), solo(follower).Staged(manifest)); err != nil {
		t.Fatal(err)
	}
}

// The records that a follower has missed fit only after its expired active segment has gone.
func TestFullFollowerFreesItsActiveSegment(t *testing.T) {
	ledger := new(diskspace.Ledger)
	w, roomy := seglog.NewWriter(seglog.WriterOptions{Ledger: ledger}), seglog.NewWriter(seglog.WriterOptions{})
	defer w.Close()
	defer roomy.Close()
	leader, follower := openMachine(t, roomy), openMachine(t, w)
	applyTo(t, command{kind: kindSegmentBytes, arg: [2]int64{1 << 20}}, nil, leader, follower)
	for range 40 {
		applyTo(t, command{kind: kindBatches}, batchOf(t, 50), leader, follower)
	}
	persist(t, follower)
	applyTo(t, command{kind: kindLogStart, arg: [2]int64{leader.next}}, nil, leader)
	applyTo(t, command{kind: kindBatches}, batchOf(t, 50), leader)
	disk := follower.cfg.Segments.FS.(*vfs.Mem)
	disk.SetCapacity(disk.Used())
	ledger.FS, ledger.Below[diskspace.Full] = disk, 100
	ledger.Measure()

	follower.cfg.Level = func() int { return featurelevel.Merges }
	if err := solo(follower).Stage(t.Context(), persist(t, leader), nil, noProgress); !errors.Is(err, syscall.ENOSPC) || follower.log.Size() == 0 {
		t.Fatalf("an earlier release needs the segment, of which %d bytes are left: %v", follower.log.Size(), err)
	}
	follower.cfg.Level = func() int { return featurelevel.Evidence }
	manifest, _ := stageFrom(t, leader, follower)
	if err := solo(follower).Restore(io.NopCloser(bytes.NewReader(manifest))); err != nil {
		t.Fatal(err)
	}
	if got, want := follower.log.State(), leader.log.State(); !reflect.DeepEqual(got, want) {
		t.Fatalf("the follower has %+v, the leader %+v", got, want)
	}
}

// TestUnusedStagingLetsGo: a follower that catches up through the raft log releases its transfer's pins,
// even if it had accepted the manifest and then failed to store it.
func TestUnusedStagingLetsGo(t *testing.T) {
	for _, agreed := range []bool{false, true} {
		w := seglog.NewWriter(seglog.WriterOptions{})
		defer w.Close()
		leader, follower := openMachine(t, w), openMachine(t, w)
		applyTo(t, command{kind: kindBatches}, fromProducer(t, 1, 0), leader, follower)
		last := fromProducer(t, 1, 1)
		applyTo(t, command{kind: kindBatches}, last, leader)
		manifest, _ := stageFrom(t, leader, follower)
		if agreed {
			if err := solo(follower).Staged(manifest); err != nil {
				t.Fatal(err)
			}
		}
		applyTo(t, command{kind: kindBatches}, last, follower)
		if agreed {
			applyTo(t, command{kind: kindEpochStart, arg: [2]int64{400}}, nil, follower) // a new leader's term begins
		}
		applyTo(t, command{kind: kindLogStart, arg: [2]int64{2}}, nil, follower)
		persist(t, follower)
		if names, err := follower.cfg.Segments.FS.List("/p/log"); err != nil || len(names) > 0 {
			t.Errorf("agreed %t: below the log start there are %v, %v", agreed, names, err)
		}
	}
}

// TestUnreadableStaging: snapshots succeed even if an old staging directory cannot be read or removed.
func TestUnreadableStaging(t *testing.T) {
	for _, bad := range []vfs.Op{vfs.OpRead, vfs.OpRemoveAll} {
		w := seglog.NewWriter(seglog.WriterOptions{})
		defer w.Close()
		leader, follower := openMachine(t, w), openMachine(t, w)
		applyTo(t, command{kind: kindBatches}, fromProducer(t, 1, 0), leader)
		stageFrom(t, leader, follower)
		applyTo(t, command{kind: kindBatches}, fromProducer(t, 1, 0), follower)
		disk := follower.cfg.Segments.FS
		follower.cfg.Segments.FS = vfs.NewFail(disk, func(op vfs.Op, name string) error {
			if op == bad && strings.HasPrefix(name, stagedDir(follower.cfg.Dir)) {
				return syscall.EIO
			}
			return nil
		})
		persist(t, follower)
		if _, err := disk.Stat(stagedDir(follower.cfg.Dir)); bad == vfs.OpRead && !errors.Is(err, fs.ErrNotExist) {
			t.Errorf("the staging is still there: %v", err)
		}
	}
}

// TestInstalledStagingStays: a follower's own snapshot keeps the staged files of an accepted manifest.
func TestInstalledStagingStays(t *testing.T) {
	w := seglog.NewWriter(seglog.WriterOptions{})
	defer w.Close()
	leader, follower := openMachine(t, w), openMachine(t, w)
	applyTo(t, command{kind: kindBatches}, fromProducer(t, 1, 0), leader, follower)
	applyTo(t, command{kind: kindRoll}, nil, leader, follower)
	applyTo(t, command{kind: kindCompact, arg: [2]int64{1}}, nil, leader) // the follower has other files
	if _, _, err := leader.compactor.Compact(t.Context(), CompactLimits{Memory: 1 << 20}); err != nil {
		t.Fatal(err)
	}
	manifest, _ := stageFrom(t, leader, follower)
	if err := solo(follower).Staged(manifest); err != nil {
		t.Fatal(err)
	}
	persist(t, follower)
	if err := solo(follower).Restore(io.NopCloser(bytes.NewReader(manifest))); err != nil {
		t.Error(err)
	}
}

// TestFailureTellsTheRemedy: a failed apply is logged here, and a failed install by the node.
func TestFailureTellsTheRemedy(t *testing.T) {
	w := seglog.NewWriter(seglog.WriterOptions{})
	defer w.Close()
	leader, follower := openMachine(t, w), openMachine(t, w)
	var told strings.Builder
	logger := slog.New(slog.NewTextHandler(&told, nil))
	leader.cfg.Logger, leader.group.logger, follower.cfg.Logger, follower.group.logger = logger, logger, logger, logger
	applyTo(t, command{kind: kindBatches}, fromProducer(t, 1, 0), leader)
	manifest, _ := stageFrom(t, leader, follower)
	follower.cfg.Segments.FS = vfs.NewFail(follower.cfg.Segments.FS, func(op vfs.Op, _ string) error {
		if op == vfs.OpRename {
			return syscall.EIO
		}
		return nil
	})
	err := solo(follower).Restore(io.NopCloser(bytes.NewReader(manifest)))
	if !errors.Is(err, ErrStorage) || !errors.Is(err, syscall.EIO) || !strings.Contains(err.Error(), "install the manifest") || told.Len() > 0 {
		t.Errorf("%v; told:\n%s", err, &told)
	}
	solo(leader).ApplyBatch([]*raft.Log{{Type: raft.LogCommand, Term: 1, Extensions: []byte("of a later version")}})
	if !strings.Contains(told.String(), "tries again by itself") {
		t.Errorf("after an entry that can't be applied:\n%s", &told)
	}
}

// TestBrokenReplicaStops: after a failed entry, a replica applies nothing and takes no snapshot.
func TestBrokenReplicaStops(t *testing.T) {
	w := seglog.NewWriter(seglog.WriterOptions{})
	defer w.Close()
	p := openMachine(t, w)
	batch := command{kind: kindBatches}.encode()
	out := solo(p).ApplyBatch([]*raft.Log{
		{Type: raft.LogCommand, Term: 1, Data: []byte("half a batch"), Extensions: batch},
		{Type: raft.LogCommand, Term: 1, Data: batchOf(t, 1), Extensions: batch},
	})
	if last := out[1].(*outcome); !errors.Is(last.err, ErrStorage) || p.next != 0 {
		t.Errorf("the next entry: %+v; the replica goes on at offset %d", last, p.next)
	}
	if _, err := solo(p).Snapshot(); !errors.Is(err, ErrStorage) {
		t.Errorf("a snapshot was taken, or failed otherwise: %v", err)
	}
}

// TestStagingWaitsForAnother: a follower keeps its staged files while the space that it needs is only
// reserved by another transfer.
func TestStagingWaitsForAnother(t *testing.T) {
	ledger := new(diskspace.Ledger)
	w := seglog.NewWriter(seglog.WriterOptions{Ledger: ledger})
	defer w.Close()
	leader, first, second := openMachine(t, w), openMachine(t, w), openMachine(t, w)
	for i := range int32(60) {
		applyTo(t, command{kind: kindBatches}, fromProducer(t, 1, i), leader)
	}
	manifest := persist(t, leader)
	source, err := solo(leader).Source(manifest)
	if err != nil {
		t.Fatal(err)
	}
	defer source.Close()
	disk, errCut, fetched := first.cfg.Segments.FS.(*vfs.Mem), errors.New("cut off"), 0
	ledger.FS = disk
	cut := func(file int64, b []byte, off int64) (int, error) {
		if fetched++; fetched == 3 {
			return 0, errCut
		}
		return source.ReadAt(file, b, off)
	}
	if err := solo(first).Stage(t.Context(), manifest, cut, noProgress); !errors.Is(err, errCut) {
		t.Fatal(err)
	}
	had, whole := disk.Used(), int64(0)
	for _, s := range leader.log.State().Segments {
		whole += s.Bytes
	}
	disk.SetCapacity(had + whole) // enough for the rest, if nobody else needed any
	asked := false
	beside := func(file int64, b []byte, off int64) (int, error) {
		if !asked {
			asked = true
			if err := solo(first).Stage(t.Context(), manifest, source.ReadAt, noProgress); !errors.Is(err, diskspace.ErrPromised) {
				t.Errorf("beside another one: %v", err)
			}
			if used := disk.Used(); used < had {
				t.Errorf("%d bytes are left of %d", used, had)
			}
		}
		return source.ReadAt(file, b, off)
	}
	if err := solo(second).Stage(t.Context(), manifest, beside, noProgress); err != nil {
		t.Fatal(err)
	}
	disk.SetCapacity(0)
	if err := solo(first).Stage(t.Context(), manifest, source.ReadAt, noProgress); err != nil {
		t.Fatal(err)
	}
}

// TestActiveSegmentResumes: an interrupted transfer of the active segment, which may have
// gigabytes, does not start again.
func TestActiveSegmentResumes(t *testing.T) {
	w := seglog.NewWriter(seglog.WriterOptions{})
	defer w.Close()
	leader, follower := openMachine(t, w), openMachine(t, w)
	applyTo(t, command{kind: kindBatches}, fromProducer(t, 1, 0), leader, follower)
	applyTo(t, command{kind: kindBatches}, fromProducer(t, 1, 1), leader)
	allButOneByte := func(file int64, b []byte, off int64) (int, error) {
		n, err := leader.Storage().ReadSegment(file, b[:len(b)-1], off)
		return n, errors.Join(err, io.ErrClosedPipe)
	}
	if err := solo(follower).Stage(t.Context(), persist(t, leader), allButOneByte, noProgress); !errors.Is(err, io.ErrClosedPipe) {
		t.Fatal(err)
	}
	if _, fetched := stageFrom(t, leader, follower); fetched != 1 {
		t.Errorf("fetched %d bytes, where one was missing", fetched)
	}
}

// The manifest is durable before it is installed, so the next start needs its staged files.
func TestFailedInstallKeepsStagedFiles(t *testing.T) {
	w := seglog.NewWriter(seglog.WriterOptions{})
	defer w.Close()
	leader, follower := openMachine(t, w), openMachine(t, w)
	for i := range int32(20) {
		applyTo(t, command{kind: kindBatches}, fromProducer(t, 1, i), leader)
	}
	manifest, _ := stageFrom(t, leader, follower)
	if err := solo(follower).Staged(manifest); err != nil {
		t.Fatal(err)
	}
	disk := follower.cfg.Segments.FS
	follower.cfg.Segments.FS = vfs.NewFail(disk, func(op vfs.Op, _ string) error {
		if op == vfs.OpRename {
			return syscall.ENOSPC
		}
		return nil
	})
	if err := solo(follower).Restore(io.NopCloser(bytes.NewReader(manifest))); !errors.Is(err, syscall.ENOSPC) {
		t.Fatal(err)
	}
	if solo(follower).Stage(t.Context(), manifest, nil, noProgress) == nil {
		t.Error("a broken replica accepts a snapshot transfer")
	}
	again := machine(disk.(*vfs.Mem), w)
	if err := solo(again).Restore(io.NopCloser(bytes.NewReader(manifest))); err != nil {
		t.Fatal("reopen: ", err)
	}
	_ = again.log.Close()
}

// A shard's snapshot transfer keeps the live segments until the replica has overtaken its manifest,
// however many rounds it took.
func TestShardTransferPinsUntilOvertaken(t *testing.T) {
	h := newShardHistory(t, 1)
	h.segmentBytes = 400
	h.add()
	leader, follower := h.replica(), h.replica()
	commit := func(c command, data []byte) {
		h.commit(encodeItems(10, []item{{p: &Partition{slot: 1}, command: c.encode(), bytes: len(data)}}), data, nil)
	}
	catchUp := func(r *shardReplica) []byte {
		r.applyUpTo(len(h.log))
		manifest, _ := r.snapshot(func() {})
		return manifest
	}
	for i := range int32(20) {
		commit(command{kind: kindBatches}, fromProducer(t, 1, i))
	}
	catchUp(follower)
	commit(command{kind: kindLogStart, arg: [2]int64{15}}, nil)
	manifest := catchUp(leader)
	source, err := leader.shard.Source(manifest)
	leader.must(err)
	defer source.Close()
	for range 2 {
		follower.must(follower.shard.Stage(t.Context(), manifest, source.ReadAt, noProgress))
	}
	first := SegmentFile(SlotDir(follower.dir, 1), 0, 0)
	catchUp(follower)
	if _, err := follower.mem.Stat(first); err != nil {
		t.Errorf("a segment was removed during the transfer: %v", err)
	}
	follower.must(follower.shard.Staged(manifest))

	commit(command{kind: kindBatches}, fromProducer(t, 1, 20))
	catchUp(follower)
	if _, err := follower.mem.Stat(first); err == nil {
		t.Error("an obsolete segment outlives the transfer")
	}
}

func TestShardTransferReportsProgress(t *testing.T) {
	e, leader := expect{t}, newSmallShard(t)
	follower := leader.replica()
	for range 2 { // first it stages whole segments, and then it extends them in place
		leader.write(1)
		manifest, _ := leader.snapshot(func() {})
		src, reports := valueOf(leader.shard.Source(manifest)), []int64(nil)
		cancelled, cancel := context.WithCancel(t.Context())
		cancel()
		e.is(follower.shard.Stage(cancelled, manifest, src.ReadAt, noProgress), context.Canceled)
		e.is(follower.shard.Staged(manifest), seglog.ErrNotStaged)
		e.is(follower.shard.Stage(t.Context(), manifest, src.ReadAt, func(done, total int64) { reports = append(reports, done); e.prints(leader.shard.Size())(total) }), nil)
		reports = slices.DeleteFunc(slices.Compact(reports), func(done int64) bool { return done == 0 })
		e.prints(true, true, leader.shard.Size(), nil)(slices.IsSorted(reports), len(reports) > 1, slices.Max(reports), src.Close())
		e.prints(0, true)(follower.install(leader.shardReplica, manifest))
	}

	// A source holds the segments that retention has given up, until it is closed.
	src, p := valueOf(leader.shard.Source(leader.stored())), leader.shard.Partitions()[0]
	size := p.Size()
	leader.apply(encodeItems(0, []item{{p: p, command: p.command(kindLogStart, p.next)}}), nil)
	leader.snapshot(func() {})
	e.prints(size, nil, "[]")(src.Held(), src.Close(), valueOf(leader.mem.List(logDir(p.Dir()))))
}

func TestShardCatchesUpFromItsCopies(t *testing.T) {
	leader := newSmallShard(t)
	follower := leader.replica()
	manifest, _ := leader.snapshot(func() {})
	follower.install(leader.shardReplica, manifest)
	n := &splitNode{sources: []*shardReplica{follower}, logged: []int{0}}
	n.keep(0, func(Identity) bool { return true })
	n.next = &shardReplica{shardHistory: leader.shardHistory, disk: follower.disk, number: 9, dir: "/t", adjust: func(c *ShardConfig) { c.Earlier = n.earlier }}
	n.next.restore()
	defer n.next.shard.group.closeLogs()
	expect{t}.prints(0, true)(n.next.install(leader.shardReplica, manifest))
}

func TestUnfinishedStagingExpires(t *testing.T) {
	leader, r := newTransactor(t), newTransactor(t)
	leader.apply(command{kind: kindBatches}, batchOf(t, 1))
	stageFrom(t, leader.p, r.p)
	for i, want := range []error{nil, fs.ErrNotExist} {
		r.p.cfg.Now = func() time.Time { return time.Time{}.Add(maxStagedAge + time.Duration(i-1)) }
		persist(t, r.p)
		r.is(errOf(r.p.cfg.Segments.FS.Stat(stagedDir(r.p.Dir()))), want)
	}
}

// Entries without records put the follower at the manifest's offsets, and not yet at its index.
func TestShardKeepsWhatItStagedBeforeARestart(t *testing.T) {
	leader := newSmallShard(t)
	follower := leader.replica()
	applied := len(leader.log)
	leader.apply(encodeItems(0, nil), nil)
	manifest, _ := leader.snapshot(func() {})
	src := valueOf(leader.shard.Source(manifest))
	follower.must(errors.Join(follower.shard.Stage(t.Context(), manifest, src.ReadAt, noProgress), src.Close()))
	follower.powerOff()
	follower.open()
	follower.must(follower.shard.Staged(manifest))
	for i, want := range []error{nil, nil, fs.ErrNotExist} {
		leader.apply(encodeItems(0, nil), nil)
		follower.applyUpTo(applied + i)
		follower.snapshot(func() {})
		expect{t}.is(errOf(follower.mem.Stat(stagedDir(SlotDir(follower.dir, 1)))), want)
	}
}
