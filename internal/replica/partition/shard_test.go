package partition

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"iter"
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

	"github.com/raftsman/raftsman/internal/storage/seglog"
	"github.com/raftsman/raftsman/internal/storage/vfs"
	"github.com/raftsman/raftsman/internal/testkit/testseed"
)

// shardHistory is a shard's committed log, with a Solo per partition that applies the same commands.
type shardHistory struct {
	workload
	t            *testing.T
	writer       *seglog.Writer
	log          []*raft.Log
	outcomes     [][]*outcome
	alone        map[uint32]*Partition
	reached      [2]int64
	compacts     map[int]uint32  // by entry index, the slot whose pending compactions are carried out after it
	ineffective  map[kind]string // the names of the kinds that have changed no state yet
	first, slots uint32          // the slots above first are used, up to slots
	deleted      map[string]bool
	only         []uint32 // if set, the slots that get commands, and none is added
	fatalf       func(format string, args ...any)
}

func newShardHistory(t *testing.T, seed uint64) *shardHistory {
	h := &shardHistory{t: t, workload: newWorkload(rand.New(rand.NewPCG(seed, 2))), writer: seglog.NewWriter(seglog.WriterOptions{}),
		alone: map[uint32]*Partition{}, compacts: map[int]uint32{}, ineffective: map[kind]string{}, deleted: map[string]bool{}, fatalf: t.Fatalf}
	for _, k := range modelKinds() {
		if h.ineffective[k] = kinds[k].name; generators[k] == nil && shardGenerators[k] == nil {
			t.Fatalf("the kind %q has no generator: add one to workload_test.go", kinds[k].name)
		}
	}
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
	c.time = h.now
	if h.ineffective[c.kind] != "" && p.log != nil {
		defer func(before string) {
			if describe(p) != before {
				delete(h.ineffective, c.kind)
			}
		}(describe(p))
	}
	return solo(p).ApplyBatch([]*raft.Log{{Term: h.term, Data: data, Extensions: c.encode()}})[0].(*outcome)
}

// rounds yields n times, and then until every kind of command has taken effect.
func (h *shardHistory) rounds(n int) iter.Seq[int] {
	return func(yield func(int) bool) {
		for i := 0; (i < n || len(h.ineffective) > 0) && yield(i); i++ {
			if i == 20*n {
				h.fatalf("these kinds never take effect: %v", h.ineffective)
			}
		}
	}
}

// shardGenerators commit a shard's entries for the kinds that are soloOnly.
var shardGenerators = map[kind]func(*shardHistory){kindEpochStart: (*shardHistory).elect, kindReached: (*shardHistory).reach}

func (h *shardHistory) reach() {
	next := [2]int64{h.near(h.reached[0]), h.rnd.Int64N(100)}
	if slices.Compare(next[:], h.reached[:]) > 0 {
		h.reached = next
		delete(h.ineffective, kindReached)
	}
	h.commit(encodeReached(h.now, next[0], next[1]), nil, nil)
}

func (h *shardHistory) elect() {
	h.term++
	h.now -= h.duration() // the new leader's clock may be behind
	for _, p := range h.alone {
		h.applyAlone(p, command{kind: kindEpochStart, arg: [2]int64{p.state.segmentBytes}}, nil)
	}
	h.commit(shardHead(shardEpochStart, h.now, 0), nil, nil)
}

// add commits a new partition. It also names a used slot, as a leader with a stale view does.
func (h *shardHistory) add() {
	h.slots++
	p := machine(vfs.NewMem(), h.writer)
	h.alone[h.slots] = p
	h.applyAlone(p, command{kind: kindEpochStart, arg: [2]int64{h.segmentBytes}}, nil)
	var additions []Addition
	for _, slot := range []uint32{h.slots, h.first + 1 + h.rnd.Uint32N(h.slots-h.first)} {
		additions = append(additions, Addition{Identity{slot, topicOf(slot), topicOf(slot), int32(slot % 2)}, h.segmentBytes})
	}
	h.commit(encodeAdditions(h.now, additions), nil, nil)
}

// compact carries out a partition's pending compactions.
func (h *shardHistory) compact(p *Partition) (err error) {
	for more := p != nil; more && err == nil; {
		_, more, err = p.compactor.Compact(h.t.Context(), CompactLimits{Memory: 1 << 20})
	}
	return err
}

