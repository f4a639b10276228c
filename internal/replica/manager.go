package replica

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/cluster/peers"
	"github.com/raftsman/raftsman/internal/replica/partition"
	"github.com/raftsman/raftsman/internal/storage/seglog"
	"github.com/raftsman/raftsman/internal/storage/vfs"
	"github.com/raftsman/raftsman/pkg/replication"
)

// Manager opens and closes this node's replicas as the view says: one step at
// a time for a partition, several partitions at once.
//
// A replica is opened when an assignment names it with this node and this
// incarnation, and when it is on disk: one that no assignment names any more may
// still be needed, and goes on as it was. It is deleted only when a tombstone names
// its topic, or its group's leader has confirmed that it was removed (free.go); a
// key that is merely missing closes and deletes nothing.
//
// A partition may have two replicas here: one that is being removed, and a new one
// that came back under another id.
type Manager struct {
	Fs          vfs.FS
	dir         string
	self        int32
	incarnation string
	host        *replication.Host
	segments    seglog.Options
	static      map[string]string     // see staticConfig
	maxBatch    int32                 // see Config.maxBatch
	maxReplicas int                   // see Config.MaxReplicas
	met         func() []cluster.Node // last registrations, of nodes that are away too; nil: none
	largest     atomic.Pointer[largestOf]
	bases       atomic.Pointer[baseSettings]
	level       func() int // the cluster's
	now         func() time.Time
	log         *slog.Logger
	onStatus    func(id peers.PartitionID, replica uint64, s replication.Status)
	// found is told when a replica that was opened and leads already can be found.
	found  func()
	locate func([]cluster.Replica)
	// rescan has reconcile called soon.
	rescan func()
	// stepped is told of each replica that was opened or removed.
	stepped func()
	// damaged is told of each damaged segment; closed is set if that keeps the
	// replica from being opened.
	view    func() *cluster.View
	corrupt func(id peers.PartitionID, replica uint64, segment int64, err *seglog.DamageError, closed *partition.CorruptError) bool
	// compact is told of each replica that has something to compact.
	compact      func(id peers.PartitionID, replica uint64)
	askCompacted func(ctx context.Context, id peers.PartitionID, replica uint64) (int64, error)
	maintenance  time.Duration // partition.Config.UpkeepInterval
	metrics      *partition.Metrics

	following sync.Mutex // one followShards at a time

	mu           sync.Mutex
	open         map[uint64]*Replica              // raft groups
	shards       []*Replica                       // those among them
	list, groups []*Replica                       // see All and Groups; nil when that has changed
	of           map[peers.PartitionID][]*Replica // the open replicas of each partition and shard
	busy         map[peers.PartitionID]bool       // being opened or removed
	opens        map[peers.PartitionID]bool       // a replica is being opened
	fail         map[peers.PartitionID]time.Time
	told         map[peers.PartitionID]string          // the failure that was logged
	onDisk       map[uint64]replicaFile                // replicas with a directory
	placeholders map[string]int64                      // newest segments that partition.MakePlaceholder has made, by their partition's directory
	aside        map[uint64]bool                       // replicas that are never opened again, see setaside.go
	freed        map[peers.PartitionID]map[uint64]bool // replicas whose data was removed, see freed.go
	// retired are replicas that a peer says are to be set aside, with what their
	// partition began anew as.
	retired map[uint64]uint64
	// forgotten are replicas of which tellForgotten has told.
	forgotten map[uint64]bool
	unopened  map[string]bool // see tooLarge
}

const (
	openWorkers = 8
	openRetry   = 5 * time.Second
)

