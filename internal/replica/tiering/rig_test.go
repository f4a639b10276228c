package tiering

import (
	"bytes"
	"cmp"
	"context"
	"crypto/md5"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/model/featurelevel"
	"github.com/raftsman/raftsman/internal/model/record"
	"github.com/raftsman/raftsman/internal/replica/partition"
	"github.com/raftsman/raftsman/internal/replica/partition/remote"
	"github.com/raftsman/raftsman/internal/storage/objstore"
	"github.com/raftsman/raftsman/internal/storage/seglog"
	"github.com/raftsman/raftsman/internal/storage/vfs"
	"github.com/raftsman/raftsman/internal/testkit/fixture"
	"github.com/raftsman/raftsman/internal/testkit/testwait"
	"github.com/raftsman/raftsman/pkg/replication"
)

// A hook runs in place of a request to the store, which it can make by calling do.
type hook func(ctx context.Context, op, name string, do func() error) error

// hookedStore is a directory store with an id. It fails the test if an object is written twice.
type hookedStore struct {
	objstore.Store
	t *testing.T

	mu      sync.Mutex
	id      string
	hook    hook
	written map[string]bool
	counts  map[string]int
}

func (s *hookedStore) set(id string, h hook) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.id, s.hook, s.counts = id, h, map[string]int{}
}

// count returns the requests since set.
func (s *hookedStore) count(op string) int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.counts[op]
}

func (s *hookedStore) request(ctx context.Context, op, name string, do func() error) error {
	s.mu.Lock()
	s.counts[op]++
	h := s.hook
	s.mu.Unlock()
	if h == nil {
		return do()
	}
	return h(ctx, op, name, do)
}

func (s *hookedStore) Put(ctx context.Context, name string, data []byte) error {
	return s.Upload(ctx, name, io.NewSectionReader(bytes.NewReader(data), 0, int64(len(data))), md5.Sum(data))
}

func (s *hookedStore) Upload(ctx context.Context, name string, data *io.SectionReader, sum [md5.Size]byte) error {
	s.mu.Lock()
	if s.written[name] {
		s.t.Errorf("%s is written again", name)
	}
	s.written[name] = true
	s.mu.Unlock()
	return s.request(ctx, "put", name, func() error { return s.Store.Upload(context.WithoutCancel(ctx), name, data, sum) })
}

func (s *hookedStore) Get(ctx context.Context, name string, limit int64) (b []byte, err error) {
	err = s.request(ctx, "get", name, func() error { b, err = s.Store.Get(ctx, name, limit); return err })
	return b, err
}

func (s *hookedStore) ReadRange(ctx context.Context, name string, buf []byte, pos int64) error {
	return s.request(ctx, "range", name, func() error { return s.Store.ReadRange(ctx, name, buf, pos) })
}

func (s *hookedStore) List(ctx context.Context, prefix string, each func(string, int64) error) error {
	return s.request(ctx, "list", prefix, func() error { return s.Store.List(ctx, prefix, each) })
}

func (s *hookedStore) Delete(ctx context.Context, name string) error {
	return s.request(ctx, "delete", name, func() error { return s.Store.Delete(ctx, name) })
}

func (s *hookedStore) ID() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.id
}

func (s *hookedStore) Shared() (string, error) { return s.ID(), nil }

func (s *hookedStore) Verify(ctx context.Context, id string) error {
	return s.request(ctx, "marker", "", func() error {
		if id != s.ID() {
			return errors.New("another store")
		}
		return nil
	})
}

// simulate runs a test in simulated time. The write-ahead log pools channels, which must not pass
// between bubbles, so such tests run one at a time and two collections empty the pool.
func simulate(t *testing.T, test func(*testing.T)) {
	emptyPools := func() { runtime.GC(); runtime.GC() }
	emptyPools()
	defer emptyPools()
	synctest.Test(t, test)
}

// A rig is a leading partition with its Service, on a disk in memory. It needs simulate.
type rig struct {
	t          *testing.T
	disk       *vfs.Mem
	store      *hookedStore
	settings   *partition.SharedSettings
	cacheBytes int64
	corrupt    chan int64 // local segments that were reported

	mayDelete func(context.Context) error

	p       *partition.Partition
	service *Service
	stop    func()

	batches  []record.Batch // as the local log first served them
	aborted  map[int64]bool // by base offset
	open     []int64        // the batches of the open transaction
	number   int64
	sequence int32

	level      atomic.Int32
	others     atomic.Pointer[[]ProbeResult] // what the other nodes report
	recoveries uint64
}

const rigPrefix = "c/t/0/"

