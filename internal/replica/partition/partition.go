package partition

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/raftsman/raftsman/internal/record"
	"github.com/raftsman/raftsman/internal/replica/partition/producers"
	"github.com/raftsman/raftsman/internal/replica/partition/txnstate"
	"github.com/raftsman/raftsman/internal/storage/seglog"
	"github.com/raftsman/raftsman/internal/storage/vfs"
	"github.com/raftsman/raftsman/pkg/replication"
)

// Config of one replica of a partition.
type Config struct {
	Topic   string
	TopicID string
	Index   int32
	// Replica is this replica's id, Initial those of the partition's first
	// assignment.
	Replica uint64
	Initial []uint64
	// Term is below all terms of a partition that begins with Initial.
	Term uint64
	// Dir belongs to this replica alone.
	Dir  string
	Host *replication.Host
	// Segments are the options of the segments but for Dir and SegmentBytes.
	Segments seglog.Options
	// StandIn is the newest segment's base offset if partition.StandIn has made it.
	Placeholder *int64
	// Settings are the topic's, as far as the replica needs them.
	Settings Settings
	// OnDamage is told of a segment that can't be read while the replica is open.
	// It must not block.
	OnCorruptSegment func(segment int64, err *seglog.DamageError)
	// OnCompaction is told that there is something for Compact to do. It must not
	// block; nil if nobody compacts.
	OnCompaction func()
	// AskCompacted returns Partition.Compacted of another replica. Nil: nobody is asked.
	AskCompacted func(ctx context.Context, replica uint64) (int64, error)
	// OnStatus is told each change of leadership. It must not block.
	OnStatus func(replication.Status)
	// OnHalt is replication.GroupConfig.OnHalt.
	OnHalt func()
	// Metrics of the node; may be nil.
	Metrics *Metrics
	Logger  *slog.Logger
	// Now is the wall clock, for append times and retention.
	Now func() time.Time
	// Level is the cluster's: entries of a later level are not proposed. Nil is 0.
	Level func() int
	// MaintenanceInterval is how often the leader looks whether something is due:
	// retention, a compaction, a new segment. Default 5 s.
	MaintenanceInterval time.Duration
}

// Settings are a topic's configuration. They may change at any time and matter
// on the leader only, which puts what must be the same on all replicas into
// entries.
type Settings struct {
	SegmentBytes    int64         // segment.bytes
	SegmentTime     time.Duration // segment.ms: the active segment's age at which a new one begins; 0 is none
	RetentionTime   time.Duration // retention.ms; < 0 is for ever
	RetentionBytes  int64         // retention.bytes; < 0 is no limit
	MaxMessageBytes int32         // max.message.bytes
	MaxRecordBytes  int32         // max.decompressed.message.bytes; 0 is no limit
	MinInSync       int           // min.insync.replicas

	Compression record.Compression // compression.type

	// CleanupDelete and CleanupCompact are cleanup.policy. With neither nothing is
	// removed.
	CleanupDelete, CleanupCompact bool
	MinCompactionLag              time.Duration // min.compaction.lag.ms: younger records are not compacted
	MaxCompactionLag              time.Duration // max.compaction.lag.ms: older ones are, however few; 0 is no limit
	DeleteRetention               time.Duration // delete.retention.ms: how long tombstones stay after compaction has met them
	MinCleanableRatio             float64       // min.cleanable.dirty.ratio, 0 to 1

	// LogAppendTime is message.timestamp.type=LogAppendTime: the leader's clock is
	// the time of every record, and the bounds below don't apply.
	LogAppendTime bool
	// TimestampBeforeMax and TimestampAfterMax bound how far a record's CreateTime
	// may be behind and ahead of the leader's clock
	// (message.timestamp.before.max.ms and .after.max.ms); 0 is no limit.
	TimestampBeforeMax, TimestampAfterMax time.Duration
}

// Offsets of a partition.
type Offsets struct {
	Start         int64 // first readable offset
	HighWatermark int64 // one after the last committed record
	LastStable    int64 // below it no transaction is open
	Epoch         int32 // leader epoch: the leader's raft term
}

