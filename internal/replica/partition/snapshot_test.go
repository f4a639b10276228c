package partition

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"io/fs"
	"log/slog"
	"math/rand/v2"
	"reflect"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/raftsman/raftsman/internal/model/record"
	"github.com/raftsman/raftsman/internal/replica/partition/producers"
	"github.com/raftsman/raftsman/internal/replica/partition/txnstate"
	"github.com/raftsman/raftsman/internal/storage/seglog"
	"github.com/raftsman/raftsman/internal/storage/vfs"
	"github.com/raftsman/raftsman/internal/testkit/testseed"
)

// manifestLog is a raft snapshot sink that writes to a file.
type manifestLog struct {
	bytes.Buffer
	fs vfs.FS
}

const manifestFile = "/manifest"

func (m *manifestLog) ID() string    { return "" }
func (m *manifestLog) Cancel() error { return nil }
func (m *manifestLog) Close() error  { return vfs.WriteFileAtomic(m.fs, manifestFile, m.Bytes()) }

// readManifest returns the stored manifest, or nil.
func readManifest(t *testing.T, fsys vfs.FS) []byte {
	t.Helper()
	f, err := fsys.Open(manifestFile)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	size, err := f.Size()
	b := make([]byte, size)
	if n, rerr := f.ReadAt(b, 0); err != nil || n < len(b) {
		t.Fatal(err, rerr)
	}
	return b
}

// fromProducer returns a batch of one record with a producer id and a sequence number.
func fromProducer(t *testing.T, id int64, sequence int32) []byte {
	t.Helper()
	b := append([]byte(nil), batchOf(t, 1)...)
	be := binary.BigEndian
	be.PutUint64(b[43:], uint64(id))
	be.PutUint16(b[51:], 0)
	be.PutUint32(b[53:], uint32(sequence))
	be.PutUint32(b[17:], crc32.Checksum(b[21:], crc32.MakeTable(crc32.Castagnoli)))
	return b
}

// replica is a state machine with its raft log and snapshots, and a reference that never restarts.
type replica struct {
	t       *testing.T
	mem     *vfs.Mem
	p       *Partition
	writer  *seglog.Writer
	whole   *Partition
	term    uint64
	log     []*raft.Log
	covered map[string]int // how many entries a manifest covers
}

// machine returns the partition of a Solo that runs without raft.
func machine(fsys vfs.FS, w *seglog.Writer) *Partition {
	quiet := slog.New(slog.DiscardHandler)
	p := newSolo(Config{Dir: "/p", Segments: seglog.Options{FS: fsys, Writer: w, Logger: quiet}, Logger: quiet, Now: time.Now}).p
	p.state.segmentBytes = 400
	return p
}

func solo(p *Partition) *Solo { return p.Machine().(*Solo) }

// open restores the manifest and applies what comes after it, as a start does.
func (r *replica) open() error {
	r.writer = seglog.NewWriter(seglog.WriterOptions{TailBytes: 1 << 20, ChunkBytes: 4 << 10})
	r.p = machine(r.mem, r.writer)
	manifest := readManifest(r.t, r.mem)
	if manifest != nil {
		if err := solo(r.p).Restore(io.NopCloser(bytes.NewReader(manifest))); err != nil {
			return err
		}
	}
	for _, l := range r.log[r.covered[string(manifest)]:] {
		if out := solo(r.p).apply(l); out.err != nil {
			return out.err
		}
	}
	return r.p.ensureLog()
}

// apply applies a command to the replica and its reference.
func (r *replica) apply(c command, data []byte) *outcome {
	r.t.Helper()
	l := &raft.Log{Type: raft.LogCommand, Index: uint64(len(r.log) + 1), Term: r.term, Data: data, Extensions: c.encode()}
	r.log = append(r.log, l)
	out, want := solo(r.p).apply(l), solo(r.whole).apply(l)
	if out.err != nil || !reflect.DeepEqual(out, want) {
		r.t.Fatalf("entry %d, %+v: %+v, without a restart %+v", l.Index, c, out, want)
	}
	return out
}

// crash ends the process and cuts the power.
func (r *replica) crash(rnd *rand.Rand) {
	r.mem.ArmCrash(1) // what is written from now on is lost
	if r.p.log != nil {
		_ = r.p.log.Close()
	}
	r.writer.Close()
	r.mem.Crash(rnd)
}

// describe prints a partition's log and every field of its state. It avoids the manifest, which may
// have lost one.
func describe(p *Partition) string {
	s := p.state
	if _, ok := p.log.Active(); !ok {
		s.active = active{}
	}
	s.compactions.list = s.compactions.pending(p.log.Compacted().Seq)
	indirect := fmt.Sprint(s.producers.Expired(), s.producers.Snapshot(), s.transactions.Snapshot(), s.mirror)
	for _, g := range s.shares.Groups {
		indirect += fmt.Sprint(g)
	}
	s.producers, s.transactions, s.mirror, s.shares.Groups = nil, txnstate.State{}, nil, nil
	return fmt.Sprintf("%+v %+v %s", p.log.State(), s, indirect)
}