func newRig(t *testing.T, segmentBytes, cacheBytes int64) *rig {
	r := &rig{t: t, disk: vfs.NewMem(), cacheBytes: cacheBytes, aborted: map[int64]bool{}, number: 1, corrupt: make(chan int64, 1000)}
	r.store = &hookedStore{Store: objstore.Dir(vfs.NewMem(), "/bucket"), t: t, written: map[string]bool{}}
	r.level.Store(featurelevel.Evidence)
	r.store.set("a", nil)
	r.settings = partition.NewSharedSettings(partition.Settings{
		SegmentBytes: segmentBytes, RetentionTime: -1, RetentionBytes: -1, MaxMessageBytes: 1 << 20, CleanupDelete: true,
		Remote: partition.RemoteSettings{Enable: true, LocalTime: -1, LocalBytes: 1},
	})
	r.must(r.disk.MkdirAll("/data/p"))
	r.start()
	t.Cleanup(func() { r.stop() })
	return r
}

func (r *rig) must(err error) {
	r.t.Helper()
	if err != nil {
		r.t.Fatal(err)
	}
}

func (r *rig) start(prepare ...func(*partition.Config)) {
	log := slog.New(slog.DiscardHandler)
	host, err := replication.Open(replication.Config{
		Dir: "/data", ClusterID: "c", NodeID: 1, Incarnation: "i1", Store: replication.StoreWAL, FS: r.disk, WALFileSize: 2 << 20,
		Resolver: fixture.SingleNode{}, Listener: fixture.IdleListener(), Logger: log,
	})
	r.must(err)
	r.must(host.Start())
	writer := seglog.NewWriter(seglog.WriterOptions{FS: r.disk, Dir: "/data", Logger: log})
	service := New(Options{Store: r.store, Identity: r.store, ClusterID: "c", CacheBytes: r.cacheBytes, Workers: 1, Logger: log, Now: time.Now, MayDelete: r.mayDelete})
	service.opts.Self, service.opts.ProbeOthers = 1, func(context.Context, string, Probe) []ProbeResult {
		return *cmp.Or(r.others.Load(), new([]ProbeResult))
	}
	cfg := partition.Config{
		Topic: "t", TopicID: "t", Replica: 1 + r.recoveries, Initial: []uint64{1}, Dir: "/data/p", Host: host, Settings: r.settings.Get(), Remote: service,
		Segments: seglog.Options{FS: r.disk, Logger: log, Writer: writer}, Logger: log, Now: time.Now, MaintenanceInterval: time.Second,
		Level: func() int { return int(r.level.Load()) }, OnChange: func() {},
		OnCorruptSegment: func(segment int64, _ *seglog.DamageError) { r.corrupt <- segment },
	}
	for _, f := range prepare {
		f(&cfg)
	}
	solo, err := partition.OpenSolo(cfg)
	r.must(err)
	r.p, r.service = solo.Partitions()[0], service
	r.p.ShareSettings(r.settings)
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() { service.Run(ctx) })
	r.stop = func() {
		cancel()
		running.Wait()
		r.must(errors.Join(solo.Close(), host.Close(), writer.Close()))
	}
	r.await("leadership", r.p.Tier().Leading)
}

func (r *rig) restart() { r.stop(); r.start() }

func (r *rig) state() remote.State { return r.p.Tier().State() }

func (r *rig) configure(change func(*partition.Settings)) {
	s := r.settings.Get()
	change(&s)
	r.settings.Set(s)
}

func (r *rig) await(what string, done func() bool) {
	r.t.Helper()
	if !testwait.Within(10 * time.Minute).Holds(done) {
		r.t.Fatalf("waiting for %s: state %+v, problems %v", what, r.state(), r.service.Problems())
	}
}

// settle waits until nothing is left to upload, evict or delete.
func (r *rig) settle() {
	r.t.Helper()
	r.await("tiering to settle", func() bool {
		s := r.state()
		return r.p.Tier().Status().LagBytes == 0 && s.Local == s.End() && s.Pending.ID == 0 && s.Abandoned == nil && (s.Runs == nil || !s.Obsolete(s.Runs[0].Oldest))
	})
}

func (r *rig) write(w partition.Write) int64 {
	done := make(chan partition.AppendResult, 1)
	r.p.Append(w, func(result partition.AppendResult) { done <- result })
	result := <-done
	r.must(result.Err)
	r.batches = append(r.batches, fixture.ReadAll(r.t, r.p, result.BaseOffset, 1))
	return result.BaseOffset
}

// twoRecords returns a batch whose second record is older than its first.
func twoRecords(size int, timestamp int64) record.Batch {
	var b record.Builder
	b.Add(timestamp, []byte("k"), make([]byte, size))
	b.Add(timestamp-1, []byte("l"), []byte("v"))
	return b.Batch()
}

