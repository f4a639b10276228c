package testcluster

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/testkit/testwait"
	"github.com/raftsman/raftsman/pkg/node"
)

var promptly = testwait.Within(30 * time.Second)

// troubled is three nodes with producers and a consumer of the topic "numbers", which must not
// notice what happens to etcd. New clients use the topic "side".
type troubled struct {
	*operated
	load     []*writer
	consumed atomic.Int64
}

func startTroubled(t *testing.T, tunes ...func(*node.Config)) *troubled {
	t.Helper()
	x := &troubled{operated: startOperated(t, 3, tunes...)}
	x.createTopic("numbers", 1)
	x.createTopic("side", 4)
	x.load = x.writers("numbers", 1, 0, 25*time.Millisecond)
	consumer := x.Client(kgo.ConsumeTopics("numbers"))
	var consuming sync.WaitGroup
	consuming.Go(func() {
		if err := x.consume(consumer); !errors.Is(err, context.Canceled) {
			t.Error(err)
		}
	})
	t.Cleanup(consuming.Wait)
	x.serves()
	x.awaitRegistered()
	x.forgetLogs()
	return x
}

// consume checks all offsets, and the values of the idempotent producer, until the test ends.
func (x *troubled) consume(client *kgo.Client) error {
	for next := 0; ; {
		fetches := client.PollFetches(x.t.Context())
		if err := fetches.Err(); err != nil {
			return err
		}
		for r := range fetches.RecordsAll() {
			if want := x.consumed.Add(1) - 1; r.Offset != want {
				return fmt.Errorf("the consumer got offset %d, want %d", r.Offset, want)
			}
			if number, ok := strings.CutPrefix(string(r.Value), x.load[0].name); ok {
				if number != fmt.Sprintf(" %d ", next) {
					return fmt.Errorf("offset %d holds %q, want number %d", r.Offset, r.Value, next)
				}
				next++
			}
		}
	}
}

func (x *troubled) awaitConsumer() {
	x.t.Helper()
	last := x.load[0].lastAcked()
	promptly.True(x.t, fmt.Sprint("the consumer to reach offset ", last), func() bool { return x.consumed.Load() > last })
}

// serves checks that the running clients make progress, and new clients that know only one of the given nodes.
func (x *troubled) serves(via ...int32) {
	x.t.Helper()
	before := x.load[0].lastAcked()
	fresh(x.t, "of the load", x.load)
	promptly.True(x.t, "100 more records", func() bool { return x.load[0].lastAcked() > before+100 })
	x.awaitConsumer()
	for _, id := range via {
		x.roundTrip(id)
		x.roundTrip(id, kgo.DisableIdempotentWrite())
	}
}

func (x *troubled) roundTrip(via int32, opts ...kgo.Opt) {
	x.t.Helper()
	ctx, cancel := context.WithTimeout(x.t.Context(), promptly.Limit)
	defer cancel()
	seed, value := kgo.SeedBrokers(x.Kafka[via-1]), time.Now().String()
	producer := x.Client(append(opts, seed, kgo.RecordPartitioner(kgo.ManualPartitioner()))...)
	defer producer.Close()
	unread := make(map[int32]kgo.Offset)
	for p := range int32(4) {
		r, err := producer.ProduceSync(ctx, &kgo.Record{Topic: "side", Partition: p, Value: []byte(value)}).First()
		mustSucceed(x.t, err)
		unread[p] = kgo.NewOffset().At(r.Offset)
	}
	consumer := x.Client(seed, kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{"side": unread}))
	defer consumer.Close()
	for n := 0; n < len(unread); {
		fetches := consumer.PollFetches(ctx)
		mustSucceed(x.t, fetches.Err())
		for r := range fetches.RecordsAll() {
			if n++; string(r.Value) != value {
				x.t.Fatalf("side/%d holds %q, want %q", r.Partition, r.Value, value)
			}
		}
	}
}

