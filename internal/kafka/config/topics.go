package config

import "github.com/raftsman/raftsman/internal/featurelevel"

// Reasons why a configuration has no effect.
const (
	inertFlush  = "every record is fsynced on a majority before it is acknowledged"
	inertIndex  = "indexes are sized by the server"
	inertLevel  = "the server compresses at each codec's default level"
	inertFormat = "all batches have the format of Kafka 0.11 and later"
	inertFiles  = "files are removed when a snapshot no longer needs them"
)

// refuseTrue refuses to switch on what does not exist here.
func refuseTrue(why string) func(string) string {
	return func(v string) string {
		if Bool(v) {
			return why
		}
		return ""
	}
}

// topicTable is every topic configuration of Kafka 4, and two of ours.
var topicTable = []Def{
	{Name: "cleanup.policy", Type: List, Default: "delete", valid: listOf("compact", "delete"),
		Doc: "Whether old records are deleted by time and size, compacted to the last record of each key, or both."},
	{Name: "compression.gzip.level", Type: Int, Default: "-1", valid: gzipLevel, Inert: inertLevel,
		Doc: "Level of gzip for compression.type=gzip."},
	{Name: "compression.lz4.level", Type: Int, Default: "9", valid: between(1, 17), Inert: inertLevel,
		Doc: "Level of lz4 for compression.type=lz4."},
	{Name: "compression.type", Type: String, Default: "producer", valid: oneOf("uncompressed", "zstd", "lz4", "snappy", "gzip", "producer"),
		Doc: "The codec in which batches are stored; producer keeps them as they are sent."},
	{Name: "compression.zstd.level", Type: Int, Default: "3", valid: between(-131072, 22), Inert: inertLevel,
		Doc: "Level of zstd for compression.type=zstd."},
	{Name: "delete.retention.ms", Type: Long, Default: "86400000", valid: atLeast(0),
		Doc: "How long a tombstone stays in a compacted topic."},
	{Name: DeletionProtection, Type: Boolean, Default: "false", Hidden: true, Level: featurelevel.Protection,
		Doc: "Whether requests to delete or trim the topic, or to delete its records sooner, are refused; retention and compaction continue."},
	{Name: DeadLetterOptIn, Type: Boolean, Default: "false",
		Doc: "Whether share groups may use the topic as a dead-letter queue."},
	{Name: "file.delete.delay.ms", Type: Long, Default: "60000", valid: atLeast(0), Inert: inertFiles,
		Doc: "How long a file that was deleted stays."},
	{Name: "flush.messages", Type: Long, Default: "9223372036854775807", valid: atLeast(1), Inert: inertFlush,
		Doc: "After how many records the log is fsynced."},
	{Name: "flush.ms", Type: Long, Default: "9223372036854775807", valid: atLeast(0), Inert: inertFlush,
		Doc: "After how long the log is fsynced."},
	{Name: "follower.replication.throttled.replicas", Type: List, valid: throttled,
		Doc: "Replicas whose replication is throttled on the follower."},
	{Name: "index.interval.bytes", Type: Int, Default: "4096", valid: atLeast(0), Inert: inertIndex,
		Doc: "How many bytes of records lie between two entries of the index."},
	{Name: "internal.segment.bytes", Type: Int, Default: "268435456", valid: atLeast(minSegment), Hidden: true,
		Doc: "Overrides segment.bytes."},
	{Name: "leader.replication.throttled.replicas", Type: List, valid: throttled,
		Doc: "Replicas whose replication is throttled on the leader."},
	{Name: "local.retention.bytes", Type: Long, Default: "-2", valid: atLeast(-2),
		Doc: "Bytes of a partition kept locally beside tiered storage; -2 follows retention.bytes."},
	{Name: "local.retention.ms", Type: Long, Default: "-2", valid: atLeast(-2),
		Doc: "How long records are kept locally beside tiered storage; -2 follows retention.ms."},
	{Name: "max.compaction.lag.ms", Type: Long, Default: "9223372036854775807", valid: atLeast(1),
		Doc: "How long a record may stay uncompacted."},
	{Name: "max.decompressed.message.bytes", Type: Int, Default: "2147483639", valid: between(1, 2147483639),
		Doc: "The largest record that a compressed batch may contain."},
	{Name: "max.message.bytes", Type: Int, Default: "1048588", valid: atLeast(0),
		Doc: "The largest record batch that is taken, compressed. Batches above 64 MiB are refused whatever this says."},
	{Name: "message.downconversion.enable", Type: Boolean, Default: "true", Hidden: true, Inert: inertFormat,
		Doc: "Whether batches are converted for consumers older than Kafka 0.11."},
	{Name: "message.format.version", Type: String, Default: "3.0-IV1", Hidden: true, Inert: inertFormat,
		Doc: "The format in which batches are stored."},
	{Name: "message.timestamp.after.max.ms", Type: Long, Default: "3600000", valid: atLeast(0),
		Doc: "How far a record's timestamp may be ahead of the leader's clock."},
	{Name: "message.timestamp.before.max.ms", Type: Long, Default: "9223372036854775807", valid: atLeast(0),
		Doc: "How far a record's timestamp may be behind the leader's clock."},
	{Name: "message.timestamp.difference.max.ms", Type: Long, Default: "9223372036854775807", valid: atLeast(0), Hidden: true,
		Doc: "How far a record's timestamp may be from the leader's clock, where the limits before and after are not set."},
	{Name: "message.timestamp.type", Type: String, Default: "CreateTime", valid: oneOf("CreateTime", "LogAppendTime"),
		Doc: "Whether a record's timestamp is its producer's or the leader's."},
	{Name: "min.cleanable.dirty.ratio", Type: Double, Default: "0.5", valid: ratio,
		Doc: "The uncompacted fraction of a log at which it is compacted."},
	{Name: "min.compaction.lag.ms", Type: Long, Default: "0", valid: atLeast(0),
		Doc: "The minimum time that a record stays uncompacted."},
	{Name: "min.insync.replicas", Type: Int, Default: "1", valid: atLeast(1),
		Doc: "How many replicas have a record before it is acknowledged with acks=all: at least a majority, and at most all."},
	{Name: "preallocate", Type: Boolean, Default: "false", Inert: "files are preallocated by the server",
		Doc: "Whether a new segment's file is preallocated."},
	{Name: "raftsman.shared", Type: Boolean, Default: "true", Hidden: true,
		Doc: "Whether the topic's new partitions may share raft groups with other partitions."},
	{Name: "remote.copy.lag.bytes", Type: Long, Default: "-1", valid: atLeast(-1),
		Doc: "How many bytes follow a segment before it is copied to tiered storage; -1 follows local.retention.bytes."},
	{Name: "remote.copy.lag.ms", Type: Long, Default: "0", valid: atLeast(-1),
		Doc: "How old a segment is before it is copied to tiered storage; -1 follows local.retention.ms."},
	{Name: "remote.log.copy.disable", Type: Boolean, Default: "false",
		Doc: "Whether uploads and evictions stop; local.retention.* must then follow retention.*."},
	{Name: DeleteOnDisable, Type: Boolean, Default: "false",
		Doc: "Whether remote.storage.enable may be turned off, which deletes the remote records."},
	{Name: RemoteStorage, Type: Boolean, Default: "false",
		Doc: "Whether the topic has tiered storage."},
	{Name: "retention.bytes", Type: Long, Default: "-1",
		Doc: "How large a partition becomes before its oldest segments are deleted; a negative value is no limit."},
	{Name: "retention.ms", Type: Long, Default: "604800000", valid: atLeast(-1),
		Doc: "How long records are kept; -1 is forever."},
	{Name: "segment.bytes", Type: Int, Default: "268435456", valid: atLeast(minSegment),
		Doc: "The size at which a new segment begins."},
	{Name: "segment.index.bytes", Type: Int, Default: "10485760", valid: atLeast(4), Inert: inertIndex,
		Doc: "How large a segment's index becomes."},
	{Name: "segment.jitter.ms", Type: Long, Default: "0", valid: atLeast(0), Inert: "segments of different partitions do not disturb each other",
		Doc: "How much earlier, at random, a segment's age ends it."},
	{Name: "segment.ms", Type: Long, Default: "604800000", valid: atLeast(1),
		Doc: "The age at which a new segment begins."},
	{Name: "unclean.leader.election.enable", Type: Boolean, Default: "false",
		refuse: refuseTrue("a replica without all acknowledged records never leads; see raftsman partition recover"),
		Doc:    "Whether a replica that lacks acknowledged records may lead."},
}

