package kafka

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/kafka/backend"
	"github.com/raftsman/raftsman/internal/security/auth"
)

// DescribeLogDirs (key 35) (KIP-113)
//
//	2    flexible
//	3    an error of the whole response
//	4    size and free bytes of the directory's file system (KIP-827)
//	5    whether the directory is cordoned (KIP-1066)
//
// A node has one directory and tells of its own replicas. Sizes are of record
// batches in segments; what waits in the write-ahead log for its segment is not
// counted. Null topics are all.
var describeLogDirsAPI = declaration{
	handler:  synchronous((*controlServer).describeLogDirs),
	versions: versions(0, 5),
	shape:    mustShape("[{ s [4] }]"),
	area:     administrationArea,
	rule:     rule{cluster: auth.Describe},
	audit:    notAudited,
	route:    route{to: ToCustomRoute},
	refusal:  noRefusal,
	confirm:  notForGroups,
	minority: respondsAsUsual,

	responseShape: mustShape("4 2@3+ [{ 2 s [{ s [{ 4 8 8 1 }] }] 8@4+ 8@4+ 1@5+ }]"),
}

func (s *controlServer) describeLogDirs(_ context.Context, x *exchange, req *kmsg.DescribeLogDirsRequest) *kmsg.DescribeLogDirsResponse {
	resp := kmsg.NewPtrDescribeLogDirsResponse()
	resp.ErrorCode = codeOf(x.cluster())
	if resp.ErrorCode != 0 {
		return resp
	}
	var wanted map[backend.TopicPartition]bool
	if req.Topics != nil {
		wanted = make(map[backend.TopicPartition]bool)
		for i := range req.Topics {
			for _, p := range req.Topics[i].Partitions {
				wanted[backend.TopicPartition{Topic: req.Topics[i].Topic, Index: p}] = true
			}
		}
	}
	for _, d := range s.backend.LogDirs() {
		rd := kmsg.NewDescribeLogDirsResponseDir()
		rd.Dir = d.Path
		rd.TotalBytes = d.Total
		rd.UsableBytes = d.Usable
		rd.IsCordoned = d.Cordoned
		topics := make(map[string]int)
		for _, r := range d.Replicas {
			if wanted != nil && !wanted[r.TopicPartition] {
				continue
			}
			at, known := topics[r.Topic]
			if !known {
				at = len(rd.Topics)
				topics[r.Topic] = at
				rt := kmsg.NewDescribeLogDirsResponseDirTopic()
				rt.Topic = r.Topic
				rd.Topics = append(rd.Topics, rt)
			}
			rp := kmsg.NewDescribeLogDirsResponseDirTopicPartition()
			rp.Partition = r.Index
			rp.Size = r.Size
			rp.OffsetLag = r.Lag
			rd.Topics[at].Partitions = append(rd.Topics[at].Partitions, rp)
		}
		resp.Dirs = append(resp.Dirs, rd)
	}
	return resp
}
