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
	streamsTopicsShape   = "[{ s 4 2 [{ s s }] }]"
	streamsTopologyShape = "?{ 4 [{ s [s] [s] " + streamsTopicsShape + " [s] " + streamsTopicsShape + " [{ [2] [2] [2] }] }] }"
	streamsTasksShape    = "[{ s [4] }] [{ s [4] }] [{ s [4] }]"
	streamsNodeShape     = "{ s 1 [s] s [s] [s] }"
)

func absentAPIs() []*api {
	return []*api{
		row(0, 0, "4", refusal(refuseUnregisterBroker)),
		row(0, 1, "s 4 4 16 [{ s s 2 }] 1@1+", refusal(refuseAddRaftVoter)),
		row(0, 0, "s 4 16", refusal(refuseRemoveRaftVoter)),
		row(0, 0, "4", refusal(refuseUnregisterController)),
		row(0, 0, "s [{ 16 [{ 4 4 8 }] }]", refusal(refuseInitializeShareGroupState)),
		row(0, 0, "s [{ 16 [{ 4 4 }] }]", refusal(refuseReadShareGroupState)),
		row(0, 1, "s [{ 16 [{ 4 4 4 8 4@1+ [{ 8 8 1 2 }] }] }]", refusal(refuseWriteShareGroupState)),
		row(0, 0, "s [{ 16 [{ 4 }] }]", refusal(refuseDeleteShareGroupState)),
		row(0, 1, "s [{ 16 [{ 4 4 }] }]", refusal(refuseReadShareGroupStateSummary)),
		row(0, 1, "s s 4 4 s s 4 "+streamsTopologyShape+" "+streamsTasksShape+" s ?{ s 2 } [{ s s }] [{ s 4 8 }] [{ s 4 8 }] 1", refusal(refuseStreamsHeartbeat)),
		row(0, 1, "[s] 1 1@1+", refusal(refuseStreamsDescribe)),
		row(0, 0, "s s 4 { [{ s ["+streamsNodeShape+"] }] [{ "+streamsNodeShape+" "+streamsNodeShape+" }] }", refusal(refuseStreamsTopology)),
	}
}

// refusal turns a function of the request alone into a handler.
func refusal[Q kmsg.Request](f func(Q) kmsg.Response) func(context.Context, *exchange, Q) {
	return func(_ context.Context, x *exchange, req Q) { x.reply(f(req)) }
}

func refuseUnregisterBroker(*kmsg.UnregisterBrokerRequest) kmsg.Response {
	return &kmsg.UnregisterBrokerResponse{ErrorCode: absentCode, ErrorMessage: new(noQuorum)}
}

func refuseAddRaftVoter(*kmsg.AddRaftVoterRequest) kmsg.Response {
	return &kmsg.AddRaftVoterResponse{ErrorCode: absentCode, ErrorMessage: new(noQuorum)}
}

func refuseRemoveRaftVoter(*kmsg.RemoveRaftVoterRequest) kmsg.Response {
	return &kmsg.RemoveRaftVoterResponse{ErrorCode: absentCode, ErrorMessage: new(noQuorum)}
}

func refuseUnregisterController(*kmsg.UnregisterControllerRequest) kmsg.Response {
	return &kmsg.UnregisterControllerResponse{ErrorCode: absentCode, ErrorMessage: new(noQuorum)}
}

func refuseStreamsHeartbeat(*kmsg.StreamsGroupHeartbeatRequest) kmsg.Response {
	return &kmsg.StreamsGroupHeartbeatResponse{ErrorCode: absentCode, ErrorMessage: new(noStreams)}
}

func refuseStreamsTopology(*kmsg.StreamsGroupTopologyDescriptionUpdateRequest) kmsg.Response {
	return &kmsg.StreamsGroupTopologyDescriptionUpdateResponse{ErrorCode: absentCode, ErrorMessage: new(noStreams)}
}

func refuseStreamsDescribe(req *kmsg.StreamsGroupDescribeRequest) kmsg.Response {
	resp := kmsg.NewPtrStreamsGroupDescribeResponse()
	message := new(noStreams)
	for _, name := range req.Groups {
		resp.Groups = append(resp.Groups, kmsg.StreamsGroupDescribeResponseGroup{Group: name, ErrorCode: absentCode, ErrorMessage: message})
	}
	return resp
}

func refuseInitializeShareGroupState(req *kmsg.InitializeShareGroupStateRequest) kmsg.Response {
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

func refuseReadShareGroupState(req *kmsg.ReadShareGroupStateRequest) kmsg.Response {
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

func refuseWriteShareGroupState(req *kmsg.WriteShareGroupStateRequest) kmsg.Response {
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

func refuseDeleteShareGroupState(req *kmsg.DeleteShareGroupStateRequest) kmsg.Response {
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

func refuseReadShareGroupStateSummary(req *kmsg.ReadShareGroupStateSummaryRequest) kmsg.Response {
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