// Reconcile brings the open replicas in line with a view, and returns when it
// has done what can be done now; pending says that something failed and is to
// be tried again.
func (r *Manager) Reconcile(ctx context.Context, v *cluster.View) (pending bool) {
	var jobs []job
	add := func(id peers.PartitionID, do func() error) {
		ok, later := r.begin(id)
		if pending = pending || later; ok {
			jobs = append(jobs, job{id, do})
		}
	}
	r.closeHalted(add)
	givenUp, tooLarge := r.givenUp(v), r.tooLarge(v)
	named := make(map[uint64]bool)
	ofTopic := make(map[string]partition.Settings)
	for tp, a := range r.assigned(v) {
		id := peers.PartitionID{TopicID: a.TopicID, Index: tp.Partition}
		if _, deleted := v.Deleted[a.TopicID]; deleted {
			continue
		}
		settings, ok := ofTopic[tp.Topic]
		if !ok {
			settings = r.Settings(v, tp.Topic)
			ofTopic[tp.Topic] = settings
		}
		replica, mine, freed := r.mine(id, a)
		if freed {
			r.refuse(id, tp.Topic, replica)
		}
		named[replica] = mine
		if up := givenUp[id]; len(up) > 0 {
			add(id, func() error {
				if err := r.setAside(id, tp.Topic, up); err != nil {
					return err
				}
				if replica, mine, _ := r.mine(id, a); mine { // not one that was just set aside
					return r.openOne(id, tp.Topic, replica, a, settings)
				}
				return nil
			})
			continue
		}
		for _, o := range r.openOf(id) {
			if o.Partition != nil {
				o.Partition.SetSettings(settings)
			}
			o.Group().SetTarget(target(a))
			mine = mine && (o.ReplicaID != replica || o.former && !o.hasGroup())
		}
		if mine && !tooLarge[tp.Topic] {
			pending = pending || a.Split != nil // its source may not be ready
			add(id, func() error {
				if err := r.closeOne(replica); err != nil { // an old view did not let it begin
					return err
				}
				return r.openOne(id, tp.Topic, replica, a, settings)
			})
		}
	}
	for replica, f := range r.closedFormer(v, named) {
		id := f.id()
		a, _ := v.Assigned(f.tp())
		add(id, func() error { return r.openFormer(f, replica, a, r.Settings(v, f.Topic)) })
	}
	for replica, id := range r.doomed(v) {
		add(id, func() error { return r.deleteOne(id, replica, "its topic was deleted") })
	}
	pending = r.removeDeleted(add) || pending
	r.tellForgotten(v)
	for replica, id := range r.halfFreed() {
		add(id, func() error { return r.finishFreed(id, replica) })
	}
	// All nodes open in the same order: the replicas of a partition find each other
	// soon, and elect the preferred one.
	slices.SortFunc(jobs, func(a, b job) int {
		return cmp.Or(cmp.Compare(a.id.TopicID, b.id.TopicID), cmp.Compare(a.id.Index, b.id.Index))
	})
	r.followShards()
	failed := r.do(ctx, jobs)
	if err := r.forgetFreed(v); err != nil {
		r.log.Warn("cannot remove a marker file of a deleted topic", "err", err)
	}
	return failed || pending
}

// closeHalted takes out replicas that have closed themselves. That counts as a failure:
// they are opened again after a pause, or at once to recover from a rollback.
func (r *Manager) closeHalted(add func(peers.PartitionID, func() error)) {
	for _, o := range r.Groups() {
		if err := o.Group().Halted(); errors.Is(err, replication.ErrRolledBack) {
			add(o.ID, func() error {
				defer r.rescan()
				return r.closeOne(o.ReplicaID)
			})
		} else if err != nil {
			add(o.ID, func() error { return errors.Join(err, r.closeOne(o.ReplicaID)) })
		}
	}
}

// job is a step for one partition.
type job struct {
	id peers.PartitionID
	do func() error
}

// begin says whether a step may be taken for a partition now, which end ends, or
// whether it is to be tried later.
func (r *Manager) begin(id peers.PartitionID) (ok, later bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.busy[id] {
		return false, true
	}
	if at, failed := r.fail[id]; failed && time.Since(at) < openRetry {
		return false, true
	}
	r.busy[id] = true
	return true, false
}

func (r *Manager) end(id peers.PartitionID, err error) {
	r.mu.Lock()
	delete(r.busy, id)
	delete(r.fail, id)
	if err != nil {
		r.fail[id] = time.Now()
	}
	r.mu.Unlock()
	if r.sayOnce(id, err) {
		r.log.Error("replica can't be opened or removed, retrying", "topic_id", id.TopicID, "partition", id.Index, "err", err)
	}
}

// do takes steps, several at once; failed says that some are to be tried again.
func (r *Manager) do(ctx context.Context, jobs []job) bool {
	slots := make(chan struct{}, openWorkers)
	var wg sync.WaitGroup
	var failed atomic.Bool
	for _, j := range jobs {
		slots <- struct{}{}
		wg.Go(func() {
			defer func() { <-slots }()
			var err error
			if ctx.Err() == nil {
				err = j.do()
			}
			r.end(j.id, err)
			r.stepped()
			if err != nil {
				failed.Store(true)
			}
		})
	}
	wg.Wait()
	return failed.Load()
}

