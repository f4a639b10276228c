package agent

import (
	"context"

	"github.com/IBM/sarama"
)

func saramaTransact(ctx context.Context, j Job, emit Emit) (Event, error) {
	j.Idempotent = true
	c := saramaProducer(j)
	c.Producer.Transaction.ID = j.Transactional
	p, err := sarama.NewSyncProducer(j.Brokers, c)
	if err != nil {
		return Event{}, err
	}
	defer p.Close()
	t := saramaTransactor{job: j, producer: p}
	if j.Source != "" {
		consumer, err := sarama.NewConsumer(j.Brokers, c)
		if err != nil {
			return Event{}, err
		}
		defer consumer.Close()
		if t.source, err = consumer.ConsumePartition(j.Source, 0, sarama.OffsetOldest); err != nil {
			return Event{}, err
		}
		defer t.source.Close()
	}
	return Event{}, transact(ctx, j, emit, t)
}

type saramaTransactor struct {
	job      Job
	producer sarama.SyncProducer
	source   sarama.PartitionConsumer
}

func (t saramaTransactor) write(_ context.Context, records []Record) error {
	if err := t.producer.BeginTxn(); err != nil {
		return err
	}
	var all []*sarama.ProducerMessage
	for _, r := range records {
		all = append(all, saramaMessage(t.job, r))
	}
	return t.producer.SendMessages(all)
}

func (t saramaTransactor) consume(context.Context) error {
	return t.producer.AddMessageToTxn(<-t.source.Messages(), t.job.Group, nil)
}

func (t saramaTransactor) end(_ context.Context, commit bool) error {
	if commit {
		return t.producer.CommitTxn()
	}
	return t.producer.AbortTxn()
}
