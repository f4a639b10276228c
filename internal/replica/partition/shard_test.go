package partition

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"maps"
	"math/rand/v2"
	"path"
	"reflect"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/raftsman/raftsman/internal/replica/partition/producers"
	"github.com/raftsman/raftsman/internal/storage/seglog"
	"github.com/raftsman/raftsman/internal/storage/vfs"
)

// shardHistory is a shard's committed log, with a Solo per partition that applies the same commands.
type shardHistory struct {
	t            *testing.T
	rnd          *rand.Rand
	writer       *seglog.Writer
	log          []*raft.Log
	outcomes     [][]*outcome
	term         uint64
	alone        map[uint32]*Partition
	sequences    map[[2]int64]int32 // by slot and producer
	first, slots uint32             // the slots above first are used, up to slots
	deleted      map[string]bool
	txn          int64
	only         []uint32 // if set, the slots that get commands, and none is added
	fatalf       func(format string, args ...any)
}

func newShardHistory(t *testing.T, seed uint64) *shardHistory {
	h := &shardHistory{t: t, rnd: rand.New(rand.NewPCG(seed, 2)), writer: seglog.NewWriter(seglog.WriterOptions{}),
		alone: map[uint32]*Partition{}, sequences: map[[2]int64]int32{}, deleted: map[string]bool{}, fatalf: t.Fatalf}
	t.Cleanup(func() {
		for _, p := range h.alone {
			_ = p.log.Close()
		}
		h.writer.Close()
	})
	h.elect()
	return h
}

func topicOf(slot uint32) string { return fmt.Sprint("topic-", slot/2) }

func (h *shardHistory) commit(ext, data []byte, outcomes []*outcome) {
	h.log = append(h.log, &raft.Log{Type: raft.LogCommand, Index: uint64(len(h.log) + 1), Term: h.term, Data: data, Extensions: ext})
	h.outcomes = append(h.outcomes, outcomes)
}

func (h *shardHistory) applyAlone(p *Partition, c command, data []byte) *outcome {
	c.time = 10
	return solo(p).apply(&raft.Log{Term: h.term, Data: data, Extensions: c.encode()})
}

func (h *shardHistory) elect() {
	h.term++
	for _, p := range h.alone {
		h.applyAlone(p, command{kind: kindEpochStart, arg: [2]int64{p.state.segmentBytes}}, nil)
	}
	h.commit(shardHead(shardEpochStart, 10, 0), nil, nil)
}

// add commits a new partition. It also names a used slot, as a leader with a stale view does.
func (h *shardHistory) add() {
	h.slots++
	p := machine(vfs.NewMem(), h.writer)
	h.alone[h.slots] = p
	h.applyAlone(p, command{kind: kindEpochStart, arg: [2]int64{400}}, nil)
	var additions []Addition
	for _, slot := range []uint32{h.slots, h.first + 1 + h.rnd.Uint32N(h.slots-h.first)} {
		additions = append(additions, Addition{Identity{slot, topicOf(slot), topicOf(slot), int32(slot % 2)}, 400})
	}
	h.commit(encodeAdditions(10, additions), nil, nil)
}

