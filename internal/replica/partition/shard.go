package partition

import (
	"cmp"
	"errors"
	"fmt"
	"iter"
	"log/slog"
	"maps"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"

	"github.com/hashicorp/raft"

	"github.com/raftsman/raftsman/internal/storage/vfs"
	"github.com/raftsman/raftsman/pkg/replication"
)

// ShardConfig describes one replica of a shard. Its functions must not block.
type ShardConfig struct {
	// Config configures the raft group, and is the template for its partitions. Index is the shard's number.
	Config
	// Configure sets Placeholder, AskCompacted and the On functions of a partition that is being opened. That
	// has no Settings until ShareSettings, and so loses nothing to retention.
	Configure func(Identity, *Config)
	// Deleted reports whether a topic has a tombstone.
	Deleted func(topicID string) bool
	// Released reports whether a partition is in a later shard that does not need this replica's records.
	Released func(Identity) bool
	// Earlier returns this node's Copy of a partition, if it has one.
	Earlier func(Identity) (Copy, bool)
	// OnCorrupt is called for each partition that keeps the shard from being opened.
	OnCorrupt func(Identity, *CorruptError)
}

// A Shard is one replica of a raft group that partitions share.
type Shard struct {
	cfg        ShardConfig
	logger     *slog.Logger
	group      *group
	partitions atomic.Pointer[partitionSet] // replaced under mu

	// stageMu allows one snapshot transfer, Restore or removal of partitions at a time. It is taken first.
	stageMu     sync.Mutex
	stager      stager
	stagedIndex uint64      // ShardManifest.Applied of the manifest that is ready to be installed, or 0
	restores    uint64      // calls of Restore; changed under applyMu too
	toErase     []uint32    // slots whose removal has failed
	eraseFailed atomic.Bool // toErase is not empty

	// applyMu is held by raft's apply goroutine. It is taken before those of the partitions.
	applyMu    sync.Mutex
	epoch      int32
	broken     error
	touched    []*Partition  // partitions whose applyMu the running ApplyBatch holds
	items      []decodedItem // decoding buffer, reused between entries
	applied    atomic.Uint64 // index of the last applied entry
	reannounce bool          // this ApplyBatch may have changed which partitions are served

	durable       atomic.Uint64 // ShardManifest.Applied of the newest durable manifest
	manifestBytes atomic.Int64  // size of that manifest

	// statusMu orders the changes of leadership that the partitions see.
	statusMu   sync.Mutex
	status     replication.Status
	sealsKnown bool // this leader's log had no unapplied seal when it was elected

	logAfter func(index uint64) iter.Seq[*raft.Log] // replication.Group.LogAfter
	only     func(Identity) bool                    // if set, other partitions are not opened
	dropped  atomic.Pointer[[]Identity]             // see Dropped
	heat     heat                                   // of all partitions together
	load     load

	mu      sync.Mutex
	used    slots
	reached [2]int64
	wanted  []Addition
	splits  []Split // the splits that WantSealed has requested
	seals   []Seal
	deleted map[uint32]bool // slots with a deletion marker; see shard_delete.go
	closed  bool
}

// partitionSet is an immutable set of a shard's partitions.
type partitionSet struct {
	bySlot map[uint32]*Partition
	list   []*Partition // ordered by slot
}

// SlotDir returns a partition's directory, given its shard's directory.
func SlotDir(shard string, slot uint32) string {
	return vfs.Join(shard, strconv.FormatUint(uint64(slot), 10))
}

func newShard(cfg ShardConfig) (*Shard, error) {
	s := &Shard{cfg: cfg, logger: cfg.Logger.With("shard", cfg.Index, "replica", cfg.Replica), epoch: -1}
	s.partitions.Store(new(partitionSet))
	s.group = newGroup(s, maxEntryBytes/itemOverhead, &s.cfg.Config, s.logger)
	s.stager = stager{cfg: &s.cfg.Config, logger: s.logger, arriving: s.group.arriving}
	s.logAfter = func(index uint64) iter.Seq[*raft.Log] {
		if g := s.Group(); g != nil {
			return g.LogAfter(index)
		}
		return func(func(*raft.Log) bool) {}
	}
	if err := cfg.Segments.FS.MkdirAll(cfg.Dir); err != nil {
		return nil, err
	}
	return s, s.readMarkers()
}

// OpenShard opens a replica of a shard and joins its raft group.
func OpenShard(cfg ShardConfig) (*Shard, error) {
	s, err := newShard(cfg)
	if err != nil {
		return nil, fmt.Errorf("open shard: %w", err)
	}
	err = s.group.open(replication.GroupConfig{Name: fmt.Sprint("shard ", cfg.Index), OnStatus: s.onStatus, Weight: func() int { return len(s.Partitions()) }})
	if err != nil {
		return nil, errors.Join(err, s.broken, s.group.closeLogs()) // raft drops the error of Restore
	}
	s.applyMu.Lock()
	if s.broken != nil {
		s.Group().Stop(s.broken)
	}
	s.applyMu.Unlock()
	s.sweep()
	if s.hasMarkers() {
		s.Group().WantSnapshot() // the manifest may name removed files, which followers cannot fetch
	}
	return s, nil
}

// SettleShard is SettleSolo for a shard.
func SettleShard(cfg ShardConfig, into uint64) error {
	s, err := newShard(cfg)
	if err != nil {
		return fmt.Errorf("settle shard: %w", err)
	}
	return errors.Join(cfg.Host.Settle(cfg.Replica, into, adopting{s, &cfg.Config}), s.group.closeLogs())
}

// Close implements Machine.
func (s *Shard) Close() error {
	s.mu.Lock()
	was := s.closed
	s.closed = true
	s.mu.Unlock()
	if was {
		return nil
	}
	for _, p := range s.Partitions() {
		p.stopServing()
	}
	return s.group.close()
}

