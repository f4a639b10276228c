package config

import "github.com/raftsman/raftsman/internal/model/featurelevel"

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
		Synonyms: from("log.cleanup.policy"), Mirror: Copied,
		Risks: []Risk{
			{When: AddsDelete, If: Expiring, Kind: LosesRecords, Effect: mayLoseRecords},
			{When: AddsCompact, Kind: LosesRecords, Effect: mayLoseRecords},
		},
		Doc: "Whether old records are deleted by time and size, compacted to the last record of each key, or both."},
	{Name: "compression.gzip.level", Type: Int, Default: "-1", valid: gzipLevel, Inert: inertLevel, Synonyms: from("compression.gzip.level"),
		Doc: "Level of gzip for compression.type=gzip."},
	{Name: "compression.lz4.level", Type: Int, Default: "9", valid: between(1, 17), Inert: inertLevel, Synonyms: from("compression.lz4.level"),
		Doc: "Level of lz4 for compression.type=lz4."},
	{Name: "compression.type", Type: String, Default: "producer", valid: oneOf("uncompressed", "zstd", "lz4", "snappy", "gzip", "producer"),
		Synonyms: from("compression.type"), Mirror: Copied, Risks: losesNothing,
		Doc: "The codec in which batches are stored; producer keeps them as they are sent."},
	{Name: "compression.zstd.level", Type: Int, Default: "3", valid: between(-131072, 22), Inert: inertLevel, Synonyms: from("compression.zstd.level"),
		Doc: "Level of zstd for compression.type=zstd."},
	{Name: "delete.retention.ms", Type: Long, Default: "86400000", valid: atLeast(0),
		Synonyms: from("log.cleaner.delete.retention.ms"), Mirror: Copied, Risks: compactsMore,
		Doc: "How long a tombstone stays in a compacted topic."},
	{Name: DeletionProtection, Type: Boolean, Default: "false", Hidden: true, Level: featurelevel.Protection,
		Synonyms: noDefault, Mirror: Adopted,
		Risks: []Risk{{When: TurnedOff, Kind: LosesProtection, Effect: "can be deleted and trimmed"}},
		Doc:   "Whether requests to delete or trim the topic, or to delete its records sooner, are refused; retention and compaction continue."},
	{Name: DeadLetterOptIn, Type: Boolean, Default: "false",
		Synonyms: noDefault, Mirror: Copied, Risks: losesNothing,
		Doc: "Whether share groups may use the topic as a dead-letter queue."},
	{Name: "file.delete.delay.ms", Type: Long, Default: "60000", valid: atLeast(0), Inert: inertFiles,
		Synonyms: from("log.segment.delete.delay.ms"),
		Doc:      "How long a file that was deleted stays."},
	{Name: "flush.messages", Type: Long, Default: "9223372036854775807", valid: atLeast(1), Inert: inertFlush,
		Synonyms: from("log.flush.interval.messages"),
		Doc:      "After how many records the log is fsynced."},
	{Name: "flush.ms", Type: Long, Default: "9223372036854775807", valid: atLeast(0), Inert: inertFlush,
		Synonyms: from("log.flush.interval.ms", "log.flush.scheduler.interval.ms"),
		Doc:      "After how long the log is fsynced."},
	{Name: "follower.replication.throttled.replicas", Type: List, valid: throttled,
		Synonyms: noDefault, Mirror: Local, Risks: losesNothing,
		Doc: "Replicas whose replication is throttled on the follower."},
	{Name: "index.interval.bytes", Type: Int, Default: "4096", valid: atLeast(0), Inert: inertIndex, Synonyms: from("log.index.interval.bytes"),
		Doc: "How many bytes of records lie between two entries of the index."},
	{Name: "internal.segment.bytes", Type: Int, Default: "268435456", valid: atLeast(minSegment), Hidden: true,
		Synonyms: noDefault, Mirror: Local, Decides: "segment.bytes",
		Doc: "Overrides segment.bytes."},
	{Name: "leader.replication.throttled.replicas", Type: List, valid: throttled,
		Synonyms: noDefault, Mirror: Local, Risks: losesNothing,
		Doc: "Replicas whose replication is throttled on the leader."},
	{Name: "local.retention.bytes", Type: Long, Default: "-2", valid: atLeast(-2),
		Synonyms: from("log.local.retention.bytes"), Mirror: Local, Risks: losesNothing,
		Doc: "Bytes of a partition kept locally beside tiered storage; -2 follows retention.bytes."},
	{Name: "local.retention.ms", Type: Long, Default: "-2", valid: atLeast(-2),
		Synonyms: from("log.local.retention.ms"), Mirror: Local, Risks: losesNothing,
		Doc: "How long records are kept locally beside tiered storage; -2 follows retention.ms."},
	{Name: "max.compaction.lag.ms", Type: Long, Default: "9223372036854775807", valid: atLeast(1),
		Synonyms: from("log.cleaner.max.compaction.lag.ms"), Mirror: Copied, Risks: compactsSooner,
		Doc: "How long a record may stay uncompacted."},
	{Name: "max.decompressed.message.bytes", Type: Int, Default: "2147483639", valid: between(1, 2147483639),
		Synonyms: from("max.decompressed.message.bytes"), Mirror: Copied, Risks: losesNothing,
		Doc: "The largest record that a compressed batch may contain."},
	{Name: "max.message.bytes", Type: Int, Default: "1048588", valid: atLeast(0),
		Synonyms: from("message.max.bytes"), Mirror: Copied,
		Risks: []Risk{{When: Lowered, If: TakesLetters, Kind: LosesDeadLetters, Effect: "may lose the keys and values of larger dead letters"}},
		Doc:   "The largest record batch that is taken, compressed. Batches above 64 MiB are refused whatever this says."},
	{Name: "message.downconversion.enable", Type: Boolean, Default: "true", Hidden: true, Inert: inertFormat, Synonyms: noDefault,
		Doc: "Whether batches are converted for consumers older than Kafka 0.11."},
	{Name: "message.format.version", Type: String, Default: "3.0-IV1", Hidden: true, Inert: inertFormat, Synonyms: noDefault,
		Doc: "The format in which batches are stored."},
	{Name: "message.timestamp.after.max.ms", Type: Long, Default: "3600000", valid: atLeast(0),
		Synonyms: from("log.message.timestamp.after.max.ms"), Mirror: Copied, Risks: losesNothing,
		Doc: "How far a record's timestamp may be ahead of the leader's clock."},
	{Name: "message.timestamp.before.max.ms", Type: Long, Default: "9223372036854775807", valid: atLeast(0),
		Synonyms: from("log.message.timestamp.before.max.ms"), Mirror: Copied, Risks: losesNothing,
		Doc: "How far a record's timestamp may be behind the leader's clock."},
	{Name: "message.timestamp.difference.max.ms", Type: Long, Default: "9223372036854775807", valid: atLeast(0), Hidden: true,
		Synonyms: noDefault, Mirror: Adopted, Risks: losesNothing,
		Doc: "How far a record's timestamp may be from the leader's clock, where the limits before and after are not set."},
	{Name: "message.timestamp.type", Type: String, Default: "CreateTime", valid: oneOf("CreateTime", "LogAppendTime"),
		Synonyms: from("log.message.timestamp.type"), Mirror: Copied,
		Risks: []Risk{{When: Changed, Kind: LosesTimestamps, Effect: "may give new records other timestamps, by which they expire"}},
		Doc:   "Whether a record's timestamp is its producer's or the leader's."},
	{Name: "min.cleanable.dirty.ratio", Type: Double, Default: "0.5", valid: ratio,
		Synonyms: from("log.cleaner.min.cleanable.ratio"), Mirror: Copied, Risks: compactsSooner,
		Doc: "The uncompacted fraction of a log at which it is compacted."},
	{Name: "min.compaction.lag.ms", Type: Long, Default: "0", valid: atLeast(0),
		Synonyms: from("log.cleaner.min.compaction.lag.ms"), Mirror: Copied, Risks: compactsMore,
		Doc: "The minimum time that a record stays uncompacted."},
	{Name: "min.insync.replicas", Type: Int, Default: "1", valid: atLeast(1),
		Synonyms: from("min.insync.replicas"), Mirror: Local,
		Risks: []Risk{{When: Lowered, If: AboveMajority, Kind: LosesCopies, Effect: "may acknowledge records with fewer copies"}},
		Doc:   "How many replicas have a record before it is acknowledged with acks=all: at least a majority, and at most all."},
	{Name: "preallocate", Type: Boolean, Default: "false", Inert: "files are preallocated by the server", Synonyms: from("log.preallocate"),
		Doc: "Whether a new segment's file is preallocated."},
	{Name: "raftsman.shared", Type: Boolean, Default: "true", Hidden: true,
		Synonyms: noDefault, Mirror: Local, Risks: losesNothing,
		Doc: "Whether the topic's new partitions may share raft groups with other partitions."},
	{Name: "remote.copy.lag.bytes", Type: Long, Default: "-1", valid: atLeast(-1),
		Synonyms: from("log.remote.copy.lag.bytes"), Mirror: Local, Risks: losesNothing,
		Doc: "How many bytes follow a segment before it is copied to tiered storage; -1 follows local.retention.bytes."},
	{Name: "remote.copy.lag.ms", Type: Long, Default: "0", valid: atLeast(-1),
		Synonyms: from("log.remote.copy.lag.ms"), Mirror: Local, Risks: losesNothing,
		Doc: "How old a segment is before it is copied to tiered storage; -1 follows local.retention.ms."},
	{Name: "remote.log.copy.disable", Type: Boolean, Default: "false",
		Synonyms: noDefault, Mirror: Local,
		Risks: []Risk{{When: TurnedOn, If: StaysTiered, Kind: LosesCopies, Effect: "may have new records only on the nodes' disks"}},
		Doc:   "Whether uploads and evictions stop; local.retention.* must then follow retention.*."},
	{Name: DeleteOnDisable, Type: Boolean, Default: "false",
		Synonyms: noDefault, Mirror: Local,
		Risks: []Risk{{When: TurnedOn, If: Untiered, Kind: LosesRecords, Effect: mayLoseRecords}},
		Doc:   "Whether remote.storage.enable may be turned off, which deletes the remote records."},
	{Name: RemoteStorage, Type: Boolean, Default: "false",
		Synonyms: noDefault, Mirror: Local,
		Risks: []Risk{{When: TurnedOff, If: WasTiered, Kind: LosesRecords, Effect: mayLoseRecords}},
		Doc:   "Whether the topic has tiered storage."},
	{Name: "retention.bytes", Type: Long, Default: "-1",
		Synonyms: from("log.retention.bytes"), Mirror: Copied, Risks: expiresMore,
		Doc: "How large a partition becomes before its oldest segments are deleted; a negative value is no limit."},
	{Name: "retention.ms", Type: Long, Default: "604800000", valid: atLeast(-1),
		Synonyms: from("log.retention.ms", "log.retention.minutes", "log.retention.hours"), Mirror: Copied, Risks: expiresMore,
		Doc: "How long records are kept; -1 is forever."},
	{Name: "segment.bytes", Type: Int, Default: "268435456", valid: atLeast(minSegment),
		Synonyms: from("log.segment.bytes"), Mirror: Copied, Risks: compactsSooner,
		Doc: "The size at which a new segment begins."},
	{Name: "segment.index.bytes", Type: Int, Default: "10485760", valid: atLeast(4), Inert: inertIndex, Synonyms: from("log.index.size.max.bytes"),
		Doc: "How large a segment's index becomes."},
	{Name: "segment.jitter.ms", Type: Long, Default: "0", valid: atLeast(0), Inert: "segments of different partitions do not disturb each other",
		Synonyms: from("log.roll.jitter.ms", "log.roll.jitter.hours"),
		Doc:      "How much earlier, at random, a segment's age ends it."},
	{Name: "segment.ms", Type: Long, Default: "604800000", valid: atLeast(1),
		Synonyms: from("log.roll.ms", "log.roll.hours"), Mirror: Copied, Risks: compactsSooner,
		Doc: "The age at which a new segment begins."},
	{Name: "unclean.leader.election.enable", Type: Boolean, Default: "false",
		refuse:   refuseTrue("a replica without all acknowledged records never leads; see raftsman partition recover"),
		Synonyms: from("unclean.leader.election.enable"), Mirror: Local, Risks: losesNothing,
		Doc: "Whether a replica that lacks acknowledged records may lead."},
}

// FactorRow is the row of ReplicationFactor, which is no configuration, but is changed like one.
var FactorRow = &Def{
	Name: ReplicationFactor, Type: Short, Synonyms: noDefault, Mirror: Compared,
	Risks: []Risk{{When: Lowered, Kind: LosesCopies, Effect: "may keep fewer copies"}},
}

const minSegment = 14 // Kafka's until version 4, where it is 1 MiB; tests of clients set 200 to have segments compacted
