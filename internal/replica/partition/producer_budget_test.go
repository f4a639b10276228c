package partition

import (
	"errors"
	"log/slog"
	"testing"

	"github.com/raftsman/raftsman/internal/budget"
	"github.com/raftsman/raftsman/internal/storage/seglog"
)

func TestProducerBudget(t *testing.T) {
	const room = 100
	w := seglog.NewWriter(seglog.WriterOptions{})
	t.Cleanup(func() { _ = w.Close() })
	b := budget.New("producers", "--flag", room*producerBytes, slog.New(slog.DiscardHandler))
	flooded, quiet := openMachine(t, w), openMachine(t, w)
	flooded.cfg.Producers, quiet.cfg.Producers = b, b
	write := func(p *Partition, id int64, sequence int32, want error) {
		t.Helper()
		batch := fromProducer(t, id, sequence)
		if err := p.appender.admitProducer(batch); !errors.Is(err, want) {
			t.Fatalf("producer %d: %v, want %v", id, err, want)
		} else if err == nil {
			applyTo(t, command{kind: kindOrderedBatches, time: 1}, batch, p)
		}
	}
	for id := range int64(room) {
		write(flooded, id, 0, nil)
	}
	write(flooded, room, 0, budget.ErrExceeded)
	write(flooded, 0, 0, nil) // a retry
	write(flooded, 0, 1, nil)
	write(quiet, room, 0, nil)
	if flooded.producerLife() != tightProducerExpiry || quiet.producerLife() != producerExpiry {
		t.Errorf("idle producers stay for %v and %v", flooded.producerLife(), quiet.producerLife())
	}
	applyTo(t, command{kind: kindExpire, arg: [2]int64{2}}, nil, flooded)
	if quiet.stopServing(); b.Used() != 0 {
		t.Errorf("%d bytes are counted without a producer", b.Used())
	}
}
