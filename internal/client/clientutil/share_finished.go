package clientutil

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/raftsman/raftsman/internal/client/tagged"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// ShareProgress is ShareOffsets for a copy of the groups. The Metadata of each offset is a share.Finished, which
// SetShareOffsets takes. Kafka and earlier releases leave it unknown.
func ShareProgress(ctx context.Context, client *kgo.Client, names []string) map[string]GroupOffsets {
	const atOnce = 20 // groups with share.MaxFinished fit into a client's largest response
	all := make(map[string]GroupOffsets, len(names))
	for some := range slices.Chunk(names, atOnce) {
		req := kmsg.DescribeShareGroupOffsetsRequest{Groups: make([]kmsg.DescribeShareGroupOffsetsRequestGroup, len(some))}
		for i, name := range some {
			req.Groups[i].GroupID = name
			tagged.WantFinished.Mark(&req.Groups[i])
		}
		var failed error
		for _, shard := range client.RequestSharded(ctx, &req) {
			if failed = cmp.Or(failed, shard.Err); shard.Err == nil {
				for _, g := range shard.Resp.(*kmsg.DescribeShareGroupOffsetsResponse).Groups {
					all[g.GroupID] = progressOf(g)
				}
			}
		}
		for _, name := range some {
			o, responded := all[name]
			if !responded {
				o.Err = cmp.Or[error](failed, kerr.CoordinatorNotAvailable)
			}
			if errors.Is(o.Err, kerr.GroupIDNotFound) || lacksAPI(o.Err) {
				o.Err = nil
			}
			all[name] = o
		}
	}
	return all
}

func progressOf(g kmsg.DescribeShareGroupOffsetsResponseGroup) GroupOffsets {
	all := GroupOffsets{At: kadm.OffsetResponses{}, Err: kerr.ErrorForCode(g.ErrorCode)}
	for _, t := range g.Topics {
		for _, p := range t.Partitions {
			o := kadm.Offset{Topic: t.Topic, Partition: p.Partition, At: -1, LeaderEpoch: -1}
			if p.ErrorCode == 0 {
				finished, _ := tagged.Finished.Get(&p)
				o.At = p.StartOffset
				o.Metadata = string(finished)
			}
			if tagged.Reopens.In(&p) {
				all.Reopens.Add(t.Topic, p.Partition)
			}
			all.At.Add(kadm.OffsetResponse{Offset: o, Err: kerr.ErrorForCode(p.ErrorCode)})
		}
	}
	return all
}
