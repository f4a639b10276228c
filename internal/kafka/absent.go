package kafka

import (
	"context"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Kafka advertises the APIs of features that are turned off, and answers them with UNSUPPORTED_VERSION.
// So does raftsman for features that it lacks: tools infer a release from the whole list of APIs, and
// one missing key makes it an old one.
//
//	64, 80, 81, 94   the members of a KRaft quorum
//	83-87            the state of share groups, between Kafka's brokers
//	88, 89, 93       Streams groups

var absentCode = kerr.UnsupportedVersion.Code

const (
	noQuorum  = "raftsman has no KRaft quorum: start a node to add it, and remove one with raftsman node decommission"
	noStreams = "raftsman has no Streams groups: use group.protocol=classic"
)

const (
	streamsTopicsShape    = "[{ s 4 2 [{ s s }] }]"
	streamsTopologyShape  = "?{ 4 [{ s [s] [s] " + streamsTopicsShape + " [s] " + streamsTopicsShape + " [{ [2] [2] [2] }] }] }"
	streamsTasksShape     = "[{ s [4] }] [{ s [4] }] [{ s [4] }]"
	streamsNodeShape      = "{ s 1 [s] s [s] [s] }"
	streamsHeartbeatShape = "s s 4 4 s s 4 " + streamsTopologyShape + " " + streamsTasksShape + " s ?{ s 2 } [{ s s }] [{ s 4 8 }] [{ s 4 8 }] 1"
	streamsUpdateShape    = "s s 4 { [{ s [" + streamsNodeShape + "] }] [{ " + streamsNodeShape + " " + streamsNodeShape + " }] }"
)

var (
	unregisterBrokerAPI           = alwaysRefused(versions(0, 0), "4", refuseUnregisterBroker)
	addRaftVoterAPI               = alwaysRefused(versions(0, 1), "s 4 4 16 [{ s s 2 }] 1@1+", refuseAddRaftVoter)
	removeRaftVoterAPI            = alwaysRefused(versions(0, 0), "s 4 16", refuseRemoveRaftVoter)
	unregisterControllerAPI       = alwaysRefused(versions(0, 0), "4", refuseUnregisterController)
	initializeShareGroupStateAPI  = alwaysRefused(versions(0, 0), "s [{ 16 [{ 4 4 8 }] }]", refuseInitializeShareGroupState)
	readShareGroupStateAPI        = alwaysRefused(versions(0, 0), "s [{ 16 [{ 4 4 }] }]", refuseReadShareGroupState)
	writeShareGroupStateAPI       = alwaysRefused(versions(0, 1), "s [{ 16 [{ 4 4 4 8 4@1+ [{ 8 8 1 2 }] }] }]", refuseWriteShareGroupState)
	deleteShareGroupStateAPI      = alwaysRefused(versions(0, 0), "s [{ 16 [{ 4 }] }]", refuseDeleteShareGroupState)
	readShareGroupStateSummaryAPI = alwaysRefused(versions(0, 1), "s [{ 16 [{ 4 4 }] }]", refuseReadShareGroupStateSummary)
	streamsHeartbeatAPI           = alwaysRefused(versions(0, 1), streamsHeartbeatShape, refuseStreamsHeartbeat)
	streamsDescribeAPI            = alwaysRefused(versions(0, 1), "[s] 1 1@1+", refuseStreamsDescribe)
	streamsTopologyAPI            = alwaysRefused(versions(0, 0), streamsUpdateShape, refuseStreamsTopology)
)

// alwaysRefused declares an API whose requests all fail. It needs a login, and no ACL.
func alwaysRefused[Q kmsg.Request](advertised versionRange, shape string, refuse func(*exchange, Q) kmsg.Response) declaration {
	return declaration{
		handler:  newHandler(func(_ context.Context, x *exchange, req Q) { x.reply(refuse(x, req)) }),
		versions: advertised,
		shape:    mustShape(shape),
		area:     alwaysRefusedArea,
		rule:     rule{anyCaller: true},
		audit:    notAudited,
		route:    route{to: ToAnyNode},
		refusal:  noRefusal,
		confirm:  notForGroups,
		minority: respondsAsUsual,
	}
}

func refuseUnregisterBroker(_ *exchange, _ *kmsg.UnregisterBrokerRequest) kmsg.Response {
	return &kmsg.UnregisterBrokerResponse{ErrorCode: absentCode, ErrorMessage: new(noQuorum)}
}

func refuseAddRaftVoter(_ *exchange, _ *kmsg.AddRaftVoterRequest) kmsg.Response {
	return &kmsg.AddRaftVoterResponse{ErrorCode: absentCode, ErrorMessage: new(noQuorum)}
}

func refuseRemoveRaftVoter(_ *exchange, _ *kmsg.RemoveRaftVoterRequest) kmsg.Response {
	return &kmsg.RemoveRaftVoterResponse{ErrorCode: absentCode, ErrorMessage: new(noQuorum)}
}

func refuseUnregisterController(_ *exchange, _ *kmsg.UnregisterControllerRequest) kmsg.Response {
	return &kmsg.UnregisterControllerResponse{ErrorCode: absentCode, ErrorMessage: new(noQuorum)}
}

func refuseStreamsHeartbeat(_ *exchange, _ *kmsg.StreamsGroupHeartbeatRequest) kmsg.Response {
	return &kmsg.StreamsGroupHeartbeatResponse{ErrorCode: absentCode, ErrorMessage: new(noStreams)}
}

func refuseStreamsTopology(_ *exchange, _ *kmsg.StreamsGroupTopologyDescriptionUpdateRequest) kmsg.Response {
	return &kmsg.StreamsGroupTopologyDescriptionUpdateResponse{ErrorCode: absentCode, ErrorMessage: new(noStreams)}
}

func refuseStreamsDescribe(_ *exchange, req *kmsg.StreamsGroupDescribeRequest) kmsg.Response {
	resp := kmsg.NewPtrStreamsGroupDescribeResponse()
	message := new(noStreams)
	for _, name := range req.Groups {
		resp.Groups = append(resp.Groups, kmsg.StreamsGroupDescribeResponseGroup{Group: name, ErrorCode: absentCode, ErrorMessage: message})
	}
	return resp
}

func refuseInitializeShareGroupState(_ *exchange, req *kmsg.InitializeShareGroupStateRequest) kmsg.Response {
	resp := kmsg.NewPtrInitializeShareGroupStateResponse()
	for _, t := range req.Topics {
		rt := kmsg.InitializeShareGroupStateResponseTopic{TopicID: t.TopicID}
		for _, p := range t.Partitions {
			rt.Partitions = append(rt.Partitions, kmsg.InitializeShareGroupStateResponseTopicPartition{Partition: p.Partition, ErrorCode: absentCode})
		}
		resp.Topics = append(resp.Topics, rt)
	}
	return resp
}

func refuseReadShareGroupState(_ *exchange, req *kmsg.ReadShareGroupStateRequest) kmsg.Response {
	resp := kmsg.NewPtrReadShareGroupStateResponse()
	for _, t := range req.Topics {
		rt := kmsg.ReadShareGroupStateResponseTopic{TopicID: t.TopicID}
		for _, p := range t.Partitions {
			rt.Partitions = append(rt.Partitions, kmsg.ReadShareGroupStateResponseTopicPartition{Partition: p.Partition, ErrorCode: absentCode})
		}
		resp.Topics = append(resp.Topics, rt)
	}
	return resp
}

func refuseWriteShareGroupState(_ *exchange, req *kmsg.WriteShareGroupStateRequest) kmsg.Response {
	resp := kmsg.NewPtrWriteShareGroupStateResponse()
	for _, t := range req.Topics {
		rt := kmsg.WriteShareGroupStateResponseTopic{TopicID: t.TopicID}
		for _, p := range t.Partitions {
			rt.Partitions = append(rt.Partitions, kmsg.WriteShareGroupStateResponseTopicPartition{Partition: p.Partition, ErrorCode: absentCode})
		}
		resp.Topics = append(resp.Topics, rt)
	}
	return resp
}

func refuseDeleteShareGroupState(_ *exchange, req *kmsg.DeleteShareGroupStateRequest) kmsg.Response {
	resp := kmsg.NewPtrDeleteShareGroupStateResponse()
	for _, t := range req.Topics {
		rt := kmsg.DeleteShareGroupStateResponseTopic{TopicID: t.TopicID}
		for _, p := range t.Partitions {
			rt.Partitions = append(rt.Partitions, kmsg.DeleteShareGroupStateResponseTopicPartition{Partition: p.Partition, ErrorCode: absentCode})
		}
		resp.Topics = append(resp.Topics, rt)
	}
	return resp
}

func refuseReadShareGroupStateSummary(_ *exchange, req *kmsg.ReadShareGroupStateSummaryRequest) kmsg.Response {
	resp := kmsg.NewPtrReadShareGroupStateSummaryResponse()
	for _, t := range req.Topics {
		rt := kmsg.ReadShareGroupStateSummaryResponseTopic{TopicID: t.TopicID}
		for _, p := range t.Partitions {
			rt.Partitions = append(rt.Partitions, kmsg.ReadShareGroupStateSummaryResponseTopicPartition{Partition: p.Partition, ErrorCode: absentCode})
		}
		resp.Topics = append(resp.Topics, rt)
	}
	return resp
}
