package testcluster

import (
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/coordinator/txn"
)

// kafkaCase is one use of a Kafka API, and what it requires.
type kafkaCase struct {
	variant  string
	needs    needs
	request  func(of subject) kmsg.Request
	consumes consumes
	from     int16 // the first version that can make the request, or report its denial
	byID     int16 // the first version that names the topic by id alone; 0: none
	// denial is the error for every need. Default: that of the resource's type.
	denial error
	// gatewayDenial replaces it where a gateway refuses without asking a node.
	gatewayDenial error
	// harmless are errors that an allowed request may get.
	harmless []error
}

const (
	topicConfig  = kmsg.ConfigResourceTypeTopic
	brokerConfig = kmsg.ConfigResourceTypeBroker
	groupConfig  = kmsg.ConfigResourceTypeGroupConfig
)

// kafkaCases leaves out the APIs of logging in, which testKafkaLogins has.
func kafkaCases(t *testing.T) []kafkaCase {
	credential := setCredential(t, "table", 1)
	member := []error{kerr.UnknownMemberID}
	return append(slices.Concat(configCases(), shareSessionCases(), transactionCases(), absentCases()), []kafkaCase{
		{needs: allOf(onTopic(opWrite)), from: 3, byID: 13, request: func(of subject) kmsg.Request {
			req := produceTo(of.topic, "more")
			req.Topics[0].TopicID = of.topicID
			return req
		}},
		{variant: "transactional", needs: allOf(onTransaction(opWrite), onTopic(opWrite)), from: 3, byID: 13, request: func(of subject) kmsg.Request {
			req := produceTo(of.topic, "more")
			req.TransactionID, req.Topics[0].TopicID = new(transactionID), of.topicID
			return req
		}},
		{needs: allOf(onTopic(opRead)), from: 4, byID: 13, request: func(of subject) kmsg.Request {
			req := fetchFrom(of.topic, 0)
			req.Topics[0].TopicID = of.topicID
			return req
		}},
		{needs: allOf(onTopic(opDescribe)), request: func(of subject) kmsg.Request { return offsetOf(of.topic, -1) }},
		{needs: allOf(onTopic(opDescribe)), request: func(of subject) kmsg.Request { return metadataOf(of.topic) }},
		{variant: "by id", needs: allOf(onTopic(opDescribe)), from: 12, byID: 12, request: func(of subject) kmsg.Request {
			return &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{TopicID: of.topicID}}}
		}},
		{variant: "creating", needs: needs{{onTopic(opDescribe)}, {onTopic(opCreate), onCluster(opCreate)}}, denial: kerr.TopicAuthorizationFailed, consumes: aTopicName,
			request: func(of subject) kmsg.Request {
				req := metadataOf(of.topic)
				req.AllowAutoTopicCreation = true
				return req
			}},
		{needs: allOf(onGroup(opRead), onTopic(opRead)), byID: 10, request: func(of subject) kmsg.Request {
			req := commitOf(of.group, of.topic, 1)
			req.Topics[0].TopicID = of.topicID
			return req
		}},
		{needs: allOf(onGroup(opDescribe), onTopic(opDescribe)), byID: 10, request: func(of subject) kmsg.Request {
			return &kmsg.OffsetFetchRequest{
				Group: of.group, Topics: []kmsg.OffsetFetchRequestTopic{{Topic: of.topic, Partitions: []int32{0}}},
				Groups: []kmsg.OffsetFetchRequestGroup{{Group: of.group, MemberEpoch: -1, Topics: []kmsg.OffsetFetchRequestGroupTopic{{Topic: of.topic, TopicID: of.topicID, Partitions: []int32{0}}}}},
			}
		}},
		{needs: allOf(onGroup(opDescribe)), request: func(of subject) kmsg.Request {
			return &kmsg.FindCoordinatorRequest{CoordinatorKey: of.group, CoordinatorKeys: []string{of.group}}
		}},
		{variant: "transactional", needs: allOf(onTransaction(opDescribe)), from: 1, request: func(subject) kmsg.Request {
			return &kmsg.FindCoordinatorRequest{CoordinatorType: 1, CoordinatorKey: transactionID, CoordinatorKeys: []string{transactionID}}
		}},
		{needs: allOf(onGroup(opRead)), consumes: aGroupName, harmless: []error{kerr.MemberIDRequired}, request: func(of subject) kmsg.Request {
			return &kmsg.JoinGroupRequest{
				Group: of.group, InstanceID: new("static"), SessionTimeoutMillis: 600_000, RebalanceTimeoutMillis: 60_000,
				ProtocolType: "test", Protocols: []kmsg.JoinGroupRequestProtocol{{Name: "any"}},
			}
		}},
		{needs: allOf(onGroup(opRead)), harmless: member, request: func(of subject) kmsg.Request { return &kmsg.HeartbeatRequest{Group: of.group, MemberID: "m"} }},
		{needs: allOf(onGroup(opRead)), harmless: member, request: func(of subject) kmsg.Request {
			return &kmsg.SyncGroupRequest{Group: of.group, MemberID: "m", ProtocolType: new("test"), Protocol: new("any")}
		}},
		{needs: allOf(onGroup(opRead)), harmless: member, request: func(of subject) kmsg.Request {
			return &kmsg.LeaveGroupRequest{Group: of.group, MemberID: "m", Members: []kmsg.LeaveGroupRequestMember{{MemberID: "m"}}}
		}},
		{needs: allOf(onGroup(opDescribe)), request: func(of subject) kmsg.Request { return &kmsg.DescribeGroupsRequest{Groups: []string{of.group}} }},
		{needs: allOf(onGroup(opRead), onTopic(opDescribe)), consumes: aGroupName, request: func(of subject) kmsg.Request { return firstHeartbeat(of.group, "m", of.topic) }},
		{needs: allOf(onGroup(opDescribe)), harmless: []error{kerr.GroupIDNotFound}, request: func(of subject) kmsg.Request { // testConsumerProtocolHidesTopics
			return &kmsg.ConsumerGroupDescribeRequest{Groups: []string{of.group}}
		}},
		{request: func(subject) kmsg.Request { return new(kmsg.ListGroupsRequest) }}, // testListingsAreFiltered
		{needs: anyOf(onTopic(opCreate), onCluster(opCreate)), denial: kerr.TopicAuthorizationFailed, consumes: aTopicName,
			request: func(of subject) kmsg.Request { return creationOf(of.topic, 1) }},
		{needs: anyOf(onTopic(opDelete), onCluster(opDelete)), denial: kerr.TopicAuthorizationFailed, consumes: aTopic, request: func(of subject) kmsg.Request {
			return &kmsg.DeleteTopicsRequest{TimeoutMillis: 30_000, TopicNames: []string{of.topic}, Topics: []kmsg.DeleteTopicsRequestTopic{{Topic: &of.topic}}}
		}},
		{variant: "by id", needs: anyOf(onTopic(opDelete), onCluster(opDelete)), denial: kerr.TopicAuthorizationFailed, consumes: aTopic, from: 6, byID: 6,
			request: func(of subject) kmsg.Request {
				return &kmsg.DeleteTopicsRequest{TimeoutMillis: 30_000, Topics: []kmsg.DeleteTopicsRequestTopic{{TopicID: of.topicID}}}
			}},
		{needs: anyOf(onTopic(opWrite), onCluster(opIdempotentWrite)), denial: kerr.ClusterAuthorizationFailed,
			request: func(subject) kmsg.Request { return kmsg.NewPtrInitProducerIDRequest() }},
		{variant: "transactional", needs: allOf(onTransaction(opWrite)), request: func(subject) kmsg.Request {
			return &kmsg.InitProducerIDRequest{TransactionalID: new(transactionID), TransactionTimeoutMillis: 1000, ProducerID: -1, ProducerEpoch: -1}
		}},
		{needs: allOf(onTopic(opDescribe)), request: func(of subject) kmsg.Request {
			return &kmsg.OffsetForLeaderEpochRequest{ReplicaID: -1, Topics: []kmsg.OffsetForLeaderEpochRequestTopic{{
				Topic: of.topic, Partitions: []kmsg.OffsetForLeaderEpochRequestTopicPartition{{CurrentLeaderEpoch: -1}},
			}}}
		}},
		{needs: allOf(onCluster(opDescribe)), request: func(subject) kmsg.Request { return describeEveryACL() }},
		{needs: allOf(onCluster(opAlter)), request: func(subject) kmsg.Request { return createACLsOf(onCluster(opDescribe).allow("table")) }},
		{needs: allOf(onCluster(opAlter)), request: func(subject) kmsg.Request { return deleteACLsOf("table") }},
		{needs: allOf(onCluster(opAlter)), harmless: []error{kerr.LogDirNotFound}, request: func(of subject) kmsg.Request {
			return &kmsg.AlterReplicaLogDirsRequest{Dirs: []kmsg.AlterReplicaLogDirsRequestDir{{
				Dir: "1:/elsewhere", Topics: []kmsg.AlterReplicaLogDirsRequestDirTopic{{Topic: of.topic, Partitions: []int32{0}}},
			}}}
		}},
		{needs: allOf(onCluster(opDescribe)), from: 3, request: func(subject) kmsg.Request { return new(kmsg.DescribeLogDirsRequest) }},
		{needs: allOf(onTopic(opAlter)), consumes: aTopic, request: func(of subject) kmsg.Request {
			return &kmsg.CreatePartitionsRequest{TimeoutMillis: 30_000, Topics: []kmsg.CreatePartitionsRequestTopic{{Topic: of.topic, Count: 2}}}
		}},
		{needs: allOf(onGroup(opDelete)), consumes: aGroup, request: func(of subject) kmsg.Request { return &kmsg.DeleteGroupsRequest{Groups: []string{of.group}} }},
		{needs: allOf(onCluster(opAlter)), harmless: []error{kerr.ElectionNotNeeded}, request: func(of subject) kmsg.Request {
			return &kmsg.ElectLeadersRequest{TimeoutMillis: 30_000, Topics: []kmsg.ElectLeadersRequestTopic{{Topic: of.topic, Partitions: []int32{0}}}}
		}},
		{needs: allOf(onCluster(opAlter)), request: func(of subject) kmsg.Request {
			return &kmsg.AlterPartitionAssignmentsRequest{TimeoutMillis: 30_000, Topics: []kmsg.AlterPartitionAssignmentsRequestTopic{{
				Topic: of.topic, Partitions: []kmsg.AlterPartitionAssignmentsRequestTopicPartition{{Replicas: []int32{1}}},
			}}}
		}},
		{needs: allOf(onCluster(opDescribe)), request: func(subject) kmsg.Request { return new(kmsg.ListPartitionReassignmentsRequest) }},
		{needs: allOf(onGroup(opDelete), onTopic(opRead)), consumes: aGroup, request: func(of subject) kmsg.Request {
			return &kmsg.OffsetDeleteRequest{Group: of.group, Topics: []kmsg.OffsetDeleteRequestTopic{{Topic: of.topic, Partitions: []kmsg.OffsetDeleteRequestTopicPartition{{}}}}}
		}},
		{needs: allOf(onCluster(opDescribeConfigs)), request: func(subject) kmsg.Request { return new(kmsg.DescribeClientQuotasRequest) }},
		{needs: allOf(onCluster(opAlterConfigs)), request: func(subject) kmsg.Request { return quotaOf("table", "producer_byte_rate", 1<<20) }},
		{needs: allOf(onCluster(opDescribe)), request: func(subject) kmsg.Request { return new(kmsg.DescribeUserSCRAMCredentialsRequest) }},
		{needs: allOf(onCluster(opAlter)), request: func(subject) kmsg.Request { return credential }},
		{needs: allOf(onCluster(opDescribe)), request: func(subject) kmsg.Request {
			return &kmsg.DescribeQuorumRequest{Topics: []kmsg.DescribeQuorumRequestTopic{{Topic: "__cluster_metadata", Partitions: []kmsg.DescribeQuorumRequestTopicPartition{{}}}}}
		}},
		{needs: allOf(onCluster(opAlter)), request: func(subject) kmsg.Request { return new(kmsg.UpdateFeaturesRequest) }},
		{needs: allOf(onGroup(opRead), onTopic(opDescribe)), harmless: []error{kerr.GroupIDNotFound}, request: func(of subject) kmsg.Request {
			return &kmsg.ShareGroupHeartbeatRequest{GroupID: of.group, MemberID: "m", SubscribedTopicNames: []string{of.topic}}
		}},
		{needs: allOf(onGroup(opDescribe)), harmless: []error{kerr.GroupIDNotFound}, request: func(of subject) kmsg.Request {
			return &kmsg.ShareGroupDescribeRequest{GroupIDs: []string{of.group}}
		}},
		{needs: allOf(onGroup(opDescribe), onTopic(opDescribe)), request: func(of subject) kmsg.Request {
			return &kmsg.DescribeShareGroupOffsetsRequest{Groups: []kmsg.DescribeShareGroupOffsetsRequestGroup{{
				GroupID: of.group, Topics: []kmsg.DescribeShareGroupOffsetsRequestGroupTopic{{Topic: of.topic, Partitions: []int32{0}}},
			}}}
		}},
		{needs: allOf(onGroup(opRead), onTopic(opRead)), consumes: aGroupName, request: func(of subject) kmsg.Request { return shareResetOf(of.group, of.topic, 0) }},
		{needs: allOf(onGroup(opDelete), onTopic(opRead)), harmless: []error{kerr.GroupIDNotFound},
			request: func(of subject) kmsg.Request { return shareDeletionOf(of.group, of.topic) }},
		{request: func(subject) kmsg.Request { return &kmsg.DescribeClusterRequest{EndpointType: 1} }},
		{needs: allOf(onTopic(opRead)), request: func(of subject) kmsg.Request {
			return &kmsg.DescribeProducersRequest{Topics: []kmsg.DescribeProducersRequestTopic{{Topic: of.topic, Partitions: []int32{0}}}}
		}},
		{needs: allOf(onCluster(opDescribeConfigs)), request: func(subject) kmsg.Request { return new(kmsg.ListConfigResourcesRequest) }},
		{needs: allOf(onTopic(opDescribe)), request: func(of subject) kmsg.Request {
			return &kmsg.DescribeTopicPartitionsRequest{ResponsePartitionLimit: 10, Topics: []kmsg.DescribeTopicPartitionsRequestTopic{{Topic: of.topic}}}
		}},
		{needs: allOf(onTopic(opDelete)), request: func(of subject) kmsg.Request { // after those that read
			return &kmsg.DeleteRecordsRequest{TimeoutMillis: 30_000, Topics: []kmsg.DeleteRecordsRequestTopic{{
				Topic: of.topic, Partitions: []kmsg.DeleteRecordsRequestTopicPartition{{Offset: -1}},
			}}}
		}},
	}...)
}