// placement returns all assignments, leaders and leader epochs.
func (x *troubled) placement() string {
	x.t.Helper()
	topics, err := x.admin(x.t).ListTopics(x.t.Context(), "numbers", "side")
	mustSucceed(x.t, errors.Join(err, topics.Error()))
	text := fmt.Sprintln(x.values("assignments/"))
	for _, topic := range topics.Sorted() {
		for _, p := range topic.Partitions.Sorted() {
			text += fmt.Sprintf("%s/%d: leader %d, epoch %d\n", p.Topic, p.Partition, p.Leader, p.LeaderEpoch)
		}
	}
	return text
}

func (x *troubled) servesUnmoved(before string) {
	x.t.Helper()
	pass(x.t, 3*time.Second) // for the controller to react
	x.serves(1, 2, 3)
	if after := x.placement(); after != before {
		x.t.Errorf("the placement changed from\n%s\nto\n%s", before, after)
	}
}

// end checks that the cluster has recovered and lost nothing.
func (x *troubled) end() {
	x.t.Helper()
	x.awaitChanges("after")
	x.serves(1, 2, 3)
	x.finish(x.t, x.load)
	x.awaitConsumer()
}

// refusal asks one node to create a topic, and returns "" if it then exists. An error must be
// retriable and have a message, which is returned.
func (o *operated) refusal(id int32, topic string) string {
	o.t.Helper()
	client := o.Client()
	defer client.Close()
	req := kmsg.NewPtrCreateTopicsRequest()
	req.TimeoutMillis, req.Topics = 5000, []kmsg.CreateTopicsRequestTopic{{Topic: topic, NumPartitions: 1, ReplicationFactor: 1}}
	resp, err := req.RequestWith(o.t.Context(), client.SeedBrokers()[id-1])
	mustSucceed(o.t, err)
	message, err := resp.Topics[0].ErrorMessage, kerr.ErrorForCode(resp.Topics[0].ErrorCode)
	repeated := o.requested[topic]
	o.requested[topic] = true
	if err == nil || repeated && errors.Is(err, kerr.TopicAlreadyExists) {
		return ""
	}
	if !kerr.IsRetriable(err) || message == nil || *message == "" {
		o.t.Fatalf("node %d: create %s: %v, want a retriable error with a message", id, topic, err)
	}
	return *message
}

// awaitChanges waits until each node accepts the request to create a topic, and the topic has a leader.
func (o *operated) awaitChanges(topic string) {
	o.t.Helper()
	for id := range o.nodes {
		promptly.True(o.t, fmt.Sprintf("node %d to create %s", id, topic), func() bool { return o.refusal(id, topic) == "" })
	}
	o.inSync(o.t, topic, 1)
}

func (o *operated) awaitRegistered() {
	o.t.Helper()
	promptly.True(o.t, "all nodes to register and stand for election", func() bool {
		return len(o.list("nodes/").Kvs) == len(o.nodes) && len(o.list("leader/").Kvs) == len(o.nodes)
	})
}

func (o *operated) awaitLogged(text string) {
	o.t.Helper()
	for id := range o.nodes {
		promptly.True(o.t, fmt.Sprintf("node %d to log %q", id, text), func() bool { return len(o.logged(id, text)) > 0 })
	}
}

var warningMessage = regexp.MustCompile(`level=(?:WARN|ERROR) msg=("(?:[^"\\]|\\.)*"|\S+)`)

// checkQuiet fails if a node has logged the same warning or error more than limit times.
func (o *operated) checkQuiet(limit int) {
	o.t.Helper()
	for id := range o.nodes {
		counts := make(map[string]int)
		for _, line := range o.logged(id, "") {
			if m := warningMessage.FindStringSubmatch(line); m != nil {
				if counts[m[1]]++; counts[m[1]] == limit+1 {
					o.t.Errorf("node %d logged %s more than %d times", id, m[1], limit)
				}
			}
		}
	}
}