func (r *rig) produce(batches, size int) {
	for range batches {
		r.write(partition.Write{Batch: twoRecords(size, time.Now().UnixMilli())})
	}
}

func (r *rig) transact(size int) {
	var b kmsg.RecordBatch
	r.must(b.ReadFrom(twoRecords(size, time.Now().UnixMilli())))
	b.ProducerID, b.ProducerEpoch, b.FirstSequence, r.sequence = 7, 0, r.sequence, r.sequence+2
	batch := record.Batch(b.AppendTo(nil))
	batch.SetTransactional()
	r.open = append(r.open, r.write(partition.Write{Batch: batch, Number: r.number}))
}

func (r *rig) endTransaction(commit bool) {
	if r.open == nil {
		return
	}
	r.write(partition.Write{Marker: &partition.Marker{Transaction: partition.Transaction{ProducerID: 7, Number: r.number}, Commit: commit}})
	for _, base := range r.open {
		r.aborted[base] = !commit
	}
	r.open, r.number = nil, r.number+1
}

type bell chan struct{}

func (b bell) Ring() { close(b) }

// read fetches as a parked request does, compares the result with what was written, and returns the next offset.
func (r *rig) read(offset int64, maxBytes int) (next int64, err error) {
	got, err := r.p.Fetch(partition.Fetch{Offset: offset, MaxBytes: maxBytes, MinOne: true, Committed: true})
	if got.Pending {
		rung := make(bell)
		r.p.Watch(rung, got.Offsets, true)
		select {
		case <-rung:
			return r.read(offset, maxBytes)
		case <-time.After(time.Minute):
			r.t.Errorf("the reader of offset %d is never woken", offset)
		}
	}
	if err != nil {
		return offset, err
	}
	defer got.Data.Release()
	data, aborted := bytes.Join(got.Data.Bytes(), nil), record.NewAbortedSet(got.Aborted)
	want := r.batches[slices.IndexFunc(r.batches, func(b record.Batch) bool { return b.LastOffset() >= offset }):]
	if len(data) == 0 || len(data) > max(maxBytes, len(want[0])) {
		r.t.Errorf("offset %d gives %d bytes, with a limit of %d", offset, len(data), maxBytes)
		return offset, errors.New("wrong length")
	}
	for ; len(data) > 0; want = want[1:] {
		b, same := want[0], false
		if data, same = bytes.CutPrefix(data, b); !same || !b.Control() && aborted.Has(b) != r.aborted[b.BaseOffset()] {
			r.t.Errorf("batch %d: same bytes %v, aborted %v", b.BaseOffset(), same, got.Aborted)
			return offset, errors.New("wrong batch")
		}
	}
	return got.Data.Next(), nil
}

func (r *rig) readAll(maxBytes int) {
	r.t.Helper()
	o, _ := r.p.Offsets()
	for at := o.Start; at < o.LastStable; {
		var err error
		at, err = r.read(at, maxBytes)
		r.must(err)
	}
}

func (r *rig) segments() (all []remote.Segment) {
	for _, run := range r.state().Runs {
		some, err := r.service.catalog.of(r.p.Tier()).segments(r.t.Context(), run)
		r.must(err)
		all = append(all, some...)
	}
	return all
}

// checkObjects fails unless the store holds exactly what the state names.
func (r *rig) checkObjects() {
	r.t.Helper()
	want, have, total := map[string]int64{}, map[string]int64{}, int64(0)
	for _, s := range r.segments() {
		want[rigPrefix+s.Log()], want[rigPrefix+s.Index()], total = s.Bytes, int64(s.IndexBytes), total+s.Bytes
	}
	r.must(r.store.Store.List(r.t.Context(), rigPrefix, func(name string, size int64) error { have[name] = size; return nil }))
	if !maps.Equal(want, have) || total != r.state().Bytes() {
		r.t.Fatalf("the store has %v, want %v; %d bytes are recorded, want %d", have, want, r.state().Bytes(), total)
	}
}

// prints returns a function that compares its arguments, as fmt.Sprintln formats them, with want.
func prints(t *testing.T, want ...any) func(got ...any) {
	return func(got ...any) {
		t.Helper()
		if fmt.Sprintln(got...) != fmt.Sprintln(want...) {
			t.Errorf("got %v, want %v", got, want)
		}
	}
}

// only applies a hook to one kind of request.
func only(kind string, h hook) hook {
	return func(ctx context.Context, op, name string, do func() error) error {
		if op == kind {
			return h(ctx, op, name, do)
		}
		return do()
	}
}

func hang(ctx context.Context, _, _ string, _ func() error) error { <-ctx.Done(); return ctx.Err() }
