package backup

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"
	"uuid"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/testkit/testcluster"
	"github.com/raftsman/raftsman/internal/testkit/testwait"
	"github.com/raftsman/raftsman/pkg/node"
)

// fullNode leads a partition with a batch at offset 0 and one at 5. Its memory for
// answers has room for the second one only from a time on.
type fullNode struct{ until time.Time }

func (n fullNode) Request(_ context.Context, req kmsg.Request) (kmsg.Response, error) {
	if req.Key() == kmsg.ListOffsets.Int16() {
		return listed(0), nil
	}
	resp := kmsg.NewPtrFetchResponse()
	topic := kmsg.NewFetchResponseTopic()
	for _, p := range req.(*kmsg.FetchRequest).Topics[0].Partitions {
		r := kmsg.NewFetchResponseTopicPartition()
		r.HighWatermark = 10
		switch full := time.Now().Before(n.until); {
		case p.FetchOffset == 0:
			r.RecordBatches = encoded(0, 5, 10)
		case !full:
			r.RecordBatches = encoded(5, 5, 10)
		default:
			time.Sleep(fetchWait * time.Millisecond)
		}
		topic.Partitions = append(topic.Partitions, r)
	}
	resp.Topics = append(resp.Topics, topic)
	return resp, nil
}

// TestEmptyAnswers: a node that has no memory for an answer says nothing about what is left.
func TestEmptyAnswers(t *testing.T) {
	place, err := Open(t.TempDir(), PlaceOptions{})
	if err != nil {
		t.Fatal(err)
	}
	for _, full := range []time.Duration{patience / 2, 2 * patience} {
		synctest.Test(t, func(t *testing.T) {
			node := fullNode{time.Now().Add(full)}
			c := creator{findings: new(findings), place: place, opts: CreateOptions{ObjectBytes: MinObjectBytes}, src: &source{
				broker: func(int32) kmsg.Requestor { return node }, leaders: map[string]map[int32]int32{"t": {0: 1}},
			}}
			c.opts.begin()
			w := partWriter{creator: &c, topic: Topic{Name: "t", ID: uuid.New().String()}, part: Part{End: 10}}
			err := w.copy(t.Context())
			if got := w.part.totals(); (err == nil) != (full < patience) || err == nil && got.Batches != 2 {
				t.Errorf("full for %v: %d batches, %v", full, got.Batches, err)
			}
		})
	}
}

// TestCompactedMeanwhile: a key that has a record all the time has one in the backup, though
// compaction removes the one that was there when the backup began.
func TestCompactedMeanwhile(t *testing.T) {
	t.Parallel()
	ctx := t.Context()
	c := testcluster.Start(t, 1, func(cfg *node.Config) { cfg.UpkeepInterval = 50 * time.Millisecond })
	client := c.Client()
	text := func(s string) *string { return &s }
	if _, err := kadm.NewClient(client).CreateTopic(ctx, 1, -1, map[string]*string{
		"cleanup.policy": text("compact"), "segment.ms": text("1"), "min.cleanable.dirty.ratio": text("0"),
	}, "table"); err != nil {
		t.Fatal(err)
	}
	now := time.Now()
	put := func(value string) {
		t.Helper()
		now = now.Add(time.Second)
		if err := client.ProduceSync(ctx, &kgo.Record{Topic: "table", Key: []byte("k"), Value: []byte(value), Timestamp: now}).FirstErr(); err != nil {
			t.Fatal(err)
		}
	}
	put("1")
	inner, err := Open(t.TempDir(), PlaceOptions{})
	if err != nil {
		t.Fatal(err)
	}
	place := &watched{Place: inner, fail: fails(1)} // when it knows where the partition ends
	if _, err := Create(ctx, place, client, CreateOptions{}); !errors.Is(err, errInterrupted) {
		t.Fatal(err)
	}
	place.setFail(nil)
	put("2")
	testwait.True(t, "the first record to be removed", func() bool { return read(t, client, "table", nil)[0].records == 1 })
	m, err := Create(ctx, place, client, CreateOptions{})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := Restore(ctx, place, m, client, caller(c), RestoreOptions{Rename: map[string]string{"table": "again"}}); err != nil {
		t.Fatal(err)
	}
	if got := read(t, client, "again", nil)[0]; got.records != 1 {
		t.Errorf("the key has %d records up to %d", got.records, got.end)
	}
}
