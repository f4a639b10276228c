package torture

import (
	"context"
	"errors"
	"fmt"
	"net"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/raftsman/raftsman/internal/base/pace"
	"github.com/raftsman/raftsman/internal/torture/history"
)

// How long a request may take before its outcome is unknown.
const (
	dialTimeout    = time.Second
	requestTimeout = 3 * time.Second
	pause          = 50 * time.Millisecond // after an error
)

type partition struct {
	topic string
	index int32
}

// leadership is what a partition's metadata says.
type leadership struct {
	node     int32
	epoch    int32
	replicas []int32
}

// client is one client of the cluster, with connections of its own. Its requests are
// sent once: what became of one whose answer is lost is unknown. For one goroutine.
type client struct {
	name    string
	hist    *history.Writer
	run     *run
	conns   *kgo.Client // see kafka
	opts    []kgo.Opt   // of conns
	login   *login      // of conns
	leaders map[partition]leadership
	racks   map[int32]string
	// appendTimeout is how long an append may take before its outcome is unknown.
	appendTimeout time.Duration
}

// options of all Kafka clients. 3.0 is the last version that names topics in Fetch.
func (r *run) options(name string) []kgo.Opt {
	return []kgo.Opt{
		kgo.SeedBrokers(r.seeds()...), kgo.ClientID("raftsman-torture-" + name), kgo.MaxVersions(kversion.V3_0_0()),
		kgo.RequestTimeoutOverhead(requestTimeout), kgo.RetryTimeout(requestTimeout),
		kgo.MetadataMinAge(100 * time.Millisecond), kgo.MetadataMaxAge(r.stretch(5 * time.Second)),
		kgo.RetryBackoffFn(func(int) time.Duration { return pause }), kgo.DisableClientMetrics(),
	}
}

func (r *run) client(name string, opts ...kgo.Opt) (*client, error) {
	opts = append(r.options(name), opts...)
	k, l, err := r.newClient(opts...)
	if err != nil {
		return nil, err
	}
	return &client{name: name, hist: r.hist, run: r, conns: k, opts: opts, login: l, leaders: make(map[partition]leadership), racks: make(map[int32]string), appendTimeout: requestTimeout}, nil
}

// kafka returns the Kafka client, which is a new one when the run has a new login.
func (c *client) kafka() *kgo.Client {
	if c.run.current(c.login) {
		return c.conns
	}
	if k, l, err := c.run.newClient(c.opts...); err == nil { // else moveClients reports that one is left
		c.conns.Close()
		c.conns, c.login = k, l
	}
	return c.conns
}

func (c *client) close() { c.conns.Close() }

// leader says who leads a partition, as far as is known.
func (c *client) leader(ctx context.Context, p partition) (leadership, error) {
	if l, ok := c.leaders[p]; ok {
		return l, nil
	}
	req := kmsg.NewPtrMetadataRequest()
	topic := kmsg.NewMetadataRequestTopic()
	topic.Topic = kmsg.StringPtr(p.topic)
	req.Topics = append(req.Topics, topic)
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	resp, err := req.RequestWith(ctx, c.kafka())
	if err != nil {
		return leadership{}, err
	}
	for _, b := range resp.Brokers {
		if b.Rack != nil {
			c.racks[b.NodeID] = *b.Rack
		}
	}
	for _, t := range resp.Topics {
		for _, m := range t.Partitions {
			if t.Topic == nil || *t.Topic != p.topic || m.Partition != p.index || m.Leader < 0 {
				continue
			}
			l := leadership{m.Leader, m.LeaderEpoch, m.Replicas}
			c.leaders[p] = l
			c.hist.Note(history.Event{Op: history.Lead, Client: c.name, Topic: p.topic, Partition: p.index, Node: l.node, Term: int64(l.epoch)})
			return l, nil
		}
	}
	return leadership{}, fmt.Errorf("%s/%d has no leader", p.topic, p.index)
}

// forget has the leader looked up again.
func (c *client) forget(p partition) { delete(c.leaders, p) }

// ask sends a request to one node, once.
func (c *client) ask(ctx context.Context, node int32, req kmsg.Request) (kmsg.Response, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	return c.kafka().Broker(int(node)).Request(ctx, req)
}

