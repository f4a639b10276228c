package differential

import "fmt"

func clusterCases(s *session) {
	const lists = "ApiKeys SupportedFeatures FinalizedFeatures"
	s.ask("a client", "ApiVersions 0-4 {ClientSoftwareName: a, ClientSoftwareVersion: '1.0'}", lists)
	s.ask("an invalid name", "ApiVersions 3 {ClientSoftwareName: 'a b', ClientSoftwareVersion: '1'}", lists)
	s.ask("a future version", "ApiVersions 99 {ClientSoftwareName: a, ClientSoftwareVersion: '1'}", lists)
	s.ask("brokers", "DescribeCluster 0-2 {IncludeFencedBrokers: true}")
	s.ask("authorized operations", "DescribeCluster 2 {IncludeClusterAuthorizedOperations: true}")
	s.ask("controllers", "DescribeCluster 1 {EndpointType: 2}")
	s.ask("an unknown endpoint type", "DescribeCluster 1 {EndpointType: 9}")

	const progress = "HighWatermark LogEndOffset ReplicaDirectoryID Listeners"
	s.ask("the metadata log", "DescribeQuorum 0-2 {Topics: {Topic: __cluster_metadata, Partitions: {}}}", progress)
	s.ask("another topic", "DescribeQuorum 2 {Topics: {Topic: @a, Partitions: {}}}", progress, "Nodes")
	s.ask("another partition", "DescribeQuorum 2 {Topics: {Topic: __cluster_metadata, Partitions: {Partition: 1}}}", progress, "Nodes")

	s.ask("a group", "FindCoordinator 0-6 {CoordinatorKey: @g, CoordinatorKeys: [@g, @h]}")
	s.ask("a transactional id", "FindCoordinator 1,4,6 {CoordinatorType: 1, CoordinatorKey: @x, CoordinatorKeys: @x}")
	s.ask("an empty group", "FindCoordinator 3,4 {CoordinatorKeys: ''}")
	s.ask("an empty transactional id", "FindCoordinator 3,4 {CoordinatorType: 1, CoordinatorKeys: ''}")
	s.ask("no keys", "FindCoordinator 4 {}")
	s.ask("an unknown type", "FindCoordinator 3,4 {CoordinatorType: 9, CoordinatorKey: @g, CoordinatorKeys: @g}")

	update := func(what, versions, feature string) {
		s.ask(what, fmt.Sprintf("UpdateFeatures %s {TimeoutMillis: 60000, ValidateOnly: true, FeatureUpdates: %s}", versions, feature))
	}
	update("the present level", "0-2", "{Feature: transaction.version, MaxVersionLevel: 2, UpgradeType: 1}")
	update("too high a level", "0-2", "{Feature: transaction.version, MaxVersionLevel: 9, UpgradeType: 1}")
	update("a lower level as an upgrade", "2", "{Feature: transaction.version, MaxVersionLevel: 1, UpgradeType: 1}")
	update("a downgrade", "2", "{Feature: transaction.version, MaxVersionLevel: 1, UpgradeType: 2}")
	update("an unknown feature", "2", "{Feature: what, MaxVersionLevel: 1, UpgradeType: 1}")
	update("no features", "2", "[]")
}

func replicaCases(s *session) {
	s.topic("@a", 1)
	const some = "Topics: [{Topic: @a, Partitions: [0, 1]}, {Topic: @none, Partitions: 0}]"
	s.await("p0", "DescribeLogDirs 4 {"+some+"}") // a new replica may not be listed yet
	s.ask("known and unknown partitions", "DescribeLogDirs 0-4 {"+some+"}")
	s.ask("all partitions", "DescribeLogDirs 4 {Topics: null}", "Topics")
	s.ask("no partitions", "DescribeLogDirs 4 {Topics: []}")
	s.ask("an unknown directory", "AlterReplicaLogDirs 0-2 {Dirs: {Dir: /none, "+some+"}}")
	s.ask("preferred leaders", "ElectLeaders 0-2 {TimeoutMillis: 60000, "+some+"}")
	s.ask("unclean leaders", "ElectLeaders 2 {TimeoutMillis: 60000, ElectionType: 1, "+some+"}")
	s.ask("an unknown type", "ElectLeaders 2 {TimeoutMillis: 60000, ElectionType: 9, "+some+"}")
	s.ask("no partitions", "ElectLeaders 2 {TimeoutMillis: 60000, Topics: []}")
	move := func(what, versions, topic, partition string) {
		s.ask(what, fmt.Sprintf("AlterPartitionAssignments %s {TimeoutMillis: 60000, Topics: {Topic: %s, Partitions: {%s}}}", versions, topic, partition))
	}
	move("the same replicas", "0,1", "@a", "Replicas: 1")
	move("an unknown node", "1", "@a", "Replicas: 9")
	move("a negative node", "1", "@a", "Replicas: -1")
	move("a node twice", "1", "@a", "Replicas: [1, 1]")
	move("no replicas", "1", "@a", "Replicas: []")
	move("nothing to cancel", "1", "@a", "Replicas: null")
	move("an unknown partition", "1", "@a", "Partition: 1, Replicas: 1")
	move("an unknown topic", "1", "@none", "Replicas: 1")
	s.ask("known and unknown partitions", "ListPartitionReassignments 0 {TimeoutMillis: 60000, "+some+"}")
	s.ask("all partitions", "ListPartitionReassignments 0 {TimeoutMillis: 60000, Topics: null}")
}

// unsupportedCases ask for what Kafka has and raftsman lacks, through APIs that both have.
func unsupportedCases(s *session) {
	s.ask("a share group's partition", "FindCoordinator 6 {CoordinatorType: 2, CoordinatorKeys: invalid}")
	s.ask("streams groups", "ListGroups 5 {TypesFilter: streams}")
	s.ask("a logger", describeConfigs("4", loggerResource, "'1'", "what", ""))
	s.ask("a logger", alterConfigs("1", loggerResource, "'1'", configs("what=INFO")))
	s.ask("a metrics subscription", describeConfigs("4", metricsResource, "@m", "interval.ms", ""))
	s.ask("a metrics subscription", "IncrementalAlterConfigs 1 {ValidateOnly: true, Resources: {ResourceType: 16, ResourceName: @m, Configs: "+configs("interval.ms=60000")+"}}")
	s.ask("tiered storage", "CreateTopics 7 {TimeoutMillis: 60000, Topics: {Topic: @a, NumPartitions: 1, ReplicationFactor: 1, Configs: "+configs("remote.storage.enable=true")+"}}", "Configs")
}