// check compares the replica's state with the reference's, and reads all records.
func (r *replica) check() error {
	if got, want := describe(r.p), describe(r.whole); got != want {
		return fmt.Errorf("its state is\n%s\nand without a restart\n%s", got, want)
	}
	if err := r.p.checkManifest(r.p.state.manifest(r.p.log.State())); err != nil {
		return err
	}
	for at := r.p.log.Start(); at < r.p.next; at++ {
		data, err := r.p.log.Read(at, 1, true, r.p.next)
		if err != nil {
			return fmt.Errorf("read offset %d: %w", at, err)
		}
		if b, _, err := record.NextBatch(bytes.Join(data.Bytes(), nil)); err == nil {
			at = max(at, b.LastOffset())
		}
		data.Release()
	}
	return nil
}

// something applies a random entry, other than a batch of a long-lived producer.
func (r *replica) something(rnd *rand.Rand) {
	c := command{time: 10}
	var data []byte
	switch rnd.IntN(8) {
	case 0:
		r.term++
		c.kind, c.arg[0] = kindEpochStart, 400
	case 1:
		c.kind, c.arg[0] = kindLogStart, r.p.log.Start()+rnd.Int64N(r.p.next-r.p.log.Start()+1)
	case 2:
		c.kind, c.arg = kindReached, [2]int64{rnd.Int64N(3), rnd.Int64N(100)}
	case 3:
		c.kind, c.arg[0] = kindExpire, 500
	case 4:
		c.kind, c.arg[0] = kindRoll, r.p.next
	case 5:
		c.kind, c.arg[0] = kindSegmentBytes, 200+rnd.Int64N(600)
	case 6:
		c.kind, data = kindBatches, batchOf(r.t, 1+rnd.IntN(50))
	default: // a batch of a producer that will expire
		c.kind, data = kindBatches, fromProducer(r.t, 10+rnd.Int64N(3), rnd.Int32N(3))
	}
	r.apply(c, data)
	if c.kind == kindExpire && r.p.state.producers.Idle(c.arg[0], r.p.state.transactions.IsOpen) {
		r.t.Fatalf("producers are known that wrote nothing since %d", c.arg[0])
	}
}

// TestSnapshotCrashes cuts the power at each write and sync of a snapshot. The newest durable manifest
// always has its segments. After replay, the replica equals its reference and detects duplicates.
func TestSnapshotCrashes(t *testing.T) {
	seed := testseed.For(t)
	rnd := rand.New(rand.NewPCG(seed, 1))
	writer := seglog.NewWriter(seglog.WriterOptions{})
	defer writer.Close()
	r := &replica{t: t, mem: vfs.NewMem(), whole: machine(vfs.NewMem(), writer), term: 1, covered: make(map[string]int)}
	if err := errors.Join(r.mem.MkdirAll("/p"), r.mem.SyncDir("/"), r.whole.cfg.Segments.FS.MkdirAll("/p"), r.whole.ensureLog()); err != nil {
		t.Fatal(err)
	}
	defer func() { _ = r.whole.log.Close() }()
	var bases [3][]int64 // where the batches of producers are, by their sequence
	stored := 0
	for round := range 200 {
		if err := r.open(); err != nil {
			t.Fatalf("round %d: %v", round, err)
		}
		if err := r.check(); err != nil {
			t.Fatalf("round %d: %v", round, err)
		}
		write := func() {
			if rnd.IntN(3) == 0 {
				r.something(rnd)
				return
			}
			id, again := rnd.IntN(len(bases)), 0
			sent := len(bases[id])
			if sent > 0 && rnd.IntN(3) == 0 {
				again = 1 + rnd.IntN(min(sent, producers.KeptBatches))
			}
			want := batchOutcome{base: r.p.next}
			if again > 0 {
				want = batchOutcome{base: bases[id][sent-again], duplicate: true}
			}
			out := r.apply(command{kind: kindBatches, time: 1000}, fromProducer(t, int64(id), int32(sent-again)))
			if out.batches[0] != want {
				t.Fatalf("round %d: batch %d of %d of producer %d: %+v, want %+v", round, sent-again, sent, id, out.batches[0], want)
			}
			if again == 0 {
				bases[id] = append(bases[id], want.base)
			}
		}
		for range 1 + rnd.IntN(12) {
			write()
		}
		snap, err := solo(r.p).Snapshot()
		if err != nil {
			t.Fatal(err)
		}
		covered := len(r.log)
		for range rnd.IntN(4) { // entries are applied while the snapshot is written
			write()
		}
		sink := &manifestLog{fs: r.mem}
		if rnd.IntN(8) > 0 {
			r.mem.ArmCrash(1 + rnd.Int64N(10))
		}
		if err := snap.Persist(sink); err == nil {
			stored++
		} else if !r.mem.Crashed() {
			t.Fatalf("round %d: %v", round, err)
		}
		if sink.Len() > 0 {
			r.covered[sink.String()] = covered
		}
		r.crash(rnd)
	}
	if t.Logf("%d entries, %d manifests", len(r.log), stored); stored < 20 || stored > 190 {
		t.Error("crashes do not come at different points")
	}
}

