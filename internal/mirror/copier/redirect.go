package copier

import (
	"context"
	"maps"
	"math/rand/v2"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// A reply is a feed's part of its leader's response.
type reply struct {
	feed *feed
	part *kmsg.FetchResponseTopicPartition
}

// redirected reports whether a leader has named a follower to read from (KIP-392).
func redirected(p *kmsg.FetchResponseTopicPartition) bool {
	return p.ErrorCode == 0 && p.PreferredReadReplica >= 0
}

// readFollowers adds their followers' records to the replies that are redirected. The leader still gives the
// log's bounds, and a follower serves only what is committed in the same epoch. After a failure a reply stays
// empty, and probeStuck reports that if it lasts.
func (c *connection) readFollowers(ctx context.Context, replies []reply, size int32) {
	byNode := map[int32][]reply{}
	for _, r := range replies {
		if offset, _ := r.feed.wants(0); redirected(r.part) && len(r.part.RecordBatches) == 0 && offset < r.part.HighWatermark {
			byNode[r.part.PreferredReadReplica] = append(byNode[r.part.PreferredReadReplica], r)
		}
	}
	for _, node := range slices.Sorted(maps.Keys(byNode)) {
		req, some, asked := newFetch(), byNode[node], map[sourceKey]reply{}
		req.MaxBytes, req.MaxWaitMillis = max(size/int32(len(byNode)), 1), int32(maxWait.Milliseconds())
		first := rand.IntN(len(some))
		for _, r := range slices.Concat(some[first:], some[:first]) {
			offset, maxBytes := r.feed.wants(size)
			addPartition(req, r.feed, offset, maxBytes)
			asked[sourceKey{r.feed.topicID, r.feed.index}] = r
		}
		resp, err := req.RequestWith(ctx, c.client.Broker(int(node)))
		if err != nil {
			continue
		}
		if resp.ThrottleMillis > 0 {
			c.throttle.adapt(resp, size, 0)
		}
		for _, t := range resp.Topics {
			for _, p := range t.Partitions {
				if r, ok := asked[sourceKey{t.TopicID, p.Partition}]; ok && p.ErrorCode == 0 {
					r.part.RecordBatches = p.RecordBatches
				}
			}
		}
	}
}
