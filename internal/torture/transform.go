package torture

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/torture/history"
)

// transformGroup has the clients that consume, transform and produce.
const transformGroup = "torture-transformers"

// transformer writes one output for each committed input, with the group's offset in the same
// transaction. franz-go only keeps it in the group: it would not send the commits of a member that
// has lost its partition, and the cluster must refuse those.
type transformer struct {
	*transactor
	rnd   *rand.Rand
	group *kgo.Client
	leave func()

	mu    sync.Mutex
	owned []int32
}

// claim is a partition with the membership in which it was assigned.
type claim struct {
	partition
	member     string
	generation int32
}

// transform returns a client that transforms in one version of the transaction protocol.
func (r *run) transform(v2 bool) func(context.Context, string, *rand.Rand) error {
	return func(ctx context.Context, name string, rnd *rand.Rand) error {
		p, err := r.transactor(name, v2)
		if err != nil {
			return err
		}
		defer p.close()
		for err == nil && ctx.Err() == nil {
			err = (&transformer{transactor: p, rnd: rnd}).life(ctx)
		}
		return err
	}
}

// life lasts from joining the group to leaving it.
func (t *transformer) life(ctx context.Context) error {
	r := t.run
	k, l, err := r.newClient(append(r.memberOptions(t.owner, transformGroup, r.inputTopic(), r.pickProtocol(t.rnd)),
		kgo.OnPartitionsAssigned(t.gain), kgo.OnPartitionsRevoked(t.lose), kgo.OnPartitionsLost(t.lose))...)
	if err != nil {
		return err
	}
	k.PauseFetchTopics(r.inputTopic())
	t.group, t.leave = k, sync.OnceFunc(k.Close)
	defer t.leave()
	for t.group != nil && r.pace(ctx, t.rnd) && r.current(l) {
		t.kafka() // follows the run's login
		if c, ok := t.claim(); ok && t.ready(ctx, t.rnd) {
			t.once(ctx, c)
		}
	}
	return nil
}

func (t *transformer) gain(_ context.Context, _ *kgo.Client, assigned map[string][]int32) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.owned = append(t.owned, assigned[t.run.inputTopic()]...)
}

func (t *transformer) lose(_ context.Context, _ *kgo.Client, gone map[string][]int32) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.owned = slices.DeleteFunc(t.owned, func(i int32) bool { return slices.Contains(gone[t.run.inputTopic()], i) })
}

// claim picks one of the member's partitions. The lock holds a revocation back, and with it the
// generation in which another member could have the partition.
func (t *transformer) claim() (c claim, ok bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if c.member, c.generation = t.group.GroupMetadata(); len(t.owned) == 0 || c.generation <= 0 {
		return c, false
	}
	c.partition = partition{t.run.inputTopic(), t.owned[t.rnd.IntN(len(t.owned))]}
	return c, true
}

// once transforms what one fetch returns, from the group's stable offset on.
func (t *transformer) once(ctx context.Context, c claim) {
	from, err := t.stableOffset(ctx, c.partition, "")
	if err != nil {
		return
	}
	got, err := t.readCommitted(ctx, c.partition, history.Leader, 0, max(from, 0), 16<<10)
	// A fetch ends with its segment, whose rest may have only markers and aborted records.
	for at := max(from, 0); err == nil && len(got.runs) == 0 && got.next > at; {
		at = got.next
		got, err = t.readCommitted(ctx, c.partition, history.Leader, 0, at, 16<<10)
	}
	if err != nil || len(got.runs) == 0 {
		return
	}
	source := &history.Source{Topic: c.topic, Partition: c.index}
	for _, run := range got.runs {
		for i := range run.Records {
			source.Offsets = append(source.Offsets, run.At+int64(i))
		}
	}
	if len(source.Offsets) > history.MaxTxnRecords {
		got.next, source.Offsets = source.Offsets[history.MaxTxnRecords], source.Offsets[:history.MaxTxnRecords]
	}
	t.begin(transformGroup)
	err = t.write(ctx, t.run.output(), int64(len(source.Offsets)), 0, source)
	// Now and then the partition goes to another member before or after the offset is sent.
	choice := t.rnd.IntN(16)
	if choice == 0 {
		t.stall(ctx, c.partition, from)
	}
	if err == nil {
		err = t.offer(ctx, c, got.next)
	}
	if choice == 1 {
		t.stall(ctx, c.partition, from)
	}
	t.run.pace(ctx, t.rnd)
	t.end(ctx, err == nil && t.rnd.IntN(8) > 0, err)
	if choice == 2 && c.index > 0 && from > 0 {
		t.truncate(ctx, c.partition, from/2+t.rnd.Int64N(from/2+1))
	}
}