// Partition is one replica of one partition.
type Partition struct {
	cfg    Config
	topic  *topicCounters // may be nil
	logger *slog.Logger
	group  *group
	slot   uint32 // in its shard; 0 if the group is its own
	// touched belongs to its shard's ApplyBatch.
	touched bool
	heat    heat
	// removed is set when it has left its shard, which goes on.
	removed atomic.Bool
	// sealedFor is the new shard that it has left for, or 0.
	sealedFor atomic.Int32

	// applyMu is held by raft's apply goroutine and by what must not run beside it.
	applyMu sync.Mutex
	state   state
	next    int64
	broken  error
	damaged *CorruptError // why the segments can't be opened

	abortReader abortReader
	compactor   Compactor

	proposedSize atomic.Int64 // of new segments, by the last entry that says so

	// mu guards what readers see.
	mu        sync.Mutex
	log       *seglog.Log // written under applyMu and mu
	offsets   Offsets
	reached   [2]int64
	history   epochs
	openNow   map[int64]OpenTransaction // by producer
	aborted   txnstate.AbortIndex
	leading   bool // may serve: leads, and the epoch start of the term was applied
	status    replication.Status
	watchers  map[Watcher]struct{}
	settings  Settings
	closed    bool
	restoring bool

	// group.queueMu guards these.
	queue   []pending
	queued  int // bytes
	refused producers.Refused
}

func newPartition(cfg Config) *Partition {
	p := &Partition{
		cfg: cfg, settings: cfg.Settings, offsets: Offsets{Epoch: -1},
		logger: cfg.Logger.With("topic", cfg.Topic, "partition", cfg.Index, "replica", cfg.Replica),
		state:  state{producers: producers.New(), segmentBytes: cfg.Settings.SegmentBytes, epoch: -1},
	}
	p.compactor.p = p
	if cfg.Metrics != nil {
		p.topic = cfg.Metrics.topics.of(cfg.Topic)
	}
	return p
}

func logDir(dir string) string    { return vfs.Join(dir, "log") }
func stagedDir(dir string) string { return vfs.Join(dir, "staged") }

// Topic is the partition's topic, by name.
func (p *Partition) Topic() string { return p.cfg.Topic }

// Dir is the replica's directory.
func (p *Partition) Dir() string { return p.cfg.Dir }

// Group is the replica's raft group, which may be its shard's.
func (p *Partition) Group() *replication.Group { return p.group.opened() }

// Machine returns the replica that holds the partition.
func (p *Partition) Machine() Machine { return p.group.machine }

// Compactor returns the partition's compactor.
func (p *Partition) Compactor() *Compactor { return &p.compactor }

// Storage returns the means to verify and repair the partition's segments.
func (p *Partition) Storage() Storage { return Storage{p} }

// Restorer returns the means to fill the partition from a backup.
func (p *Partition) Restorer() Restorer { return Restorer{p} }

// SetSettings changes the topic's configuration.
func (p *Partition) SetSettings(s Settings) {
	p.mu.Lock()
	p.settings = s
	p.mu.Unlock()
}

// MaxBatch is the size of the largest batch that is taken for now.
func (p *Partition) MaxBatch() int { return int(p.currentSettings().MaxMessageBytes) }

func (p *Partition) currentSettings() Settings {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.settings
}

// setStatus takes in who leads the group.
func (p *Partition) setStatus(s replication.Status) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.status = s
	p.leadingLocked()
}

// publish shows readers what was applied. applyMu is held.
func (p *Partition) publish() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.log == nil {
		return
	}
	p.reached, p.restoring = p.state.reached, p.state.refill != 0
	p.history = p.state.epochs
	t := &p.state.transactions
	p.aborted = t.Aborted()
	if open, changed := t.ChangedOpen(); changed {
		p.openNow = open
	}
	start := p.log.Start()
	now := Offsets{Start: start, HighWatermark: p.next, LastStable: t.LastStable(start, p.next), Epoch: p.state.epoch}
	wake := now != p.offsets
	p.offsets = now
	p.leadingLocked()
	if wake {
		p.wakeLocked()
	}
}

// leadingLocked derives whether this replica may serve.
func (p *Partition) leadingLocked() {
	leading := !p.closed && p.status.Leading && uint64(p.offsets.Epoch) == p.status.Term && p.log != nil && !p.Sealed()
	if leading != p.leading {
		p.leading = leading
		p.wakeLocked()
	}
}

func (p *Partition) wakeLocked() {
	for w := range p.watchers {
		w.Ring()
	}
	clear(p.watchers)
}

// Size is how many bytes the segments hold.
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
	c := command{kind: k, time: p.cfg.Now().UnixMilli()}
	copy(c.arg[:], arg)
	return c.encode()
}

func (p *Partition) interrupt() {
	p.mu.Lock()
	log := p.log
	p.mu.Unlock()
	if log != nil {
		log.Interrupt()
	}
}

// stopServing tells readers that the partition is being closed, and reports whether that is news.
func (p *Partition) stopServing() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	open := !p.closed
	p.closed = true
	p.leadingLocked()
	p.wakeLocked()
	return open
}

// closeLog closes the segments, when nothing is applied any more.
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