// configCases are the three configuration APIs, on each type of resource.
func configCases() (cases []kafkaCase) {
	for _, r := range []struct {
		kind           kmsg.ConfigResourceType
		on             func(kmsg.ACLOperation) permit
		name           func(subject) string
		setting, value string
	}{
		{topicConfig, onTopic, func(of subject) string { return of.topic }, "retention.ms", "86400000"},
		{brokerConfig, onCluster, func(subject) string { return "" }, "log.retention.ms", "86400000"},
		{groupConfig, onGroup, func(of subject) string { return of.group }, "consumer.session.timeout.ms", "50000"},
	} {
		cases = append(cases, kafkaCase{variant: r.kind.String(), needs: allOf(r.on(opDescribeConfigs)), request: func(of subject) kmsg.Request {
			return &kmsg.DescribeConfigsRequest{Resources: []kmsg.DescribeConfigsRequestResource{{ResourceType: r.kind, ResourceName: r.name(of)}}}
		}}, kafkaCase{variant: r.kind.String(), needs: allOf(r.on(opAlterConfigs)), request: func(of subject) kmsg.Request {
			return &kmsg.AlterConfigsRequest{Resources: []kmsg.AlterConfigsRequestResource{{
				ResourceType: r.kind, ResourceName: r.name(of), Configs: []kmsg.AlterConfigsRequestResourceConfig{{Name: r.setting, Value: &r.value}},
			}}}
		}}, kafkaCase{variant: r.kind.String(), needs: allOf(r.on(opAlterConfigs)), request: func(of subject) kmsg.Request {
			return &kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
				ResourceType: r.kind, ResourceName: r.name(of), Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: r.setting, Value: &r.value}},
			}}}
		}})
	}
	return cases
}