func (h *shardHistory) grow(entries int) {
	for range entries {
		h.now += h.rnd.Int64N(h.tick)
		switch k := oneOf(h.rnd, modelKinds()...); {
		case shardGenerators[k] != nil:
			shardGenerators[k](h)
		case h.only == nil && (h.oneIn(18) || h.slots == 0):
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
				c, batches := h.command(h.alone[slot])
				items, data = append(items, item{p: &Partition{slot: slot}, command: c.encode(), bytes: len(batches)}), append(data, batches...)
				outcomes = append(outcomes, h.applyAlone(h.alone[slot], c, batches))
			}
			h.commit(encodeItems(h.now, items), data, outcomes)
			if slot := items[0].p.slot; h.alone[slot] != nil && h.oneIn(2) {
				h.compacts[len(h.log)] = slot
				if err := h.compact(h.alone[slot]); err != nil {
					h.fatalf("after %d entries: %v", len(h.log), err)
				}
			}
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
	d.tails = seglog.NewWriter(seglog.WriterOptions{TailBytes: 4 << 20, ChunkBytes: 4 << 10})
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
	r := &shardReplica{shardHistory: h, disk: &disk{mem: vfs.NewMem(), noLinks: h.oneIn(4)}, number: 9, dir: "/s", adjust: func(*ShardConfig) {}}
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

// applyUpTo applies entries. It compacts where the Solos did, so that the segments stay comparable.
func (r *shardReplica) applyUpTo(index int) {
	r.t.Helper()
	from := int(r.shard.applied.Load())
	for to := from + 1; to <= index; to++ {
		if slot := r.compacts[to]; slot != 0 || to == index {
			r.applyBatch(from, to)
			r.must(r.compact(r.shard.partitions.Load().bySlot[slot]))
			from = to
		}
	}
}

// applyBatch compares each outcome with the Solo's.
func (r *shardReplica) applyBatch(from, to int) {
	r.t.Helper()
	for i, response := range r.shard.ApplyBatch(r.log[from:to]) {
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
		if got, want := published(p), published(alone); got != want {
			r.fatalf("slot %d shows its readers\n%s\nand alone\n%s", slot, got, want)
		}
	}
	if epoch, generation := r.shard.Reached(); [2]int64{epoch, generation} != r.reached {
		r.fatalf("the shard has reached %d.%d, want %v", epoch, generation, r.reached)
	}
}

func published(p *Partition) string {
	return fmt.Sprint(p.Mirror().Progress(), p.tiers, p.shares.Size(), p.firstStored, p.history, p.openNow, p.aborted, p.restoring)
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
	for seed := range testseed.Each(t, 6) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			r, stored := newShardHistory(t, seed).replica(), 0
			for range r.rounds(80) {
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
	for seed := range testseed.Each(t, 6) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			h := newShardHistory(t, seed)
			leader, follower := h.replica(), h.replica()
			for range h.rounds(50) {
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
	h.add()
	h.only = []uint32{1}
	for h.grow(100); h.alone[1].state.foreign(); {
		h.grow(1)
	}
	for h.only = nil; h.slots < 9; { // only the last eight get commands
		h.add()
	}
	h.grow(400)
	follower.check()
	c, data := command{kind: kindBatches}, batchOf(t, 3)
	h.commit(encodeItems(h.now, []item{{p: &Partition{slot: 1}, command: c.encode(), bytes: len(data)}}), data, []*outcome{h.applyAlone(h.alone[1], c, data)})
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
			h.commit(encodeItems(h.now, []item{{p: &Partition{slot: slot}, command: c.encode(), bytes: len(data)}}), data, []*outcome{h.applyAlone(h.alone[slot], c, data)})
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
	r.add()
	r.add()
	r.check()
	entry := func(slot uint32, data []byte) *raft.Log {
		return &raft.Log{Type: raft.LogCommand, Term: r.term, Data: data,
			Extensions: encodeItems(10, []item{{p: &Partition{slot: slot}, command: command{kind: kindBatches}.encode(), bytes: len(data)}})}
	}
	for i, response := range r.shard.ApplyBatch([]*raft.Log{entry(r.slots-1, []byte("no batch")), entry(r.slots, batchOf(t, 1))}) {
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
