package config

// limitTable describes a node's limits and abilities under Kafka's names, for tools that read them.
var limitTable = []Def{
	{Name: "connections.max.idle.ms", Type: Long, Default: "600000", ReadOnly: true, Doc: "How long an idle connection stays open."},
	{Name: "controlled.shutdown.enable", Type: Boolean, Default: "true", ReadOnly: true, Doc: "Whether a node transfers its leaderships before it stops."},
	{Name: "fetch.max.bytes", Type: Int, Default: "57671680", ReadOnly: true, Doc: "The most bytes of records in a Fetch response."},
	{Name: "group.coordinator.rebalance.protocols", Type: List, Default: "classic,consumer", ReadOnly: true, Doc: "The supported group protocols."},
	{Name: "log.cleaner.enable", Type: Boolean, Default: "true", ReadOnly: true, Doc: "Whether topics can be compacted."},
	{Name: "log.retention.check.interval.ms", Type: Long, Default: "5000", ReadOnly: true, Doc: "How often a leader applies retention."},
	{Name: "max.connections", Type: Int, Default: "10000", ReadOnly: true, Doc: "The most Kafka connections to the node; follows its limit of open files."},
	{Name: "max.incremental.fetch.session.cache.slots", Type: Int, Default: "1000", ReadOnly: true, Doc: "The most fetch sessions on the node."},
	{Name: "max.request.partition.size.limit", Type: Int, Default: "2000", ReadOnly: true, Doc: "The most partitions in a DescribeTopicPartitions response."},
	{Name: "process.roles", Type: List, Default: "broker,controller", ReadOnly: true, Doc: "Every node is a broker, and can become the controller."},
	{Name: "queued.max.request.bytes", Type: Long, Default: "536870912", ReadOnly: true, Doc: "Memory for requests in flight (--kafka-max-request-memory)."},
	{Name: RemoteSystem, Type: Boolean, Default: "false", ReadOnly: true, Doc: "Whether the node has tiered storage (--tiered-storage)."},
	{Name: "replica.selector.class", Type: String, Unset: true, ReadOnly: true, Doc: "Kafka's equivalent of --replica-selector."},
	{Name: "socket.request.max.bytes", Type: Int, Default: "104857600", ReadOnly: true, Doc: "The size of the largest Produce request."},
	{Name: "transaction.partition.verification.enable", Type: Boolean, Default: "true", ReadOnly: true, Doc: "Whether a leader checks that a batch belongs to an open transaction."},
	{Name: "transaction.two.phase.commit.enable", Type: Boolean, Default: "false", ReadOnly: true, Doc: "Whether two-phase commit is supported."},
}