func (h *shardHistory) command(slot uint32) (c command, data []byte) {
	p, rnd := h.alone[slot], h.rnd
	switch rnd.IntN(16) {
	case 12, 13, 14, 15:
		c = nextTierStep(p, rnd)
	case 0:
		c.kind, c.arg[0] = kindLogStart, p.state.tiers.Start+rnd.Int64N(p.next-p.state.tiers.Start+1)
	case 1:
		c.kind, c.arg[0] = kindExpire, 500
	case 2:
		c.kind = kindRoll
		c.arg[0], _ = p.log.Active()
	case 3:
		c.kind, c.arg[0] = kindSegmentBytes, 200+rnd.Int64N(600)
	case 4:
		c.kind, c.arg[0], data = kindTermBatches, int64(h.term)-rnd.Int64N(2), batchOf(h.t, 2)
	case 5:
		c.kind, data = kindBatches, slices.Concat(batchOf(h.t, 1+rnd.IntN(50)), batchOf(h.t, 1))
	case 6: // a batch of a transaction that may have ended
		c.kind, c.arg[1], data = kindTransactions, int64(producers.Anywhere), fromProducer(h.t, 7, h.sequence(slot, 7))
		c.steps = []step{{op: stepBatch, marker: Marker{Transaction: Transaction{Number: 1 + h.txn - rnd.Int64N(min(h.txn, 1)+1)}}}}
	case 7:
		h.txn++
		c.kind, c.steps = kindTransactions, []step{{op: stepCommit + stepOp(rnd.IntN(2)), marker: Marker{Transaction: txn(7, 0, h.txn)}}}
	default:
		id := rnd.Int64N(3)
		c.kind, data = kindOrderedBatches, fromProducer(h.t, id, h.sequence(slot, id))
	}
	return c, data
}

// sequence usually returns a producer's next sequence number, and sometimes a repeat or a gap.
func (h *shardHistory) sequence(slot uint32, producer int64) int32 {
	key := [2]int64{int64(slot), producer}
	if h.rnd.IntN(4) == 0 {
		return max(h.sequences[key]-2+h.rnd.Int32N(4), 0)
	}
	h.sequences[key]++
	return h.sequences[key] - 1
}

func (h *shardHistory) grow(entries int) {
	for range entries {
		switch n := h.rnd.IntN(20); {
		case n == 0:
			h.elect()
		case h.only == nil && (n == 1 || h.slots == 0):
			h.add()
		default:
			var items []item
			var data []byte
			var outcomes []*outcome
			for range 1 + h.rnd.IntN(5) {
				slot := h.slots - h.rnd.Uint32N(min(h.slots-h.first, 8))
				if h.only != nil {
					slot = h.only[h.rnd.IntN(len(h.only))]
				}
				if h.alone[slot] == nil { // it was sealed
					batch := batchOf(h.t, 1)
					items, data = append(items, item{p: &Partition{slot: slot}, command: command{kind: kindBatches}.encode(), bytes: len(batch)}), append(data, batch...)
					outcomes = append(outcomes, void)
					continue
				}
				c, batches := h.command(slot)
				items, data = append(items, item{p: &Partition{slot: slot}, command: c.encode(), bytes: len(batches)}), append(data, batches...)
				outcomes = append(outcomes, h.applyAlone(h.alone[slot], c, batches))
			}
			h.commit(encodeItems(10, items), data, outcomes)
		}
	}
}

// deleteTopic deletes a topic that will get no more partitions.
func (h *shardHistory) deleteTopic() {
	if h.slots > 2 {
		h.deleted[topicOf(1+h.rnd.Uint32N(h.slots-2))] = true
	}
}

// disk is an in-memory disk that simulates power failures.
type disk struct {
	mem     *vfs.Mem
	journal *journal
	tails   *seglog.Writer
	noLinks bool
}

func (d *disk) powerOn() {
	if d.journal = (&journal{FS: d.mem}); d.noLinks {
		d.journal.FS = struct{ vfs.FS }{d.mem}
	}
	d.tails = seglog.NewWriter(seglog.WriterOptions{TailBytes: 4 << 20, ChunkBytes: 4 << 10, MinFree: -1})
}

func (d *disk) cut(rnd *rand.Rand, replicas ...*shardReplica) {
	d.mem.ArmCrash(1)
	for _, r := range replicas {
		if r.shard != nil {
			_ = r.shard.group.closeLogs()
		}
	}
	d.tails.Close()
	if d.journal.moved.Load() != nil {
		rnd = nil
	}
	d.mem.Crash(rnd)
}