// refused are answers to an append that can't have had an effect.
var refused = map[int16]bool{
	kerr.CorruptMessage.Code: true, kerr.MessageTooLarge.Code: true, kerr.InvalidRecord.Code: true,
	kerr.UnknownTopicOrPartition.Code: true, kerr.InvalidTimestamp.Code: true, kerr.UnsupportedForMessageFormat.Code: true,
}

// append sends a batch to its partition's leader and says what became of it.
func (c *client) append(ctx context.Context, p partition, acks int16, records []byte) (offset int64, is history.Outcome, err error) {
	return c.appendIn(ctx, nil, p, acks, records)
}

// appendIn is append with a transactional id, which may be nil.
func (c *client) appendIn(ctx context.Context, txnID *string, p partition, acks int16, records []byte) (offset int64, is history.Outcome, err error) {
	l, err := c.leader(ctx, p)
	if err != nil {
		return 0, history.Failed, err
	}
	req := kmsg.NewPtrProduceRequest()
	req.TransactionID, req.Acks, req.TimeoutMillis = txnID, acks, int32(c.appendTimeout.Milliseconds())
	topic, part := kmsg.NewProduceRequestTopic(), kmsg.NewProduceRequestTopicPartition()
	topic.Topic, part.Partition, part.Records = p.topic, p.index, records
	topic.Partitions = append(topic.Partitions, part)
	req.Topics = append(req.Topics, topic)
	ctx, cancel := context.WithTimeout(ctx, c.appendTimeout)
	defer cancel()
	answer, err := c.kafka().Broker(int(l.node)).Request(ctx, req)
	if err != nil {
		c.forget(p)
		var dial *net.OpError
		if errors.As(err, &dial) && dial.Op == "dial" {
			return 0, history.Failed, err
		}
		return 0, history.Unknown, err
	}
	resp := answer.(*kmsg.ProduceResponse)
	if len(resp.Topics) != 1 || len(resp.Topics[0].Partitions) != 1 {
		return 0, history.Unknown, errors.New("an answer about other partitions")
	}
	got := resp.Topics[0].Partitions[0]
	switch {
	case got.ErrorCode == 0:
		return got.BaseOffset, history.OK, nil
	case refused[got.ErrorCode]:
		return 0, history.Failed, kerr.ErrorForCode(got.ErrorCode)
	}
	c.forget(p)
	return 0, history.Unknown, kerr.ErrorForCode(got.ErrorCode)
}

// offsets of special times in ListOffsets.
const (
	latest   = -1
	earliest = -2
)

// offset asks a partition's leader for the offset of a time.
func (c *client) offset(ctx context.Context, p partition, millis int64) (int64, error) {
	l, err := c.leader(ctx, p)
	if err != nil {
		return 0, err
	}
	req := kmsg.NewPtrListOffsetsRequest()
	req.ReplicaID = -1
	topic, part := kmsg.NewListOffsetsRequestTopic(), kmsg.NewListOffsetsRequestTopicPartition()
	topic.Topic, part.Partition, part.Timestamp, part.CurrentLeaderEpoch = p.topic, p.index, millis, l.epoch
	topic.Partitions = append(topic.Partitions, part)
	req.Topics = append(req.Topics, topic)
	answer, err := c.ask(ctx, l.node, req)
	if err != nil {
		c.forget(p)
		return 0, err
	}
	resp := answer.(*kmsg.ListOffsetsResponse)
	if len(resp.Topics) != 1 || len(resp.Topics[0].Partitions) != 1 {
		return 0, errors.New("an answer about other partitions")
	}
	got := resp.Topics[0].Partitions[0]
	if err := kerr.ErrorForCode(got.ErrorCode); err != nil {
		c.forget(p)
		return 0, err
	}
	return got.Offset, nil
}

// wait waits, or until ctx ends.
func wait(ctx context.Context, d time.Duration) bool {
	return pace.Sleep(ctx, d) == nil
}

func text(err error) string {
	if err == nil {
		return ""
	}
	s := err.Error()
	return s[:min(len(s), 200)]
}
