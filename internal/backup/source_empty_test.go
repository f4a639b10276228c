package backup

import (
	"context"
	"testing"
	"testing/synctest"
	"time"
	"uuid"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func listed(offset int64) kmsg.Response {
	return &kmsg.ListOffsetsResponse{Topics: []kmsg.ListOffsetsResponseTopic{{Partitions: []kmsg.ListOffsetsResponseTopicPartition{{Offset: offset}}}}}
}

// coldNode leads a partition with batches of five records up to offset 10. Before a time, it gives
// nothing but an error code, which may be 0, from offset cold on. It finds no greatest timestamp.
type coldNode struct {
	cold, localStart int64
	code             int16
	until            time.Time
}

func (n coldNode) Request(_ context.Context, req kmsg.Request) (kmsg.Response, error) {
	if list, ok := req.(*kmsg.ListOffsetsRequest); ok {
		if list.Topics[0].Partitions[0].Timestamp == listEarliestLocal {
			return listed(n.localStart), nil
		}
		return listed(-1), nil
	}
	var topic kmsg.FetchResponseTopic
	for _, p := range req.(*kmsg.FetchRequest).Topics[0].Partitions {
		r := kmsg.FetchResponseTopicPartition{HighWatermark: 10}
		if p.FetchOffset >= n.cold && time.Now().Before(n.until) {
			r.ErrorCode = n.code
			time.Sleep(fetchWait * time.Millisecond)
		} else {
			r.RecordBatches = encoded(p.FetchOffset/5*5, 5, 10)
		}
		topic.Partitions = append(topic.Partitions, r)
	}
	return &kmsg.FetchResponse{Topics: []kmsg.FetchResponseTopic{topic}}, nil
}

func (n coldNode) source(coldFor time.Duration) *source {
	n.until = time.Now().Add(coldFor)
	return &source{broker: func(int32) kmsg.Requestor { return n }, leaders: map[string]map[int32]int32{"t": {0: 1}}}
}

func TestColdOffsetsAreAwaited(t *testing.T) {
	last, err := describe(encoded(5, 5, 10))
	noError(t, err)
	synctest.Test(t, func(t *testing.T) {
		topic := Topic{Name: "t", ID: uuid.New().String()}
		for _, node := range []coldNode{{cold: 0, localStart: 10}, {cold: 5, localStart: 10}} {
			for coldFor, ok := range map[time.Duration]bool{patience / 2: true, 2 * patience: false} {
				c := creator{findings: new(findings), place: tempPlace(t), opts: CreateOptions{ObjectBytes: MinObjectBytes}, src: node.source(coldFor)}
				c.opts.begin()
				w := partWriter{creator: &c, topic: topic, part: Part{End: 10}}
				if err := w.copy(t.Context()); (err == nil) != ok || ok && w.part.totals().Batches != 2 {
					t.Errorf("cold from %d for %v: copied %+v, %v", node.cold, coldFor, w.part.totals(), err)
				}
				if same, _, err := node.source(coldFor).holds(t.Context(), "t", topic.ID, 0, last, true); (err == nil) != ok || same != ok {
					t.Errorf("cold from %d for %v: holds %t, %v", node.cold, coldFor, same, err)
				}
			}
			node.localStart = 0
			if same, _, err := node.source(time.Hour).holds(t.Context(), "t", topic.ID, 0, last, true); same || err != nil {
				t.Errorf("no batches from %d: holds %t, %v", node.cold, same, err)
			}
		}
		_, _, _, err := coldNode{code: kerr.KafkaStorageError.Code}.source(time.Hour).fetchOnce(t.Context(), "t", topic.ID, 0, 0)
		if wantError(t, err, "cluster health"); final(err) {
			t.Error("a storage error is not retried")
		}
	})
}
