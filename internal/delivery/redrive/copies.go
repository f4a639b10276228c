package redrive

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

type jobCopy struct {
	*letter
	key, value []byte
}

// appendCopies reads the letters again, and produces one page of copies at a time.
func (r *run) appendCopies(ctx context.Context, q *queue, steps []step) error {
	steps = slices.DeleteFunc(slices.Clone(steps), func(s step) bool { return s.action != appendCopy || s.appended })
	for len(steps) > 0 {
		index, copies := steps[0].index, []jobCopy{}
		got, err := r.reader.read(ctx, partition{r.DeadLetterTopic, index}, steps[0].offset)
		if err != nil {
			return err
		}
		for ; len(steps) > 0 && steps[0].index == index && steps[0].offset < got.next; steps = steps[1:] {
			l := got.find(steps[0].offset)
			if l == nil {
				return lasting{fmt.Errorf("the letter for offset %d has just expired; repeat the command for the others", steps[0].job)}
			}
			copies = append(copies, jobCopy{steps[0].letter, l.Key, l.Value})
		}
		if err := r.produce(ctx, q, copies); err != nil {
			return err
		}
	}
	return nil
}

// produce sends copies together, or one by one if their batch is too large for the topic.
func (r *run) produce(ctx context.Context, q *queue, copies []jobCopy) error {
	if err := r.produceTogether(ctx, q, copies); !errors.Is(err, kerr.MessageTooLarge) {
		return err
	}
	for one := range slices.Chunk(slices.DeleteFunc(copies, func(c jobCopy) bool { return c.appended }), 1) {
		if err := r.produceTogether(ctx, q, one); err != nil {
			return err
		}
	}
	return nil
}

// produceTogether does not use ProduceSync, which outlasts its context once a request is under way.
func (r *run) produceTogether(ctx context.Context, q *queue, copies []jobCopy) (err error) {
	ctx, cancel := context.WithTimeout(ctx, r.Timeout)
	defer cancel()
	type result struct {
		*letter
		err error
	}
	results := make(chan result, len(copies))
	for _, c := range copies {
		record := &kgo.Record{Topic: q.topic, Partition: q.index, Key: c.key, Value: c.value}
		r.client.Produce(ctx, record, func(_ *kgo.Record, err error) { results <- result{c.letter, err} })
	}
	for range copies {
		select {
		case got := <-results:
			got.appended, err = got.err == nil, cmp.Or(err, got.err)
		case <-ctx.Done():
			return lasting{ctx.Err()} // the client may still deliver them
		}
	}
	return err
}
