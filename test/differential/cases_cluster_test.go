package differential

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func clusterCases(s *session) {
	const lists = "ApiKeys SupportedFeatures FinalizedFeatures"
	s.ask("a client", "ApiVersions 0-5 {ClientSoftwareName: a, ClientSoftwareVersion: '1.0'}", lists)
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

// routingCases name the broker that a client means to reach (KIP-1242).
func routingCases(s *session) {
	s.set("cluster", s.must("DescribeCluster 2 {}").(*kmsg.DescribeClusterResponse).ClusterID)
	greet := func(what, fields string) {
		s.ask(what, "ApiVersions 5 {ClientSoftwareName: a, ClientSoftwareVersion: '1', "+fields+"}", "ApiKeys SupportedFeatures FinalizedFeatures")
	}
	for _, cluster := range [][2]string{{"no cluster", "null"}, {"this cluster", "'$cluster'"}, {"another cluster", "other"}, {"an empty cluster", "''"}} {
		for _, node := range []string{"-2", "-1", "0", "1", "2"} {
			greet(cluster[0]+" and node "+node, "ClusterID: "+cluster[1]+", NodeID: "+node)
		}
	}
	greet("another cluster and an invalid name", "ClusterID: other, NodeID: 1, ClientSoftwareName: 'a b'")

	s.disconnect()
	greet("a refusal that the client ignores", "ClusterID: other, NodeID: 1")
	s.ask("on the same connection", "DescribeCluster 2 {}")

	s.addr = s.loginAddr
	for _, c := range [][2]string{{"this broker", "ClusterID: '$cluster', NodeID: 1"}, {"only a node", "NodeID: 1"}, {"another cluster", "ClusterID: other, NodeID: 1"}} {
		s.disconnect()
		greet(c[0]+" before a login", c[1])
	}
}

// absentCases ask for APIs that raftsman only advertises.
func absentCases(s *session) {
	const noTopics = "{GroupID: @g}" // for a partition, Kafka would first need its share coordinator
	for _, request := range []string{
		"UnregisterBroker 0 {BrokerID: 9}", "UnregisterController 0 {ControllerID: 9}",
		"AddRaftVoter 0,1 {TimeoutMillis: 60000, VoterID: 9, VoterDirectoryID: @d, Listeners: {Name: CONTROLLER, Host: 127.0.0.1, Port: 1}}",
		"RemoveRaftVoter 0 {VoterID: 9, VoterDirectoryID: @d}",
		"InitializeShareGroupState 0 " + noTopics, "ReadShareGroupState 0 " + noTopics, "WriteShareGroupState 0,1 " + noTopics,
		"DeleteShareGroupState 0 " + noTopics, "ReadShareGroupStateSummary 0,1 " + noTopics,
		"StreamsGroupHeartbeat 0,1 {Group: @g, MemberID: m, MemberEpoch: 1}", "StreamsGroupDescribe 0,1 {Groups: @g}",
		"StreamsGroupTopologyDescriptionUpdate 0 {Group: @g, MemberID: m}",
	} {
		s.ask("something unknown", request)
	}
}

func replicaCases(s *session) {
	s.topic("@a", 1)
	const some = "Topics: [{Topic: @a, Partitions: [0, 1]}, {Topic: @none, Partitions: 0}]"
	s.await("p0", "DescribeLogDirs 4 {"+some+"}") // a new replica may not be listed yet
	s.ask("known and unknown partitions", "DescribeLogDirs 0-5 {"+some+"}")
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