// TestSnapshotWhileCompacting: in every manifest, each decided compaction is either complete or pending.
// Otherwise a restart would lose it, and the replicas' files would diverge.
func TestSnapshotWhileCompacting(t *testing.T) {
	writer := seglog.NewWriter(seglog.WriterOptions{})
	defer writer.Close()
	mem := vfs.NewMem()
	p := machine(mem, writer)
	if err := errors.Join(mem.MkdirAll("/p"), p.ensureLog()); err != nil {
		t.Fatal(err)
	}
	defer func() { _ = p.log.Close() }()
	for id := range int64(1000) { // many producers slow the snapshot down
		p.state.producers.Store(producers.Batch{ID: id}, 0, 0)
	}
	index := uint64(0)
	apply := func(c command, data []byte) {
		t.Helper()
		index++
		solo(p).ApplyBatch([]*raft.Log{{Type: raft.LogCommand, Index: index, Term: 1, Data: data, Extensions: c.encode()}})
		if p.broken != nil {
			t.Fatal(p.broken)
		}
	}
	for seq := range int64(50) {
		apply(command{kind: kindBatches}, batchOf(t, 10))
		apply(command{kind: kindRoll, arg: [2]int64{p.next - 10}}, nil)
		apply(command{kind: kindCompact, arg: [2]int64{p.next}}, nil)
		compacted := make(chan error, 1)
		go func() {
			_, _, err := p.compactor.Compact(t.Context(), CompactLimits{Memory: 1 << 20})
			compacted <- err
		}()
		for ended := false; !ended; {
			select {
			case err := <-compacted:
				if ended = true; err != nil {
					t.Fatal(err)
				}
			default:
			}
			s, err := solo(p).Snapshot()
			if err != nil {
				t.Fatal(err)
			}
			m := s.(*snapshot).manifest.(*Manifest)
			if done := m.Log.Compacted.Seq; m.CompactSeq != seq+1 || done+int64(len(m.Compactions)) != m.CompactSeq {
				t.Fatalf("%d compactions were decided, %d carried out, and pending are %+v", m.CompactSeq, done, m.Compactions)
			}
		}
	}
}

// TestCompactionsOutliveTheLog: a compaction that is pending in an installed manifest runs again, even
// if the replaced log had completed it.
func TestCompactionsOutliveTheLog(t *testing.T) {
	w := seglog.NewWriter(seglog.WriterOptions{})
	defer w.Close()
	p := openMachine(t, w)
	applyTo(t, command{kind: kindCompact}, nil, p)
	pending := persist(t, p)
	if _, ok, err := p.compactor.Compact(t.Context(), CompactLimits{}); !ok || err != nil {
		t.Fatal(ok, err)
	}
	done := persist(t, p)
	told := 0
	p.cfg.OnCompaction = func() { told++ }
	ctx, cancel := context.WithCancel(t.Context())
	var looking sync.WaitGroup
	defer looking.Wait()
	defer cancel()
	for range 4 {
		looking.Go(func() {
			for ctx.Err() == nil {
				_, _, _, _ = p.compactor.backlog()
			}
		})
	}
	for range 2000 {
		for want, manifest := range [][]byte{done, pending} {
			told = 0
			if err := solo(p).Restore(io.NopCloser(bytes.NewReader(manifest))); err != nil {
				t.Fatal(err)
			}
			if _, _, left, _ := p.compactor.backlog(); len(left) != want || told != want {
				t.Fatalf("%d compactions are pending, and %d are to be begun, want %d", len(left), told, want)
			}
		}
	}
}

// TestRefillOutlivesARestart: a partition that is filled from a backup takes no records of
// producers after a restart either.
func TestRefillOutlivesARestart(t *testing.T) {
	w := seglog.NewWriter(seglog.WriterOptions{})
	defer w.Close()
	p := openMachine(t, w)
	applyTo(t, command{kind: kindRefillBegin, arg: [2]int64{5, 7}}, nil, p)
	if err := solo(p).Restore(io.NopCloser(bytes.NewReader(persist(t, p)))); err != nil || p.state.refill != 5 {
		t.Errorf("it is filled from backup %d, want 5: %v", p.state.refill, err)
	}
}