// mine is the replica of a partition that this node shall have; freed says that it
// must not, for it had it before.
func (r *Manager) mine(id peers.PartitionID, a cluster.Assignment) (replica uint64, mine, freed bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, rep := range a.Replicas {
		if rep.Node == r.self && rep.Incarnation == r.incarnation && !r.aside[rep.ID] {
			freed = r.wasFreedLocked(id, rep.ID)
			return rep.ID, !freed, freed
		}
	}
	return 0, false, false
}

func target(a cluster.Assignment) replication.Target {
	return replication.Target{Epoch: a.Epoch, Generation: a.Generation, Replicas: ReplicaIDs(a.Replicas), Former: ReplicaIDs(a.Former)}
}

func ReplicaIDs(rs []cluster.Replica) []uint64 {
	ids := make([]uint64, len(rs))
	for i, r := range rs {
		ids[i] = r.ID
	}
	return ids
}

// Close closes all replicas.
func (r *Manager) Close() error {
	r.mu.Lock()
	all := r.open
	r.open, r.of = make(map[uint64]*Replica), make(map[peers.PartitionID][]*Replica)
	r.list, r.groups, r.shards = nil, nil, nil
	r.mu.Unlock()
	var (
		mu   sync.Mutex
		errs []error
		wg   sync.WaitGroup
	)
	for _, o := range all {
		wg.Go(func() {
			if err := o.machine().Close(); err != nil {
				mu.Lock()
				errs = append(errs, err)
				mu.Unlock()
			}
		})
	}
	wg.Wait()
	return errors.Join(errs...)
}

// Options configure a Manager. The callbacks must not block.
type Options struct {
	FS          vfs.FS
	Dir         string // that has a directory for each replica
	Self        int32
	Incarnation string
	Static      map[string]string // broker configurations that flags have set
	MaxBatch    int32             // the largest that the node's log holds
	MaxReplicas int
	Upkeep      time.Duration // between rounds of retention; 0: the default
	Logger      *slog.Logger
	Now         func() time.Time

	View func() *cluster.View
	// Met returns the last registration of each node, also of those that are down.
	Met func() []cluster.Node
	// OnStatus is called when a replica's leadership has changed, OnOpened when replicas were
	// opened, and OnStep for each replica that Reconcile works on.
	OnStatus         func(id peers.PartitionID, replica uint64, s replication.Status)
	OnOpened, OnStep func()
	// Rescan asks for another Reconcile.
	Rescan func()
	// Locate is told where replicas are that the view does not name.
	Locate func([]cluster.Replica)
}

// NewManager reads which replicas are on the disk, and opens none.
func NewManager(o Options) (*Manager, error) {
	r := &Manager{
		Fs: o.FS, dir: o.Dir, self: o.Self, incarnation: o.Incarnation, static: o.Static, maxBatch: o.MaxBatch, maxReplicas: o.MaxReplicas,
		maintenance: o.Upkeep, log: o.Logger, now: o.Now, view: o.View, level: func() int { return o.View().Level.Level }, met: o.Met,
		onStatus: o.OnStatus, found: o.OnOpened, stepped: o.OnStep, rescan: o.Rescan, locate: o.Locate,
		open: make(map[uint64]*Replica), of: make(map[peers.PartitionID][]*Replica), busy: make(map[peers.PartitionID]bool), opens: make(map[peers.PartitionID]bool),
		fail: make(map[peers.PartitionID]time.Time), onDisk: make(map[uint64]replicaFile), placeholders: make(map[string]int64),
		aside: make(map[uint64]bool), freed: make(map[peers.PartitionID]map[uint64]bool), retired: make(map[uint64]uint64),
	}
	return r, r.scan()
}

// Services are what open replicas need. The host opens the write-ahead log, and the others need
// the Manager, so they come after it.
type Services struct {
	Host     *replication.Host
	Segments seglog.Options
	Metrics  *partition.Metrics
	// Corrupt is told of a corrupt segment, and says whether that is news.
	Corrupt func(id peers.PartitionID, replica uint64, segment int64, err *seglog.DamageError, closed *partition.CorruptError) bool
	// Compact is told that a replica has a compaction to carry out.
	Compact func(id peers.PartitionID, replica uint64)
	// Compacted asks a replica on any node how far it has compacted.
	Compacted func(ctx context.Context, id peers.PartitionID, replica uint64) (int64, error)
}

// Attach is called once, before the first Reconcile.
func (r *Manager) Attach(s Services) {
	r.host, r.segments, r.metrics = s.Host, s.Segments, s.Metrics
	r.corrupt, r.compact, r.askCompacted = s.Corrupt, s.Compact, s.Compacted
}
