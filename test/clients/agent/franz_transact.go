package agent

import (
	"context"
	"errors"

	"github.com/twmb/franz-go/pkg/kgo"
)

func franzTransact(ctx context.Context, j Job, emit Emit) (Event, error) {
	opts := []kgo.Opt{
		kgo.SeedBrokers(j.Brokers...), kgo.TransactionalID(j.Transactional),
		kgo.DefaultProduceTopic(j.Topic), kgo.RecordPartitioner(kgo.ManualPartitioner()),
	}
	var t franzTransactor
	var err error
	if j.Source == "" {
		t.cl, err = kgo.NewClient(opts...)
	} else {
		t.session, err = kgo.NewGroupTransactSession(append(opts, kgo.ConsumerGroup(j.Group), kgo.ConsumeTopics(j.Source))...)
	}
	if err != nil {
		return Event{}, err
	}
	if t.session != nil {
		t.cl = t.session.Client()
	}
	defer t.cl.Close()
	return Event{}, transact(ctx, j, emit, t)
}

type franzTransactor struct {
	cl      *kgo.Client
	session *kgo.GroupTransactSession // nil without a source
}

func (t franzTransactor) write(ctx context.Context, records []Record) error {
	begin := t.cl.BeginTransaction
	if t.session != nil {
		begin = t.session.Begin
	}
	if err := begin(); err != nil {
		return err
	}
	var out []*kgo.Record
	for _, r := range records {
		out = append(out, &kgo.Record{Partition: r.Partition, Value: r.Value})
	}
	return t.cl.ProduceSync(ctx, out...).FirstErr()
}

// consume only polls: the session sends the offsets when it commits.
func (t franzTransactor) consume(ctx context.Context) error {
	for {
		if fetches := t.session.PollRecords(ctx, 1); fetches.Err() != nil || fetches.NumRecords() > 0 {
			return fetches.Err()
		}
	}
}

func (t franzTransactor) end(ctx context.Context, commit bool) error {
	if t.session == nil {
		return t.cl.EndTransaction(ctx, kgo.TransactionEndTry(commit))
	}
	committed, err := t.session.End(ctx, kgo.TransactionEndTry(commit))
	if err == nil && committed != commit {
		err = errors.New("the session aborted instead of committing")
	}
	return err
}
