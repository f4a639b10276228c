package kafka

import (
	"context"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/kafka/backend"
	"github.com/raftsman/raftsman/internal/security/auth"
)

// DescribeQuorum (key 55)
//
//	0    flexible
//	1    when voters fetched last: not known, none fetches from another
//	2    directories of voters and addresses of controllers: not told
//
// Kafka has the cluster's metadata in a log of its own, of which this tells; here
// etcd has it. The leader is the node that decides about the cluster, voters are
// those that would take over, and offsets are etcd's revision.
var describeQuorumAPI = declaration{
	handler:  synchronous((*controlServer).describeQuorum),
	versions: versions(0, 2),
	shape:    mustShape("[{ s [{ 4 }] }]"),
	area:     administrationArea,
	rule:     rule{cluster: auth.Describe},
	audit:    notAudited,
	route:    route{to: ToCustomRoute, repeatable: true},
	refusal:  noRefusal,
	confirm:  notForGroups,
	minority: respondsAsUsual,

	responseShape: mustShape("2 s@2+ [{ s [{ 4 2 s@2+ 4 4 8 [{ 4 16@2+ 8 8@1+ 8@1+ }] [{ 4 16@2+ 8 8@1+ 8@1+ }] }] }] [{ 4 [{ s s 2 }] }]@2+"),
}

const metadataTopic = "__cluster_metadata"

func (s *controlServer) describeQuorum(_ context.Context, x *exchange, req *kmsg.DescribeQuorumRequest) *kmsg.DescribeQuorumResponse {
	resp := kmsg.NewPtrDescribeQuorumResponse()
	if err := x.cluster(); err != nil {
		resp.ErrorCode, resp.ErrorMessage = codeOf(err), messageOf(err)
		return resp
	}
	known := len(req.Topics) == 1 && req.Topics[0].Topic == metadataTopic &&
		len(req.Topics[0].Partitions) == 1 && req.Topics[0].Partitions[0].Partition == 0
	for _, t := range req.Topics {
		rt := kmsg.NewDescribeQuorumResponseTopic()
		rt.Topic = t.Topic
		for _, p := range t.Partitions {
			rp := kmsg.NewDescribeQuorumResponseTopicPartition()
			if known {
				rp = describeMetadata(s.backend.Quorum())
			} else {
				rp.ErrorCode = kerr.UnknownTopicOrPartition.Code
			}
			rp.Partition = p.Partition
			rt.Partitions = append(rt.Partitions, rp)
		}
		resp.Topics = append(resp.Topics, rt)
	}
	return resp
}

func describeMetadata(q backend.Quorum) kmsg.DescribeQuorumResponseTopicPartition {
	rp := kmsg.NewDescribeQuorumResponseTopicPartition()
	rp.LeaderID = q.Leader
	rp.LeaderEpoch = q.Epoch
	rp.HighWatermark = q.Revision
	if q.Leader < 0 {
		rp.ErrorCode = kerr.LeaderNotAvailable.Code
		return rp
	}
	for _, node := range q.Voters {
		v := kmsg.NewDescribeQuorumResponseTopicPartitionReplicaState()
		v.ReplicaID = node
		v.LogEndOffset = q.Revision
		rp.CurrentVoters = append(rp.CurrentVoters, v)
	}
	return rp
}