// shardReplica is a shard's state machine on a disk.
type shardReplica struct {
	*shardHistory
	*disk
	number int32
	dir    string // its manifest lies beside it
	shard  *Shard
	blind  bool // the replica sees no tombstones
	adjust func(*ShardConfig)
}

func (h *shardHistory) replica() *shardReplica {
	r := &shardReplica{shardHistory: h, disk: &disk{mem: vfs.NewMem()}, number: 9, dir: "/s", adjust: func(*ShardConfig) {}}
	r.must(errors.Join(r.mem.MkdirAll("/s"), r.mem.SyncDir("/")))
	r.open()
	h.t.Cleanup(r.powerOff)
	return r
}

// shardSink stores a manifest when it is closed.
type shardSink struct {
	manifestLog
	r *shardReplica
}

func (s *shardSink) Close() error { return s.r.store(s.Bytes()) }

func (r *shardReplica) store(manifest []byte) error {
	return vfs.WriteSealed(r.mem, r.dir+".manifest", manifest)
}

// stored returns nil if there is no manifest.
func (r *shardReplica) stored() []byte {
	manifest, err := vfs.ReadSealed(r.mem, r.dir+".manifest", maxManifest)
	if !errors.Is(err, fs.ErrNotExist) {
		r.must(err)
	}
	return manifest
}

// must allows an error only when the power is cut.
func (r *shardReplica) must(err error) bool {
	r.t.Helper()
	if err != nil && !r.mem.Crashed() {
		r.fatalf("after %d entries: %v", len(r.log), err)
	}
	return err == nil
}

func (r *shardReplica) open() {
	r.t.Helper()
	r.powerOn()
	r.restore()
}

func (r *shardReplica) restore() {
	r.t.Helper()
	quiet := slog.New(slog.DiscardHandler)
	cfg := ShardConfig{
		Config:    Config{Index: r.number, Dir: r.dir, Logger: quiet, Now: time.Now, OnChange: func() {}, Segments: seglog.Options{FS: r.journal, Writer: r.tails, Logger: quiet}},
		Configure: func(Identity, *Config) {}, OnCorrupt: func(Identity, *CorruptError) {},
		Deleted:  func(id string) bool { return r.deleted[id] && !r.blind },
		Released: func(Identity) bool { return false }, Earlier: func(Identity) (Copy, bool) { return Copy{}, false },
	}
	r.adjust(&cfg)
	var err error
	r.shard, err = newShard(cfg)
	r.must(errors.Join(err, r.mem.SyncDir("/")))
	if manifest := r.stored(); manifest != nil {
		r.must(r.shard.Restore(io.NopCloser(bytes.NewReader(manifest))))
	}
}

func (r *shardReplica) powerOff() { r.cut(r.rnd, r) }

// journal notes a rename between directories until it is durable. Mem could keep half of it, and
// a journaling file system can't.
type journal struct {
	vfs.FS
	moved atomic.Pointer[string] // the target directory of the pending rename
}

func (j *journal) Rename(from, to string) error {
	if dir := path.Dir(to); dir != path.Dir(from) {
		j.moved.Store(&dir)
	}
	return j.FS.Rename(from, to)
}

func (j *journal) Link(from, to string) error { return vfs.Link(j.FS, from, to) }

func (j *journal) SyncDir(dir string) error {
	err := j.FS.SyncDir(dir)
	if into := j.moved.Load(); err == nil && into != nil && *into == dir {
		j.moved.Store(nil)
	}
	return err
}

// applyUpTo applies entries, and compares each outcome with the Solo's.
func (r *shardReplica) applyUpTo(index int) {
	r.t.Helper()
	from := int(r.shard.applied.Load())
	for i, response := range r.shard.ApplyBatch(r.log[from:max(from, index)]) {
		e, _ := decodeShardEntry(r.log[from+i].Extensions, nil)
		for j, want := range r.outcomes[from+i] {
			got := outcomeOf(response, j)
			slot := e.items[j].slot
			gone := r.deleted[topicOf(slot)] || r.alone[slot] == nil && r.shard.partitions.Load().bySlot[slot] == nil // or released
			if !reflect.DeepEqual(got, want) && (got != void || !gone) && !r.mem.Crashed() {
				r.fatalf("entry %d, item %d: %+v, alone %+v", from+i+1, j, got, want)
			}
		}
	}
	r.must(r.shard.broken)
}

