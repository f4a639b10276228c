package partition

import (
	"context"
	"log/slog"
	"time"

	"github.com/raftsman/raftsman/internal/record"
	"github.com/raftsman/raftsman/internal/storage/seglog"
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
