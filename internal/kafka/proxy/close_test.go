package proxy_test

import (
	"net"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/testkit/testcluster"
	"github.com/raftsman/raftsman/internal/testkit/testwait"
)

// Producers write with acks=0 and close at once. One of them has a batch refused, and one
// leaves a response unread.
func TestProducersThatCloseAtOnce(t *testing.T) {
	t.Parallel()
	c := testcluster.Start(t, 1, nil)
	addr, _ := gateway(t, c, nil)
	adm := kadm.NewClient(c.Client())
	for topic, addr := range map[string]string{"gateway": addr, "node": c.Brokers()[0]} {
		if _, err := adm.CreateTopic(t.Context(), 1, 1, nil, topic); err != nil {
			t.Fatal(err)
		}
		led(t, adm, topic, 1)
		produce := func(batch []byte) kmsg.Request {
			req := kmsg.NewPtrProduceRequest()
			req.Version, req.Topics = 7, []kmsg.ProduceRequestTopic{{Topic: topic, Partitions: []kmsg.ProduceRequestTopicPartition{{Records: batch}}}}
			return req
		}
		const each = 200
		good, refused := produce(testcluster.Batch(nil, "v")), produce(testcluster.Batch(func(b *kmsg.RecordBatch) { b.Attributes = 1 }, "v"))
		firsts := []kmsg.Request{nil, refused, kmsg.NewPtrApiVersionsRequest()}
		for _, first := range firsts {
			var frames []byte
			if first != nil {
				frames = new(kmsg.RequestFormatter).AppendRequest(nil, first, 0)
			}
			for range each {
				frames = append(frames, new(kmsg.RequestFormatter).AppendRequest(nil, good, 0)...)
			}
			conn, err := net.Dial("tcp", addr)
			if err != nil {
				t.Fatal(err)
			}
			if _, err := conn.Write(frames); err != nil {
				t.Fatal(err)
			}
			conn.Close()
		}
		testwait.True(t, "all records through the "+topic, func() bool {
			ends, err := adm.ListEndOffsets(t.Context(), topic)
			return err == nil && ends[topic][0].Offset == int64(len(firsts)*each)
		})
	}
}
