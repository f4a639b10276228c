package agent

import (
	"context"

	"github.com/confluentinc/confluent-kafka-go/v2/kafka"
)

func confluentTransact(ctx context.Context, j Job, emit Emit) (Event, error) {
	p, err := confluentProducer(j)
	if err != nil {
		return Event{}, err
	}
	defer p.Close()
	if err := p.InitTransactions(context.WithoutCancel(ctx)); err != nil {
		return Event{}, err
	}
	t := confluentTransactor{job: j, producer: p}
	if j.Source != "" {
		t.source, err = kafka.NewConsumer(confluentConfig(j, kafka.ConfigMap{"group.id": j.Group, "enable.auto.commit": false, "auto.offset.reset": "earliest"}))
		if err != nil {
			return Event{}, err
		}
		defer t.source.Close()
		if err := t.source.Subscribe(j.Source, nil); err != nil {
			return Event{}, err
		}
	}
	return Event{}, transact(ctx, j, emit, t)
}

type confluentTransactor struct {
	job      Job
	producer *kafka.Producer
	source   *kafka.Consumer
}

func (t confluentTransactor) write(_ context.Context, records []Record) error {
	if err := t.producer.BeginTransaction(); err != nil {
		return err
	}
	return confluentDeliver(t.producer, t.job, records)
}

func (t confluentTransactor) consume(ctx context.Context) error {
	m, err := t.source.ReadMessage(-1)
	if err != nil {
		return err
	}
	group, err := t.source.GetConsumerGroupMetadata()
	if err != nil {
		return err
	}
	next := m.TopicPartition
	next.Offset++
	return t.producer.SendOffsetsToTransaction(ctx, []kafka.TopicPartition{next}, group)
}

func (t confluentTransactor) end(ctx context.Context, commit bool) error {
	if commit {
		return t.producer.CommitTransaction(ctx)
	}
	return t.producer.AbortTransaction(ctx)
}
