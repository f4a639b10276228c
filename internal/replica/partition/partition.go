package partition

import (
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/raftsman/raftsman/internal/model/share"
	"github.com/raftsman/raftsman/internal/replica/partition/producers"
	"github.com/raftsman/raftsman/internal/replica/partition/remote"
	"github.com/raftsman/raftsman/internal/replica/partition/txnstate"
	"github.com/raftsman/raftsman/internal/storage/seglog"
	"github.com/raftsman/raftsman/internal/storage/vfs"
	"github.com/raftsman/raftsman/pkg/replication"
)

// Offsets are the bounds of a partition's readable records, with its leader epoch.
type Offsets struct {
	Start         int64 // first readable offset
	HighWatermark int64 // one after the last committed record
	LastStable    int64 // no transaction is open below this offset
	Epoch         int32 // leader epoch: the leader's raft term
	// Downloads changes when a Fetch that was pending should be repeated.
	Downloads uint32
}

// A Partition is one node's copy of a partition. Its Machine applies committed commands to it,
// and it serves reads of the result. Its exported methods are safe for concurrent use.
type Partition struct {
	cfg   ownConfig
	topic *topicCounters // may be nil
	group *group

	// A Shard maintains the fields below. A Solo uses only sealedFor.
	slot      uint32
	touched   bool // the running ApplyBatch holds applyMu
	heat      heat
	removed   atomic.Bool  // the partition was deleted or released, and the shard skips its commands
	sealedFor atomic.Int32 // the shard that a split moves the partition to, or 0

	appender    appender
	compactor   Compactor
	abortReader abortReader

	// applyMu is held while commands are applied, and guards what they change.
	applyMu sync.Mutex
	state   state
	next    int64         // offset of the next record
	broken  error         // the failure after which no command is applied, or nil
	corrupt *CorruptError // why the segments cannot be opened
	// lastIndex is that of the last entry with a command for the partition.
	lastIndex uint64
	// producersRestored is set from the loading of a snapshot until its producers are counted.
	producersRestored bool

	// tierScheduled says that a pending upload may be this replica's own.
	tierScheduled atomic.Bool
	// futureSegments and futureUploads are replaced by each round of maintenance. They may be nil.
	futureSegments, futureUploads atomic.Pointer[futureSegments]
	steady                        steadyTime

	// dueEviction is the decision of the last round of maintenance, or nil.
	dueEviction atomic.Pointer[dueEviction]
	tierWriter  atomic.Uint32 // see Tier.Writer
	writeTimes  writeTimes
	activeSince atomic.Int64 // state.active.since, as Forecast has last seen it

	// mu guards what readers see. publish copies it from the state.
	mu          sync.Mutex
	log         *seglog.Log // written under applyMu and mu
	offsets     Offsets
	end         logEnd
	tiers       remote.State
	shares      share.State
	firstStored int64 // the start of log, which a full disk can raise above tiers.Local
	reached     [2]int64
	history     epochs
	openNow     map[int64]OpenTransaction // open transactions by producer id
	aborted     txnstate.AbortIndex
	restoring   bool
	leading     bool // raft leads here, and the epoch start of its term is applied
	status      replication.Status
	watchers    map[Watcher]struct{}
	settings    atomic.Pointer[SharedSettings] // not guarded
	mirror      atomic.Pointer[MirrorState]    // written under mu
	life        atomic.Int64                   // of the log that offsets describes; written under mu
	closed      bool
	// producersSize is what the partition has added to Config.Producers.
	producersSize int64
}

// newPartition takes Settings and the fields of ownConfig from cfg, and all others from shared.
func newPartition(cfg Config, shared *Config) *Partition {
	p := &Partition{
		cfg: ownConfig{
			Config: shared, Topic: cfg.Topic, TopicID: cfg.TopicID, Index: cfg.Index, Dir: cfg.Dir, Placeholder: cfg.Placeholder,
			OnCorruptSegment: cfg.OnCorruptSegment, OnCompaction: cfg.OnCompaction, AskCompacted: cfg.AskCompacted, OnStatus: cfg.OnStatus,
		},
		offsets: Offsets{Epoch: -1},
		state:   state{producers: producers.New(), segmentBytes: cfg.Settings.SegmentBytes, epoch: -1},
	}
	p.SetSettings(cfg.Settings)
	p.appender.p, p.compactor.p = p, p
	if cfg.Metrics != nil {
		p.topic = cfg.Metrics.topics.of(cfg.Topic)
	}
	return p
}

// logger makes a new one for each call, because a node has many partitions and few of them ever log.
func (p *Partition) logger() *slog.Logger {
	return p.cfg.Logger.With("topic", p.cfg.Topic, "partition", p.cfg.Index, "replica", p.cfg.Replica)
}

func logDir(dir string) string    { return vfs.Join(dir, "log") }
func stagedDir(dir string) string { return vfs.Join(dir, "staged") }

// Identity returns the partition's names. The slot is 0 in a Solo.
func (p *Partition) Identity() Identity {
	return Identity{Slot: p.slot, TopicID: p.cfg.TopicID, Topic: p.cfg.Topic, Index: p.cfg.Index}
}

// Topic returns the name of the partition's topic.
func (p *Partition) Topic() string { return p.cfg.Topic }

// Dir returns the partition's directory.
func (p *Partition) Dir() string { return p.cfg.Dir }

// Group returns the raft group that holds the partition.
func (p *Partition) Group() *replication.Group { return p.group.opened() }