// stall leaves the group, and waits until another member has committed an offset of the partition,
// or for most of the transaction's timeout.
func (t *transformer) stall(ctx context.Context, of partition, from int64) {
	until := time.Now().Add(t.timeout * 3 / 4)
	t.leave()
	t.group = nil
	for time.Now().Before(until) && t.run.pace(ctx, t.rnd) {
		if now, err := t.stableOffset(ctx, of, ""); err == nil && now != from {
			return
		}
	}
}

// askGroup sends a request to the group's coordinator, once.
func (p *transactor) askGroup(ctx context.Context, req kmsg.Request) (kmsg.Response, error) {
	if p.groupNode == 0 {
		node, err := p.coordinator(ctx, transformGroup)
		if err != nil {
			return nil, err
		}
		p.groupNode = node
	}
	return p.ask(ctx, p.groupNode, req)
}

// offer adds the group's offset to the transaction. Its metadata names the transaction.
func (p *transactor) offer(ctx context.Context, c claim, offset int64) (err error) {
	id := p.hist.Begin(history.Event{Op: history.Offer, Client: p.owner, Txn: p.txn, Group: transformGroup, Topic: c.topic, Partition: c.index, Offset: offset})
	defer func() { p.hist.End(id, ended(err)) }()
	if err := p.addGroup(ctx); err != nil {
		return err
	}
	req, part := kmsg.NewPtrTxnOffsetCommitRequest(), kmsg.NewTxnOffsetCommitRequestTopicPartition()
	req.TransactionalID, req.ProducerID, req.ProducerEpoch = p.id, p.session.id, p.session.epoch
	req.Group, req.MemberID, req.Generation = transformGroup, c.member, c.generation
	part.Partition, part.Offset, part.Metadata = c.index, offset, new(strconv.FormatInt(p.txn, 10))
	req.Topics = []kmsg.TxnOffsetCommitRequestTopic{{Topic: c.topic, Partitions: []kmsg.TxnOffsetCommitRequestTopicPartition{part}}}
	return p.retry(ctx, func() error {
		answer, err := p.askGroup(ctx, req)
		if err != nil {
			return err
		}
		for _, t := range answer.(*kmsg.TxnOffsetCommitResponse).Topics {
			for _, got := range t.Partitions {
				return kerr.ErrorForCode(got.ErrorCode)
			}
		}
		return errNothing
	})
}

// addGroup extends the transaction to the group, if the version needs that.
func (p *transactor) addGroup(ctx context.Context) error {
	if p.v2 {
		return nil
	}
	req := kmsg.NewPtrAddOffsetsToTxnRequest()
	req.TransactionalID, req.ProducerID, req.ProducerEpoch, req.Group = p.id, p.session.id, p.session.epoch, transformGroup
	return p.retry(ctx, func() error {
		answer, err := p.coordinate(ctx, req)
		if err != nil {
			return err
		}
		return kerr.ErrorForCode(answer.(*kmsg.AddOffsetsToTxnResponse).ErrorCode)
	})
}

// stableOffset asks for the group's offset, with its place in the history.
func (p *transactor) stableOffset(ctx context.Context, of partition, via history.Via) (int64, error) {
	id := p.hist.Begin(history.Event{Op: history.StableOffset, Client: p.owner, Group: transformGroup, Topic: of.topic, Partition: of.index, Via: via})
	answer, err := p.askGroup(ctx, offsetFetch(transformGroup, of, true))
	e, metadata := history.Event{Is: history.OK}, (*string)(nil)
	if err == nil {
		e.Offset, metadata, err = fetchedOffset(answer.(*kmsg.OffsetFetchResponse))
	}
	switch {
	case errors.Is(err, kerr.UnstableOffsetCommit):
		e.Out = true
	case err != nil:
		e, p.groupNode = history.Event{Is: history.Failed, Text: text(err)}, 0
	case metadata != nil:
		e.Txn, _ = strconv.ParseInt(*metadata, 10, 64) // the checker knows no transaction 0
	}
	p.hist.End(id, e)
	return e.Offset, err
}
