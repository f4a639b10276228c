package config

import "github.com/raftsman/raftsman/internal/model/featurelevel"

// Names that Kafka does not have.
const (
	// RaiseTwoReplicas is a broker configuration.
	RaiseTwoReplicas = "raise.two.replicas.enable"
	// ReplicationFactor can be set for a topic. It is not stored, but starts an operation.
	ReplicationFactor = "replication.factor"
)

// Broker configurations that need featurelevel.BrokerSettings.
const (
	AutoLeaderRebalance = "auto.leader.rebalance.enable"
	ProducerExpiration  = "producer.id.expiration.ms"
)

const inertThreads = "the server sizes its own pools and buffers"

// brokerTable is what brokers have beside the defaults of topics: what means
// something here, and what Kafka's tools alter while brokers run and does no harm.
// Kafka has hundreds more; they are unknown, for a limit per listener, say,
// would be believed.
var brokerTable = []Def{
	{Name: "advertised.listeners", Type: String, ReadOnly: true, Doc: "The address that each listener advertises (--kafka-advertise, --kafka-listener)."},
	{Name: "auto.create.topics.enable", Type: Boolean, Default: "false", FlagDefault: "true", Mirror: Local, Risks: losesNothing,
		Doc: "Whether a client creates a topic by asking for it (--auto-create-topics)."},
	{Name: AutoLeaderRebalance, Type: Boolean, Default: "true", Level: featurelevel.BrokerSettings, Mirror: Local, Risks: losesNothing,
		Doc: "Whether leaderships return to their preferred leaders without an operator's request."},
	{Name: "background.threads", Type: Int, Default: "10", valid: atLeast(1), Inert: inertThreads, Doc: "Threads for background work."},
	{Name: "broker.id", Type: Int, ReadOnly: true, Doc: "The node's number (--node-id)."},
	{Name: "broker.rack", Type: String, ReadOnly: true, Unset: true, Doc: "The node's rack (--rack)."},
	{Name: "connections.max.reauth.ms", Type: Long, Default: "0", ReadOnly: true, Doc: "How long a SASL login lasts; 0: no limit (--sasl-max-session)."},
	{Name: "default.replication.factor", Type: Int, Default: "3", valid: between(1, 9), Mirror: Local, Risks: losesNothing,
		Doc: "Default replication factor; if unset, three, or fewer until the cluster has three nodes (--default-replication-factor)."},
	{Name: DeleteTopicEnable, Type: Boolean, Default: "true", Level: featurelevel.Protection,
		Mirror: Compared,
		Risks:  []Risk{{When: TurnedOn, Kind: LosesProtection, Effect: "topics can be deleted"}},
		Doc:    "Whether topics can be deleted."},
	{Name: "follower.replication.throttled.rate", Type: Long, Unset: true, valid: atLeast(0), Mirror: Local, Risks: losesNothing,
		Doc: "Bytes per second that throttled replicas fetch."},
	{Name: "group.initial.rebalance.delay.ms", Type: Int, Default: "3000", valid: atLeast(0), Mirror: Local, Risks: losesNothing,
		Doc: "How long the first rebalance of an empty group waits for more members (--group-initial-rebalance-delay)."},
	{Name: "group.max.session.timeout.ms", Type: Int, Default: "1800000", valid: atLeast(1), Mirror: Local, Risks: losesNothing,
		Doc: "The longest session timeout that a group's member may ask for (--group-max-session-timeout)."},
	{Name: "group.max.size", Type: Int, Default: "2147483647", valid: atLeast(1), Mirror: Local, Risks: losesNothing,
		Doc: "Members that a group may have (--group-max-size)."},
	{Name: "group.min.session.timeout.ms", Type: Int, Default: "6000", valid: atLeast(1), Mirror: Local, Risks: losesNothing,
		Doc: "The shortest session timeout that a group's member may ask for (--group-min-session-timeout)."},
	{Name: "leader.replication.throttled.rate", Type: Long, Unset: true, valid: atLeast(0), Mirror: Local, Risks: losesNothing,
		Doc: "Bytes per second that throttled replicas are sent."},
	{Name: "listeners", Type: String, ReadOnly: true, Doc: "Where the node listens for Kafka clients (--kafka-addr, --kafka-listener)."},
	{Name: "log.dir", Type: String, ReadOnly: true, Doc: "Where the node keeps its data (--data-dir)."},
	{Name: "log.dirs", Type: String, ReadOnly: true, Doc: "Where the node keeps its data (--data-dir)."},
	{Name: "log.cleaner.backoff.ms", Type: Long, Default: "15000", valid: atLeast(0), Inert: inertThreads, Doc: "How long compaction pauses when there is nothing to do."},
	{Name: "log.cleaner.dedupe.buffer.size", Type: Long, Default: "134217728", valid: atLeast(1), Inert: inertThreads, Doc: "Memory for compaction."},
	{Name: "log.cleaner.io.buffer.load.factor", Type: Double, Default: "0.9", Inert: inertThreads, Doc: "How full compaction's memory becomes."},
	{Name: "log.cleaner.io.buffer.size", Type: Int, Default: "524288", valid: atLeast(0), Inert: inertThreads, Doc: "Buffers for compaction."},
	{Name: "log.cleaner.threads", Type: Int, Default: "1", valid: atLeast(0), Inert: inertThreads, Doc: "Threads for compaction."},
	{Name: MaxPerIP, Type: Int, Default: "2147483647", valid: atLeast(0), Level: featurelevel.HostLimits, Mirror: Local, Risks: losesNothing,
		Doc: "Kafka connections that one address may have to a node or gateway."},
	{Name: MaxPerIPOverrides, Type: String, valid: validOverrides, Level: featurelevel.HostLimits, Mirror: Local, Risks: losesNothing,
		Doc: "Other limits for some addresses or host names, as in 10.0.0.7:100,db.example.com:200."},
	{Name: "node.id", Type: Int, ReadOnly: true, Doc: "The node's number (--node-id)."},
	{Name: "num.io.threads", Type: Int, Default: "8", valid: atLeast(1), Inert: inertThreads, Doc: "Threads for requests."},
	{Name: "num.network.threads", Type: Int, Default: "3", valid: atLeast(1), Inert: inertThreads, Doc: "Threads for the network."},
	{Name: "num.partitions", Type: Int, Default: "1", valid: between(1, 10_000), Mirror: Local, Risks: losesNothing,
		Doc: "Default number of partitions (--default-partitions)."},
	{Name: "num.recovery.threads.per.data.dir", Type: Int, Default: "2", valid: atLeast(1), Inert: inertThreads, Doc: "Threads that open logs."},
	{Name: "num.replica.fetchers", Type: Int, Default: "1", valid: atLeast(1), Inert: inertThreads, Doc: "Threads for replication."},
	{Name: "offset.metadata.max.bytes", Type: Int, Default: "4096", valid: atLeast(1), Mirror: Local, Risks: losesNothing,
		Doc: "Metadata that a committed offset may have (--offset-metadata-max-bytes)."},
	{Name: "offsets.retention.check.interval.ms", Type: Long, Default: "600000", valid: atLeast(1), Mirror: Local, Risks: losesNothing,
		Doc: "How often committed offsets are looked at for expiry (--offsets-retention-check-interval)."},
	{Name: "offsets.retention.minutes", Type: Int, Default: "10080", valid: atLeast(1),
		Mirror: Compared,
		Risks:  []Risk{{When: Lowered, Kind: LosesOffsets, Effect: "groups may lose offsets"}},
		Doc:    "How long the offsets of an unused group are kept (--offsets-retention)."},
	{Name: "offsets.topic.num.partitions", Type: Int, Default: "50", valid: between(1, 10_000), Mirror: Local, Risks: losesNothing,
		Doc: "Partitions of __consumer_offsets at its creation (--offsets-topic-partitions)."},
	{Name: "offsets.topic.replication.factor", Type: Short, Default: "3", valid: between(1, 9), Mirror: Local, Risks: losesNothing,
		Doc: "Replicas that __consumer_offsets gets as soon as there are as many nodes (--offsets-topic-replication-factor)."},
	{Name: ProducerExpiration, Type: Int, Default: "86400000", valid: atLeast(1), Level: featurelevel.BrokerSettings,
		Mirror: Local,
		Risks:  []Risk{{When: Lowered, Kind: LosesProducers, Effect: "idle producers are forgotten sooner, so that a late retry may be stored twice"}},
		Doc:    "How long a partition remembers an idle producer, if memory allows."},
	{Name: RaiseTwoReplicas, Type: Boolean, Default: "false", Mirror: Local, Risks: losesNothing,
		Doc: "Whether a topic that is created with two replicas gets three, which survive the loss of a node (--raise-two-replicas)."},
	{Name: "replica.alter.log.dirs.io.max.bytes.per.second", Type: Long, Unset: true, valid: atLeast(0),
		Inert: "a node has one log directory", Doc: "Bytes per second that are moved between log directories."},
	{Name: "replica.lag.time.max.ms", Type: Long, Default: "10000", ReadOnly: true, Doc: "How long a replica may be behind before it counts as out of sync."},
	{Name: "sasl.kerberos.min.time.before.relogin", Type: Long, Default: "60000", Inert: "there is no Kerberos", Doc: "How long the server waits between two attempts to log in."},
	{Name: "transaction.max.timeout.ms", Type: Int, Default: "900000", valid: atLeast(1), Mirror: Local, Risks: losesNothing,
		Doc: "The longest transaction timeout that a producer may ask for."},
	{Name: "transaction.state.log.num.partitions", Type: Int, Default: "16", valid: between(1, 10_000), Mirror: Local, Risks: losesNothing,
		Doc: "Partitions of __transaction_state at its creation."},
	{Name: "transaction.state.log.replication.factor", Type: Short, Default: "3", valid: between(1, 9), Mirror: Local, Risks: losesNothing,
		Doc: "Replicas that __transaction_state gets as soon as there are as many nodes."},
	{Name: "transactional.id.expiration.ms", Type: Int, Default: "604800000", valid: atLeast(1),
		Mirror: Local,
		Risks:  []Risk{{When: Lowered, Kind: LosesProducers, Effect: "unused transactional ids are forgotten sooner"}},
		Doc:    "How long an unused transactional id is kept."},
}