// Machine returns the replica that holds the partition.
func (p *Partition) Machine() Machine { return p.group.machine }

// Compactor returns the partition's compactor.
func (p *Partition) Compactor() *Compactor { return &p.compactor }

// Storage returns the means to verify and repair the partition's segments.
func (p *Partition) Storage() Storage { return Storage{p} }

// Restorer returns the means to fill the partition from a backup.
func (p *Partition) Restorer() Restorer { return Restorer{p} }

// MaxBatch returns the topic's current max.message.bytes.
func (p *Partition) MaxBatch() int { return int(p.currentSettings().MaxMessageBytes) }

// setStatus records who leads the raft group.
func (p *Partition) setStatus(s replication.Status) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.status = s
	p.leadingLocked()
}

// publish makes the applied state visible to readers. The caller holds applyMu.
func (p *Partition) publish() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.log == nil {
		return
	}
	p.reached, p.restoring = p.state.reached, p.state.refill != 0
	p.history = p.state.epochs
	p.publishLifeLocked()
	thawed := p.mirror.Swap(p.state.mirror).frozen() && !p.state.mirror.frozen()
	p.countProducersLocked()
	redriven := p.shares.Redrives() != p.state.shares.Redrives()
	p.publishSharesLocked(p.state.shares)
	t := &p.state.transactions
	p.aborted = t.Aborted()
	if open, changed := t.ChangedOpen(); changed {
		p.openNow = open
	}
	p.tiers, p.firstStored = p.state.tiers, p.log.Start()
	p.end = logEnd{End: p.log.End(), index: p.lastIndex}
	start := p.tiers.Start
	now := Offsets{Start: start, HighWatermark: p.next, LastStable: t.LastStable(start, p.next), Epoch: p.state.epoch, Downloads: p.offsets.Downloads}
	wake := now != p.offsets || thawed || redriven
	p.offsets = now
	p.leadingLocked()
	if wake {
		p.wakeLocked()
	}
}

// leadingLocked derives whether this replica may serve.
func (p *Partition) leadingLocked() {
	inOwnTerm := p.status.Leading && uint64(p.offsets.Epoch) == p.status.Term
	leading := inOwnTerm && p.readableLocked()
	if leading != p.leading {
		p.leading = leading
		p.wakeLocked()
	}
}

// readableLocked reports whether the replica's state may be shown to clients, by a leader or a follower.
func (p *Partition) readableLocked() bool {
	return !p.closed && p.log != nil && !p.Sealed() && !p.group.failed.Load()
}

// Size returns how many bytes the segments hold.
func (p *Partition) Size() int64 {
	p.mu.Lock()
	log := p.log
	p.mu.Unlock()
	if log == nil {
		return 0
	}
	return log.Size()
}

func (p *Partition) command(k kind, arg ...int64) []byte {
	return commandAt(p.cfg.Now(), k, arg...)
}

func commandAt(at time.Time, k kind, arg ...int64) []byte {
	c := command{kind: k, time: at.UnixMilli()}
	copy(c.arg[:], arg)
	return c.encode()
}

// interrupt ends an apply that is waiting for the disk.
func (p *Partition) interrupt() {
	p.mu.Lock()
	log := p.log
	p.mu.Unlock()
	if log != nil {
		log.Interrupt()
	}
}

// stopServing marks the partition as closed and wakes its readers. It returns false if it was closed
// already.
func (p *Partition) stopServing() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	open := !p.closed
	p.closed = true
	p.cfg.Producers.Add(-p.producersSize)
	p.producersSize = 0
	p.publishSharesLocked(share.State{})
	p.leadingLocked()
	p.wakeLocked()
	return open
}

// ensureLog opens the segments empty, when raft had no manifest to restore.
func (p *Partition) ensureLog() error {
	if p.log != nil {
		return nil
	}
	return p.openLog(seglog.State{})
}

func (p *Partition) openLog(st seglog.State) error {
	opts := p.cfg.Segments
	opts.Dir = logDir(p.cfg.Dir)
	opts.Late = p.slot != 0 // adding partitions must not hold up a shard with directory syncs
	opts.SegmentBytes, opts.OnDamage, opts.StandIn = p.state.segmentBytes, p.cfg.OnCorruptSegment, p.cfg.Placeholder
	log, err := seglog.Open(opts, st)
	if err != nil {
		p.corrupt = corruptSegment(err, p.cfg.Dir, st)
		return err
	}
	p.appender.proposedSize.Store(p.state.segmentBytes)
	p.cfg.Placeholder = nil // a later manifest comes with a leader's segments
	p.mu.Lock()
	p.log, p.next = log, st.Next
	p.mu.Unlock()
	return nil
}

// stored returns the log, on a leader or a follower, unless the partition is broken or closed.
func (p *Partition) stored() (*seglog.Log, error) {
	p.applyMu.Lock()
	defer p.applyMu.Unlock()
	return p.storedLocked()
}

func (p *Partition) storedLocked() (*seglog.Log, error) {
	if p.broken != nil {
		return nil, p.broken
	}
	if p.log == nil || p.removed.Load() {
		return nil, ErrClosed
	}
	return p.log, nil
}

// closeLog closes the segments. Call it after the last command was applied.
func (p *Partition) closeLog() error {
	p.applyMu.Lock()
	defer p.applyMu.Unlock()
	if p.broken == nil {
		p.broken = ErrClosed
	}
	if p.log == nil {
		return nil
	}
	return p.log.Close()
}