func (r *shardReplica) check() {
	r.t.Helper()
	r.applyUpTo(len(r.log))
	for _, slot := range slices.Sorted(maps.Keys(r.alone)) {
		p, alone := r.shard.partitions.Load().bySlot[slot], r.alone[slot]
		if p == nil {
			if !r.deleted[topicOf(slot)] {
				r.fatalf("slot %d has no member", slot)
			}
			continue
		}
		r.must((&replica{p: p, whole: alone}).check())
		if got, want := p.state.tiers, alone.state.tiers; fmt.Sprint(got) != fmt.Sprint(want) {
			r.fatalf("slot %d has the tiers %+v, alone %+v", slot, got, want)
		}
		if got, want := p.state.transactions.Snapshot(), alone.state.transactions.Snapshot(); fmt.Sprint(got) != fmt.Sprint(want) {
			r.fatalf("slot %d has the transactions %+v, alone %+v", slot, got, want)
		}
	}
}

func (r *shardReplica) snapshot(meanwhile func()) (manifest []byte, ok bool) {
	r.t.Helper()
	snap, err := r.shard.Snapshot()
	r.must(err)
	meanwhile()
	sink := &shardSink{r: r}
	err = snap.Persist(sink)
	return sink.Bytes(), !errors.Is(err, seglog.ErrClosed) && r.must(err) // closed: a partition was removed meanwhile
}

func (r *shardReplica) removeDeleted() {
	r.t.Helper()
	_, err := r.shard.RemoveDeleted()
	r.must(err)
}

// TestShardModel: partitions answer and store what partitions with groups of their own do, whenever
// the power is cut in an addition, a deletion or a snapshot, and even if tombstones are forgotten.
func TestShardModel(t *testing.T) {
	t.Parallel()
	for seed := range uint64(6) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			r, stored := newShardHistory(t, seed).replica(), 0
			for range 80 {
				r.grow(1 + r.rnd.IntN(8))
				r.check()
				if r.blind = false; r.rnd.IntN(6) == 0 {
					r.deleteTopic()
				}
				if r.rnd.IntN(3) > 0 {
					r.mem.ArmCrash(1 + r.rnd.Int64N(40))
				}
				if r.rnd.IntN(2) == 0 {
					r.removeDeleted()
				}
				if _, ok := r.snapshot(r.removeDeleted); ok {
					stored++
				}
				r.powerOff()
				r.blind = true
				r.open()
			}
			if stored < 10 {
				t.Errorf("only %d snapshots were stored", stored)
			}
			r.blind = false
			r.check()
			r.removeDeleted()
			r.snapshot(func() {})
			names, err := r.mem.List("/s")
			r.must(err)
			for slot := range r.alone {
				if r.deleted[topicOf(slot)] && (slices.Contains(names, fmt.Sprint(slot)) || slices.Contains(names, fmt.Sprint(slot, deletedSuffix))) {
					t.Errorf("slot %d was deleted, and the directory has %v", slot, names)
				}
			}
		})
	}
}

// install has a follower catch up by a manifest. It returns how many bytes were fetched.
func (r *shardReplica) install(leader *shardReplica, manifest []byte) (fetched int, ok bool) {
	r.t.Helper()
	src, err := leader.shard.Source(manifest)
	leader.must(err)
	defer src.Close()
	var mu sync.Mutex
	err = r.shard.Stage(r.t.Context(), manifest, func(file int64, p []byte, off int64) (int, error) {
		mu.Lock()
		defer mu.Unlock()
		fetched += len(p)
		return src.ReadAt(file, p, off)
	}, noProgress)
	return fetched, r.must(err) && r.must(r.shard.Staged(manifest)) && r.must(r.store(manifest)) &&
		r.must(r.shard.Restore(io.NopCloser(bytes.NewReader(manifest))))
}

