package kafka

import (
	"cmp"
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/kafka/backend"
	"github.com/raftsman/raftsman/internal/security/auth"
)

// AlterReplicaLogDirs (key 34) (KIP-113)
//
//	2    flexible
//
// A node has one directory, in which its replicas are already: a move there is
// done, and one to elsewhere is LOG_DIR_NOT_FOUND. A replica that another node
// has is REPLICA_NOT_AVAILABLE, unless it is being reassigned to this node.
var alterReplicaLogDirsAPI = declaration{
	handler:  synchronous((*controlServer).alterReplicaLogDirs),
	versions: versions(0, 2),
	shape:    mustShape("[{ s [{ s [4] }] }]"),
	area:     administrationArea,
	rule:     rule{cluster: auth.Alter}, // there is one directory, so nothing changes
	audit:    notAudited,
	route:    route{to: ToCustomRoute},
	refusal:  noRefusal,
	confirm:  notForGroups,
	minority: respondsAsUsual,

	responseShape: mustShape("4 [{ s [{ 4 2 }] }]"),
}

func (s *controlServer) alterReplicaLogDirs(_ context.Context, x *exchange, req *kmsg.AlterReplicaLogDirsRequest) *kmsg.AlterReplicaLogDirsResponse {
	in := make(map[string]map[backend.TopicPartition]bool) // the replicas of each directory
	for _, d := range s.backend.LogDirs() {
		in[d.Path] = make(map[backend.TopicPartition]bool, len(d.Replicas))
		for _, r := range d.Replicas {
			in[d.Path][r.TopicPartition] = true
		}
	}
	for _, m := range s.backend.Reassignments() {
		if slices.Contains(m.Replicas, s.backend.NodeID()) {
			for _, replicas := range in {
				replicas[m.TopicPartition] = true
			}
		}
	}
	denied := x.cluster()
	resp := kmsg.NewPtrAlterReplicaLogDirsResponse()
	at := make(map[string]int) // topics in the response
	for i := range req.Dirs {
		d := &req.Dirs[i]
		for j := range d.Topics {
			name := d.Topics[j].Topic
			place, known := at[name]
			if !known {
				place = len(resp.Topics)
				at[name] = place
				rt := kmsg.NewAlterReplicaLogDirsResponseTopic()
				rt.Topic = name
				resp.Topics = append(resp.Topics, rt)
			}
			for _, index := range d.Topics[j].Partitions {
				rp := kmsg.NewAlterReplicaLogDirsResponseTopicPartition()
				rp.Partition = index
				rp.ErrorCode = codeOf(cmp.Or(denied, s.inLogDir(in, d.Dir, backend.TopicPartition{Topic: name, Index: index})))
				resp.Topics[place].Partitions = append(resp.Topics[place].Partitions, rp)
			}
		}
	}
	return resp
}

// inLogDir says why a replica can't be moved to a directory; nil: it is there.
func (s *controlServer) inLogDir(in map[string]map[backend.TopicPartition]bool, dir string, p backend.TopicPartition) error {
	replicas, known := in[dir]
	if !known {
		return kerr.LogDirNotFound
	}
	if replicas[p] {
		return nil
	}
	if t, ok := s.backend.Topic(p.Topic); !ok || p.Index < 0 || int(p.Index) >= len(t.Partitions) {
		return kerr.UnknownTopicOrPartition
	}
	return kerr.ReplicaNotAvailable
}
