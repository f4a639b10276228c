package partition

import (
	"context"
	"log/slog"
	"time"

	"github.com/raftsman/raftsman/internal/base/jobs"
	"github.com/raftsman/raftsman/internal/limits/budget"
	"github.com/raftsman/raftsman/internal/model/record"
	"github.com/raftsman/raftsman/internal/storage/seglog"
	"github.com/raftsman/raftsman/pkg/replication"
)

// Config describes one node's copy of a partition. Its On functions must not block.
type Config struct {
	Topic   string
	TopicID string
	Index   int32
	// Replica is this replica's id. Initial lists the replicas of the raft group's first assignment.
	Replica uint64
	Initial []uint64
	// Term is below all terms of a raft group that begins with Initial.
	Term uint64
	// Dir belongs to this replica alone.
	Dir  string
	Host *replication.Host
	// Segments are the log's options. The partition sets Dir and SegmentBytes.
	Segments seglog.Options
	// Placeholder is the newest segment's base offset if MakePlaceholder has made it.
	Placeholder *int64
	Settings    Settings
	// OnCorruptSegment is called when a segment of the open partition cannot be read.
	OnCorruptSegment func(segment int64, err *seglog.DamageError)
	// OnCompaction, if not nil, is called when Compactor.Compact has work.
	OnCompaction func()
	// AskCompacted, if not nil, returns Compactor.Compacted of another replica.
	AskCompacted func(ctx context.Context, replica uint64) (int64, error)
	// OnStatus, if not nil, is called at each change of leadership.
	OnStatus func(replication.Status)
	// OnHalt is replication.GroupConfig.OnHalt.
	OnHalt func()
	// OnChange is called when the partitions or seals have changed. It must not block.
	OnChange func()
	Metrics  *Metrics // may be nil
	Logger   *slog.Logger
	Board    *jobs.Board
	// Producers bounds the idempotent producers of all partitions on the node. Nil: no limit.
	Producers *budget.Budget
	// Shares does the same for the state of share groups.
	Shares *budget.Budget
	// Now gives append times and the times of entries.
	Now func() time.Time
	// Time decides what has expired. If it is nil, Now does.
	Time ClusterTime
	// Stalled, if not nil, reports that the process was just paused, so its settings may be outdated.
	Stalled func() bool
	// Level returns the cluster's feature level. Nil stands for 0.
	Level func() int
	// Space, if not nil, describes the disks of a partition's replicas. It must not block. g may be nil.
	Space func(g *replication.Group) Space
	// Remote may be nil if the partition is never tiered.
	Remote RemoteStorage
	// Adoptions, if not nil, are carried out by SettleSolo and SettleShard.
	Adoptions *Adoptions
	// MaintenanceInterval is how often the leader checks for due maintenance. The default is 5 s.
	MaintenanceInterval time.Duration
}

// ownConfig has the fields of Config in which the partitions of a shard differ. They share the others.
type ownConfig struct {
	*Config
	Topic, TopicID, Dir string
	Index               int32
	Placeholder         *int64
	OnCorruptSegment    func(segment int64, err *seglog.DamageError)
	OnCompaction        func()
	AskCompacted        func(ctx context.Context, replica uint64) (int64, error)
	OnStatus            func(replication.Status)
}

// Settings are a topic's configuration. They may change at any time and matter
// on the leader only, which puts what must be the same on all replicas into
// entries.
type Settings struct {
	SegmentBytes    int64         // segment.bytes
	SegmentTime     time.Duration // segment.ms: the age at which the active segment is sealed; 0 is no limit
	RetentionTime   time.Duration // retention.ms; < 0 is no limit
	RetentionBytes  int64         // retention.bytes; < 0 is no limit
	MaxMessageBytes int32         // max.message.bytes
	MaxRecordBytes  int32         // max.decompressed.message.bytes; 0 is no limit
	MinInSync       int           // min.insync.replicas
	ProducerExpiry  time.Duration // producer.id.expiration.ms; 0 is unknown

	Compression record.Compression // compression.type
	Remote      RemoteSettings
	Mirror      MirrorSettings

	// Internal marks a coordinator's topic, which is compacted as soon as possible while space is low.
	Internal bool

	// CleanupDelete and CleanupCompact are cleanup.policy. With neither nothing is
	// removed.
	CleanupDelete, CleanupCompact bool
	MinCompactionLag              time.Duration // min.compaction.lag.ms: younger records are not compacted
	MaxCompactionLag              time.Duration // max.compaction.lag.ms: an older record forces a compaction; 0 is no limit
	DeleteRetention               time.Duration // delete.retention.ms: how long tombstones stay after their first compaction
	MinCleanableRatio             float64       // min.cleanable.dirty.ratio, 0 to 1

	// LogAppendTime is message.timestamp.type=LogAppendTime: the leader's clock is
	// the time of every record, and the bounds below don't apply.
	LogAppendTime bool
	// TimestampBeforeMax and TimestampAfterMax bound how far a record's CreateTime
	// may be behind and ahead of the leader's clock
	// (message.timestamp.before.max.ms and .after.max.ms); 0 is no limit.
	TimestampBeforeMax, TimestampAfterMax time.Duration
}