// absentCases are of features that raftsman lacks. Whoever has logged in is told so.
func absentCases() (cases []kafkaCase) {
	for refusal, keys := range map[error][]kmsg.Key{
		kerr.DelegationTokenAuthDisabled: {kmsg.CreateDelegationToken, kmsg.RenewDelegationToken, kmsg.ExpireDelegationToken, kmsg.DescribeDelegationToken},
		kerr.UnsupportedVersion: {
			kmsg.UnregisterBroker, kmsg.UnregisterController, kmsg.AddRaftVoter, kmsg.RemoveRaftVoter,
			kmsg.InitializeShareGroupState, kmsg.ReadShareGroupState, kmsg.WriteShareGroupState, kmsg.DeleteShareGroupState, kmsg.ReadShareGroupStateSummary,
			kmsg.StreamsGroupHeartbeat, kmsg.StreamsGroupDescribe, kmsg.StreamsGroupTopologyDescriptionUpdate,
		},
	} {
		for _, key := range keys {
			cases = append(cases, kafkaCase{harmless: []error{refusal}, request: func(subject) kmsg.Request { return key.Request() }})
		}
	}
	return cases
}

// transactionCases come from a producer that does not hold the id, so they change nothing.
func transactionCases() []kafkaCase {
	const producer = 1 << 40
	stranger := []error{kerr.InvalidProducerIDMapping}
	return []kafkaCase{
		{needs: allOf(onTransaction(opWrite), onTopic(opWrite)), harmless: stranger, request: func(of subject) kmsg.Request {
			req := &kmsg.AddPartitionsToTxnRequest{TransactionalID: transactionID, ProducerID: producer, Topics: []kmsg.AddPartitionsToTxnRequestTopic{{Topic: of.topic, Partitions: []int32{0}}}}
			req.Transactions = []kmsg.AddPartitionsToTxnRequestTransaction{
				{TransactionalID: transactionID, ProducerID: producer, Topics: []kmsg.AddPartitionsToTxnRequestTransactionTopic{{Topic: of.topic, Partitions: []int32{0}}}},
			}
			return req
		}},
		{needs: allOf(onTransaction(opWrite), onGroup(opRead)), harmless: stranger, request: func(of subject) kmsg.Request {
			return &kmsg.AddOffsetsToTxnRequest{TransactionalID: transactionID, ProducerID: producer, Group: of.group}
		}},
		{needs: allOf(onTransaction(opWrite)), harmless: stranger, request: func(subject) kmsg.Request {
			return &kmsg.EndTxnRequest{TransactionalID: transactionID, ProducerID: producer}
		}},
		{needs: allOf(onTransaction(opWrite), onGroup(opRead), onTopic(opRead)), byID: 6, harmless: stranger, request: func(of subject) kmsg.Request {
			return &kmsg.TxnOffsetCommitRequest{TransactionalID: transactionID, ProducerID: producer, Group: of.group, Generation: -1, Topics: []kmsg.TxnOffsetCommitRequestTopic{{
				Topic: of.topic, TopicID: of.topicID, Partitions: []kmsg.TxnOffsetCommitRequestTopicPartition{{}},
			}}}
		}},
		{needs: anyOf(onCluster(opAlter), onCluster(kmsg.ACLOperationClusterAction)), request: func(of subject) kmsg.Request {
			return &kmsg.WriteTxnMarkersRequest{Markers: []kmsg.WriteTxnMarkersRequestMarker{{ProducerID: producer, Topics: []kmsg.WriteTxnMarkersRequestMarkerTopic{{Topic: of.topic, Partitions: []int32{0}}}}}}
		}},
		{needs: allOf(onTransaction(opDescribe)), harmless: []error{kerr.TransactionalIDNotFound}, request: func(subject) kmsg.Request {
			return &kmsg.DescribeTransactionsRequest{TransactionalIDs: []string{transactionID}}
		}},
		{request: func(subject) kmsg.Request { return kmsg.NewPtrListTransactionsRequest() }},
		{variant: "holding commits", needs: allOf(onCluster(kmsg.ACLOperationClusterAction)), request: func(subject) kmsg.Request {
			req := kmsg.NewPtrListTransactionsRequest()
			txn.Hold{Token: "table"}.Set(req)
			return req
		}},
		{variant: "holding compaction", needs: allOf(onCluster(kmsg.ACLOperationClusterAction)), request: func(subject) kmsg.Request {
			req := kmsg.NewPtrListTransactionsRequest()
			txn.CompactionHold{Hold: txn.Hold{Token: "table"}}.Set(req)
			return req
		}},
	}
}