// Group implements Machine.
func (s *Shard) Group() *replication.Group { return s.group.opened() }

// Partitions implements Machine.
func (s *Shard) Partitions() []*Partition { return s.partitions.Load().list }

// Size implements Machine.
func (s *Shard) Size() (bytes int64) {
	for _, p := range s.Partitions() {
		bytes += p.Size()
	}
	return bytes
}

// NextSlot returns a slot above all that the shard has ever used.
func (s *Shard) NextSlot() uint32 {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.used) == 0 {
		return 1
	}
	return s.used[len(s.used)-1][1] + 1
}

// ManifestBytes returns the size of the newest manifest.
func (s *Shard) ManifestBytes() int64 { return s.manifestBytes.Load() }

// Want sets the additions for the leader to propose. Additions to used slots are ignored.
func (s *Shard) Want(all []Addition) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.wanted = slices.DeleteFunc(slices.Clone(all), func(a Addition) bool { return s.used.has(a.Slot) })
	slices.SortFunc(s.wanted, func(a, b Addition) int { return cmp.Compare(a.Slot, b.Slot) })
	if len(s.wanted) > 0 {
		signal(s.group.maintainer.changed)
	}
}

// additionsPerEntry bounds an entry's additions, so that they delay other partitions only briefly.
const additionsPerEntry = 64

func (s *Shard) changes() (entries [][]byte) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.wanted = slices.DeleteFunc(s.wanted, func(a Addition) bool { return s.used.has(a.Slot) })
	for some := range slices.Chunk(s.wanted, additionsPerEntry) {
		entries = append(entries, encodeAdditions(s.now(), some))
	}
	for _, split := range s.splits {
		if s.unsealedLocked(split) {
			// The empty entry tells the followers at once that the seal is committed.
			entries = append(entries, encodeSeal(s.now(), split), s.encode(nil))
		}
	}
	return entries
}

// newPartition returns a partition whose log is not open yet.
func (s *Shard) newPartition(m Identity, segmentBytes int64) *Partition {
	cfg := s.cfg.Config
	cfg.Topic, cfg.TopicID, cfg.Index, cfg.Dir = m.Topic, m.TopicID, m.Index, SlotDir(s.cfg.Dir, m.Slot)
	cfg.Settings, cfg.OnStatus = Settings{}, nil
	s.cfg.Configure(m, &cfg)
	p := newPartition(cfg, &s.cfg.Config)
	p.group, p.slot, p.state.segmentBytes = s.group, m.Slot, segmentBytes
	return p
}

// change adds and removes partitions, and updates their leadership status.
func (s *Shard) change(add, remove []*Partition) {
	if len(add)+len(remove) == 0 {
		return
	}
	s.statusMu.Lock()
	defer s.statusMu.Unlock()
	s.mu.Lock()
	next := make(map[uint32]*Partition, len(s.Partitions())+len(add))
	maps.Copy(next, s.partitions.Load().bySlot)
	for _, p := range add {
		next[p.slot] = p
		if s.closed {
			p.stopServing()
		}
	}
	for _, p := range remove {
		delete(next, p.slot)
	}
	s.partitions.Store(&partitionSet{next, slices.SortedFunc(maps.Values(next), compareSlots)})
	s.mu.Unlock()
	for _, p := range add {
		p.setStatus(s.status)
		s.announce(p)
	}
	for _, p := range remove {
		s.announce(p)
	}
	s.cfg.OnChange()
}

func compareSlots(a, b *Partition) int { return cmp.Compare(a.slot, b.slot) }

// announce passes the leadership to a partition's OnStatus. It claims to lead only if no unapplied
// seal can have moved the partition: otherwise it would announce a term above the new shard's, and
// clients would ignore that shard's leader. statusMu is held.
func (s *Shard) announce(p *Partition) {
	if status := s.status; p.cfg.OnStatus != nil {
		_, serves := p.Offsets()
		status.Leading = status.Leading && !p.left() && (serves || s.sealsKnown)
		p.cfg.OnStatus(status)
	}
}

func (s *Shard) announceAll() {
	s.statusMu.Lock()
	defer s.statusMu.Unlock()
	for _, p := range s.Partitions() {
		s.announce(p)
	}
}

// onStatus handles a change of leadership, on the raft group's goroutine.
func (s *Shard) onStatus(status replication.Status) {
	s.statusMu.Lock()
	defer s.statusMu.Unlock()
	s.status, s.sealsKnown = status, status.Leading && s.group.knowsSeals(s.applied.Load())
	for _, p := range s.Partitions() {
		p.setStatus(status)
	}
	s.mu.Lock()
	closed := s.closed
	s.mu.Unlock()
	s.group.follow(status, closed)
	if s.cfg.OnStatus != nil {
		s.cfg.OnStatus(status)
	}
	for _, p := range s.Partitions() {
		s.announce(p)
	}
}

// Reached implements replication.Membership.
func (s *Shard) Reached() (epoch, generation int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.reached[0], s.reached[1]
}

// EncodeReached implements replication.Membership.
func (s *Shard) EncodeReached(epoch, generation int64) (data, ext []byte) {
	return nil, encodeReached(s.now(), epoch, generation)
}

func (s *Shard) now() int64                 { return s.cfg.Now().UnixMilli() }
func (s *Shard) epochStart() []byte         { return shardHead(shardEpochStart, s.now(), 0) }
func (s *Shard) encode(items []item) []byte { return encodeItems(entryTime(s.now(), items), items) }

func (s *Shard) began() {
	s.logger.Info("leading the shard", "term", s.Group().Status().Term, "partitions", len(s.Partitions()))
}
