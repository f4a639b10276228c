package partition

import (
	"bytes"
	"errors"
	"io"
	"log/slog"
	"testing"
	"time"

	"github.com/raftsman/raftsman/internal/limits/budget"
	"github.com/raftsman/raftsman/internal/storage/seglog"
)

const producerRoom = 80

func producerBudget(producers int64) *budget.Budget {
	return budget.New("producers", "--flag", producers*producerBytes, slog.New(slog.DiscardHandler), nil)
}

// withProducers returns a partition that queues writes. Each of its n producers has written at the
// time that equals its id.
func withProducers(t *testing.T, b *budget.Budget, n int64) *Partition {
	w := seglog.NewWriter(seglog.WriterOptions{})
	t.Cleanup(func() { _ = w.Close() })
	p := openMachine(t, w)
	p.cfg.Producers = b
	for id := range n {
		applyTo(t, command{kind: kindOrderedBatches, time: id}, fromProducer(t, id, 0), p)
	}
	p.leading, p.group.queue.accepting = true, true
	return p
}

func wantEnqueue(t *testing.T, p *Partition, id int64, sequence int32, want error) {
	t.Helper()
	it := pending{Write: Write{Batch: fromProducer(t, id, sequence)}, done: func(AppendResult) {}}
	if err := p.appender.enqueue(it); !errors.Is(err, want) {
		t.Errorf("producer %d at sequence %d: %v, want %v", id, sequence, err, want)
	}
}

func TestProducerBudget(t *testing.T) {
	b := producerBudget(producerRoom)
	flooded, quiet := withProducers(t, b, producerRoom), withProducers(t, b, 1)
	wantEnqueue(t, flooded, producerRoom, 0, budget.ErrExceeded)
	wantEnqueue(t, flooded, 0, 0, nil) // a retry
	wantEnqueue(t, flooded, 0, 1, nil)
	wantEnqueue(t, quiet, producerRoom, 0, nil)
	applyTo(t, command{kind: kindExpire, arg: [2]int64{producerRoom}}, nil, flooded)
	if quiet.stopServing(); b.Used() != 0 {
		t.Errorf("%d bytes are counted without a producer", b.Used())
	}
}

func TestProducerBudgetRefusesNothingThatMayBeStored(t *testing.T) {
	b := producerBudget(producerRoom)
	p := withProducers(t, b, producerRoom-1)
	wantEnqueue(t, p, 1000, 0, nil)
	b.Add(producerBytes)
	wantEnqueue(t, p, 1000, 0, nil) // the first attempt is not applied yet
	refuse(p.appender.queue, ErrNotLeader)
	wantEnqueue(t, p, 1000, 0, budget.ErrExceeded)
	p.leading = false // elected, with entries to apply
	wantEnqueue(t, p, 1001, 0, nil)
	p.group.queue.accepting = false
	wantEnqueue(t, p, 1002, 0, ErrNotTaken)
}

func TestProducerBudgetLetsNoBatchOvertakeARefusedOne(t *testing.T) {
	b := producerBudget(producerRoom)
	p := withProducers(t, b, producerRoom+1)
	applyTo(t, command{kind: kindExpire, arg: [2]int64{1}}, nil, p)
	p.leading = true
	for id, want := range map[int64]error{0: nil, 1000: budget.ErrExceeded} { // only 0 has written before
		p.appender.refused.Add(fromProducer(t, id, 1), p.cfg.Now())
		wantEnqueue(t, p, id, 1, want)
	}
	wantEnqueue(t, p, 1000, 0, budget.ErrExceeded)
	b.Add(-producerBytes)
	wantEnqueue(t, p, 1000, 1, nil)
	if queue := p.appender.queue; queue[len(queue)-1].resumed {
		t.Error("the producer may begin with its second batch")
	}
}

func TestProducerBudgetForgetsTheOldestFirst(t *testing.T) {
	b := producerBudget(producerRoom)
	flooded, quiet := withProducers(t, b, producerRoom), withProducers(t, b, 1)
	after := time.UnixMilli(0).Add
	if flooded.producerCutoff(after(tightProducerExpiry), producerExpiry) > 0 || quiet.producerCutoff(after(time.Hour), producerExpiry) > 0 {
		t.Error("a recent producer, or one of a few, is forgotten")
	}
	if got := flooded.producerCutoff(after(time.Hour), producerExpiry); got != producerRoom/8 {
		t.Errorf("the oldest %d producers are forgotten, want %d", got, producerRoom/8)
	}
}

func TestProducerBudgetHasReservesAboveASnapshot(t *testing.T) {
	b := producerBudget(1)
	p := withProducers(t, nil, producerRoom)
	p.cfg.Producers, p.producersSize = b, 0
	if err := solo(p).Restore(io.NopCloser(bytes.NewReader(persist(t, p)))); err != nil {
		t.Fatal(err)
	}
	if err := b.Admit(producerBytes, budget.Growth); err != nil || b.Used() != producerRoom*producerBytes {
		t.Errorf("%d bytes are counted: %v", b.Used(), err)
	}
}