// TestShardCatchUpModel cuts a follower's power while it stages and installs manifests.
func TestShardCatchUpModel(t *testing.T) {
	t.Parallel()
	for seed := range uint64(6) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			h := newShardHistory(t, seed)
			leader, follower := h.replica(), h.replica()
			for range 50 {
				h.grow(h.rnd.IntN(6))
				follower.applyUpTo(len(h.log))
				h.grow(1 + h.rnd.IntN(8))
				if leader.check(); h.rnd.IntN(6) == 0 {
					h.deleteTopic()
					[]*shardReplica{leader, follower}[h.rnd.IntN(2)].removeDeleted()
				}
				manifest, _ := leader.snapshot(func() {})
				for follower.mem.ArmCrash(1 + h.rnd.Int64N(120)); ; {
					_, ok := follower.install(leader, manifest)
					if !ok || h.rnd.IntN(2) == 0 || follower.mem.Crashed() {
						follower.powerOff()
						follower.open()
					}
					if ok {
						break
					}
				}
				follower.check()
				follower.powerOff()
				follower.open()
			}
		})
	}
}

// TestShardFetchesWhatIsMissing: a follower that lacks one batch fetches that, whatever its partitions hold.
func TestShardFetchesWhatIsMissing(t *testing.T) {
	t.Parallel()
	h := newShardHistory(t, 1)
	leader, follower := h.replica(), h.replica()
	h.grow(500)
	follower.check()
	c, data := command{kind: kindBatches}, batchOf(t, 3)
	h.commit(encodeItems(10, []item{{p: &Partition{slot: 1}, command: c.encode(), bytes: len(data)}}), data, []*outcome{h.applyAlone(h.alone[1], c, data)})
	leader.check()
	manifest, _ := leader.snapshot(func() {})
	if err := follower.shard.Staged(manifest); !errors.Is(err, seglog.ErrNotStaged) {
		t.Errorf("before anything is staged: %v", err)
	}
	if fetched, _ := follower.install(leader, manifest); fetched != len(data) {
		t.Errorf("fetched %d bytes for a batch of %d", fetched, len(data))
	}
	h.grow(1)
	follower.check()
	if err := follower.shard.Staged(manifest); err == nil || errors.Is(err, seglog.ErrNotStaged) {
		t.Errorf("a manifest that lacks an applied entry must be refused, whatever is staged: %v", err)
	}
}

// TestShardStagesEndsOnly: a follower that is one batch behind in each of 500 partitions writes those
// batches and nothing else, in each round.
func TestShardStagesEndsOnly(t *testing.T) {
	t.Parallel()
	h := newShardHistory(t, 1)
	leader, follower := h.replica(), h.replica()
	for range 500 {
		h.add()
	}
	each := func(c command, data []byte) {
		for slot := uint32(1); slot <= h.slots; slot++ {
			h.commit(encodeItems(10, []item{{p: &Partition{slot: slot}, command: c.encode(), bytes: len(data)}}), data, []*outcome{h.applyAlone(h.alone[slot], c, data)})
		}
	}
	each(command{kind: kindSegmentBytes, arg: [2]int64{1 << 20}}, nil)
	each(command{kind: kindBatches}, slices.Repeat(batchOf(t, 20), 10))
	follower.applyUpTo(len(h.log))
	follower.snapshot(func() {})
	small := batchOf(t, 1)
	for round := range 3 {
		each(command{kind: kindBatches}, small)
		leader.applyUpTo(len(h.log))
		manifest, _ := leader.snapshot(func() {})
		src, err := leader.shard.Source(manifest)
		leader.must(err)
		before, fetched := follower.mem.Used(), atomic.Int64{}
		follower.must(follower.shard.Stage(t.Context(), manifest, func(file int64, p []byte, off int64) (int, error) {
			fetched.Add(int64(len(p)))
			return src.ReadAt(file, p, off)
		}, noProgress))
		leader.must(src.Close())
		if want := int64(500 * len(small)); fetched.Load() != want || follower.mem.Used()-before != want {
			t.Errorf("round %d: fetched %d bytes and stored %d, for %d that were missing", round, fetched.Load(), follower.mem.Used()-before, want)
		}
		if round == 2 {
			follower.install(leader, manifest)
		}
	}
	follower.powerOff()
	follower.open()
	follower.check()
}