const minSegment = 14 // Kafka's until version 4, where it is 1 MiB; tests of clients set 200 to have segments compacted

// synonyms are where defaults of topic configurations come from.
var synonyms = map[string][]Synonym{
	"cleanup.policy":                  {{"log.cleanup.policy", 1}},
	"compression.gzip.level":          {{"compression.gzip.level", 1}},
	"compression.lz4.level":           {{"compression.lz4.level", 1}},
	"compression.type":                {{"compression.type", 1}},
	"compression.zstd.level":          {{"compression.zstd.level", 1}},
	"delete.retention.ms":             {{"log.cleaner.delete.retention.ms", 1}},
	"file.delete.delay.ms":            {{"log.segment.delete.delay.ms", 1}},
	"flush.messages":                  {{"log.flush.interval.messages", 1}},
	"flush.ms":                        {{"log.flush.interval.ms", 1}, {"log.flush.scheduler.interval.ms", 1}},
	"index.interval.bytes":            {{"log.index.interval.bytes", 1}},
	"local.retention.bytes":           {{"log.local.retention.bytes", 1}},
	"local.retention.ms":              {{"log.local.retention.ms", 1}},
	"max.compaction.lag.ms":           {{"log.cleaner.max.compaction.lag.ms", 1}},
	"max.decompressed.message.bytes":  {{"max.decompressed.message.bytes", 1}},
	"max.message.bytes":               {{"message.max.bytes", 1}},
	"message.timestamp.after.max.ms":  {{"log.message.timestamp.after.max.ms", 1}},
	"message.timestamp.before.max.ms": {{"log.message.timestamp.before.max.ms", 1}},
	"message.timestamp.type":          {{"log.message.timestamp.type", 1}},
	"min.cleanable.dirty.ratio":       {{"log.cleaner.min.cleanable.ratio", 1}},
	"min.compaction.lag.ms":           {{"log.cleaner.min.compaction.lag.ms", 1}},
	"min.insync.replicas":             {{"min.insync.replicas", 1}},
	"preallocate":                     {{"log.preallocate", 1}},
	"remote.copy.lag.bytes":           {{"log.remote.copy.lag.bytes", 1}},
	"remote.copy.lag.ms":              {{"log.remote.copy.lag.ms", 1}},
	"retention.bytes":                 {{"log.retention.bytes", 1}},
	"retention.ms":                    {{"log.retention.ms", 1}, {"log.retention.minutes", 60_000}, {"log.retention.hours", 3_600_000}},
	"segment.bytes":                   {{"log.segment.bytes", 1}},
	"segment.index.bytes":             {{"log.index.size.max.bytes", 1}},
	"segment.jitter.ms":               {{"log.roll.jitter.ms", 1}, {"log.roll.jitter.hours", 3_600_000}},
	"segment.ms":                      {{"log.roll.ms", 1}, {"log.roll.hours", 3_600_000}},
	"unclean.leader.election.enable":  {{"unclean.leader.election.enable", 1}},
}
