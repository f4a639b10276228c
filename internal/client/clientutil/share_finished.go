package clientutil

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/model/share"
)

// tagFinished is a tagged field with a partition's share.Finished, in DescribeShareGroupOffsets responses and
// AlterShareGroupOffsets requests. An empty one in a group of a DescribeShareGroupOffsets request asks for it.
const tagFinished = 10003

// tagReopens is an empty field beside tagFinished in a response.
const tagReopens = 10013

// SetReopens adds a partition to GroupOffsets.Reopens.
func SetReopens(p *kmsg.DescribeShareGroupOffsetsResponseGroupTopicPartition) {
	p.UnknownTags.Set(tagReopens, nil)
}

// AsksFinished reports whether a request is one of ShareProgress.
func AsksFinished(g *kmsg.DescribeShareGroupOffsetsRequestGroup) bool {
	return hasTag(&g.UnknownTags, tagFinished)
}

// SetFinished adds a known set to a partition's tags.
func SetFinished(tags *kmsg.Tags, f share.Finished) {
	if f != "" {
		tags.Set(tagFinished, []byte(f))
	}
}

// FinishedOf returns the value of SetFinished.
func FinishedOf(tags *kmsg.Tags) share.Finished {
	value, _ := tagValue(tags, tagFinished)
	return share.Finished(value)
}

// ShareProgress is ShareOffsets for a copy of the groups. The Metadata of each offset is a share.Finished, which
// SetShareOffsets takes. Kafka and earlier releases leave it unknown.
func ShareProgress(ctx context.Context, client *kgo.Client, names []string) map[string]GroupOffsets {
	const atOnce = 20 // groups with share.MaxFinished fit into a client's largest response
	all := make(map[string]GroupOffsets, len(names))
	for some := range slices.Chunk(names, atOnce) {
		req := kmsg.DescribeShareGroupOffsetsRequest{Groups: make([]kmsg.DescribeShareGroupOffsetsRequestGroup, len(some))}
		for i, name := range some {
			req.Groups[i].GroupID = name
			req.Groups[i].UnknownTags.Set(tagFinished, nil)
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
				o.At, o.Metadata = p.StartOffset, string(FinishedOf(&p.UnknownTags))
			}
			if hasTag(&p.UnknownTags, tagReopens) {
				all.Reopens.Add(t.Topic, p.Partition)
			}
			all.At.Add(kadm.OffsetResponse{Offset: o, Err: kerr.ErrorForCode(p.ErrorCode)})
		}
	}
	return all
}