// TestShardStopsAsAWhole: after an entry that can't be applied no partition goes on.
func TestShardStopsAsAWhole(t *testing.T) {
	t.Parallel()
	r := newShardHistory(t, 1).replica()
	r.grow(50)
	r.check()
	entry := func(slot uint32, data []byte) *raft.Log {
		return &raft.Log{Type: raft.LogCommand, Term: r.term, Data: data,
			Extensions: encodeItems(10, []item{{p: &Partition{slot: slot}, command: command{kind: kindBatches}.encode(), bytes: len(data)}})}
	}
	for i, response := range r.shard.ApplyBatch([]*raft.Log{entry(1, []byte("no batch")), entry(2, batchOf(t, 1))}) {
		if err := outcomeOf(response, 0).err; !errors.Is(err, ErrStorage) {
			t.Errorf("entry %d: %v", i, err)
		}
	}
	if _, err := r.shard.Snapshot(); err == nil {
		t.Error("it takes a snapshot")
	}
}

func FuzzDecodeShardEntry(f *testing.F) {
	f.Add(encodeReached(1, 2, 3))
	f.Add(encodeSeal(1, Split{7, []Identity{{1, "id", "t", 2}, {4, "id", "t", 3}}, []byte("plan")}))
	f.Add(encodeAdditions(1, []Addition{{Identity{1, "id", "t", 2}, 400}}))
	for k := kindBatches; int(k) < len(kinds); k++ {
		f.Add(encodeItems(1, []item{{p: &Partition{slot: 300}, command: command{kind: k}.encode(), bytes: 9}}))
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		e, err := decodeShardEntry(b, nil)
		if err == nil && e.kind == shardSeal {
			if again, err := decodeShardEntry(encodeSeal(e.time, e.split), nil); err != nil || !reflect.DeepEqual(again, e) {
				t.Fatalf("%+v became %+v: %v", e, again, err)
			}
		}
		if err != nil || e.kind != shardItems {
			return
		}
		var items []item
		for _, it := range e.items {
			items = append(items, item{p: &Partition{slot: it.slot}, command: it.command.encode(), bytes: it.bytes})
		}
		if again, err := decodeShardEntry(encodeItems(e.time, items), nil); err != nil || !reflect.DeepEqual(again, e) {
			t.Fatalf("%+v became %+v: %v", e, again, err)
		}
	})
}

func FuzzDecodeShardManifest(f *testing.F) {
	f.Add([]byte(`{"version":101,"used":[[1,3],[7,7]],"members":[{"slot":2,"manifest":{"version":1,"log":{"start":0,"next":5},"segment_bytes":100}}]}`), uint32(4))
	f.Fuzz(func(t *testing.T, b []byte, slot uint32) {
		m, err := DecodeShardManifest(b)
		if err != nil || slot == 0 || m.Used.has(slot) {
			return
		}
		used := m.Used.with(slot)
		if !used.valid() || !used.has(slot) || slices.ContainsFunc(m.Partitions, func(m SlotManifest) bool { return !used.has(m.Slot) }) {
			t.Fatalf("with %d: %v", slot, used)
		}
	})
}
