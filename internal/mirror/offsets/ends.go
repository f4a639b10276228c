package offsets

import (
	"context"
	"iter"
	"maps"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/base/dial"
	"github.com/raftsman/raftsman/internal/client/clientutil"
)

// ends are three offsets of a source partition, read in this order. Each may be unknown.
//
// A transaction's group offsets can be visible before its output has commit markers. If such offsets
// were copied, a forced promotion would abort the output and still skip the input.
type ends struct {
	written int64 // the high watermark
	marked  int64 // every transaction below it that had committed before the round has its marker
	final   int64 // the high watermark, which includes those markers
}

const readUncommitted, readCommitted = 0, 1

// readEnds fills in the ends of the reachable partitions. One that fails is not asked again.
func readEnds(ctx context.Context, client *kgo.Client, all map[partition]ends, reachable func(partition) bool) {
	var open kadm.TopicsSet
	written := listEnds(ctx, client, setOf(maps.Keys(all), reachable), readUncommitted)
	asked := setOf(maps.Keys(written), reachable)
	marked := listEnds(ctx, client, asked, readCommitted)
	for p, stable := range marked {
		if stable < written[p] {
			open.Add(p.topic, p.index)
		}
	}
	if len(open) > 0 {
		skipOngoing(ctx, client, open, written, marked)
	}
	for p, final := range listEnds(ctx, client, asked, readUncommitted) {
		_, wanted := all[p]
		if first, ok := written[p]; ok && wanted {
			all[p] = ends{first, marked[p], final}
		}
	}
}

func setOf(partitions iter.Seq[partition], keep func(partition) bool) (set kadm.TopicsSet) {
	for p := range partitions {
		if keep(p) {
			set.Add(p.topic, p.index)
		}
	}
	return set
}

// listEnds leaves out the partitions that fail.
func listEnds(ctx context.Context, client *kgo.Client, partitions kadm.TopicsSet, isolation int8) map[partition]int64 {
	if len(partitions) == 0 {
		return nil
	}
	req := kmsg.NewPtrListOffsetsRequest()
	req.IsolationLevel = isolation
	for topic, indexes := range partitions {
		t := kmsg.ListOffsetsRequestTopic{Topic: topic}
		for index := range indexes {
			p := kmsg.NewListOffsetsRequestTopicPartition()
			p.Partition, p.Timestamp = index, -1
			t.Partitions = append(t.Partitions, p)
		}
		req.Topics = append(req.Topics, t)
	}
	found := map[partition]int64{}
	for _, shard := range client.RequestSharded(ctx, req) {
		resp, ok := shard.Resp.(*kmsg.ListOffsetsResponse)
		if !ok {
			continue
		}
		for _, t := range resp.Topics {
			for _, p := range t.Partitions {
				if p.ErrorCode == 0 && p.Offset >= 0 {
					found[partition{t.Topic, p.Partition}] = p.Offset
				}
			}
		}
	}
	return found
}

// skipOngoing raises marked past the transactions that their coordinators have not decided, so that
// a long transaction delays no offsets. Where a request fails or ACLs hide a transaction, offsets
// wait for its end.
func skipOngoing(ctx context.Context, client *kgo.Client, open kadm.TopicsSet, written, marked map[partition]int64) {
	adm, ongoing := kadm.NewClient(client), map[int64]bool{}
	listing, cancel := dial.WithTimeout(ctx, listTimeout)
	defer cancel()
	listed, _ := adm.ListTransactions(listing, nil, []string{"Ongoing"})
	for _, t := range listed {
		ongoing[t.ProducerID] = true
	}
	described, _ := adm.DescribeProducers(ctx, open)
	described.EachPartition(func(d kadm.DescribedProducersPartition) {
		if p := (partition{d.Topic, d.Partition}); d.Err == nil {
			marked[p] = firstUnmarked(d, ongoing, written[p])
		}
	})
}

// firstUnmarked returns where the first open transaction begins that may have committed, or else end.
func firstUnmarked(d kadm.DescribedProducersPartition, ongoing map[int64]bool, end int64) int64 {
	if clientutil.Mirrored(d) { // the source's own mirror has waited for the markers
		return end
	}
	for id, producer := range d.ActiveProducers {
		if producer.CurrentTxnStartOffset >= 0 && !ongoing[id] {
			end = min(end, producer.CurrentTxnStartOffset)
		}
	}
	return end
}

// findTransactions sets r.transactional, as far as the source remembers its producers.
func (r *round) findTransactions(ctx context.Context, adm *kadm.Client) {
	asked := setOf(maps.Keys(r.running), func(p partition) bool { return !r.local[p].Synced && r.running[p].final > 0 })
	if len(asked) == 0 {
		return
	}
	r.transactional = map[partition]bool{}
	described, _ := adm.DescribeProducers(ctx, asked) // the next round asks again
	described.EachProducer(func(d kadm.DescribedProducer) {
		if d.CurrentTxnStartOffset >= 0 || d.CoordinatorEpoch >= 0 {
			r.transactional[partition{d.Topic, d.Partition}] = true
		}
	})
}
