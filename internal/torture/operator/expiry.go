//go:build simulation

package operator

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/raftsman/raftsman/internal/base/pace"
)

const (
	expiryRetention = 4 * time.Minute
	expirySegment   = 30 * time.Second
	expiryPause     = 7 * time.Second
	// clockTolerance is the error that nodes accept in each other's clocks.
	clockTolerance = 2 * time.Second
)

// expiry writes to topics with a short retention throughout a run, and watches what is deleted. A group's
// offset, whose retention is longer than any run, must stay.
type expiry struct {
	client    *kgo.Client
	topics    []string
	group     string
	kept      map[string][]timedRecord // by topic, in the order of offsets
	committed bool
	stop      func() // of the writer, which owns the fields until then
}

type timedRecord struct {
	offset int64
	sent   time.Time
}

func (o *operator) startExpiry(ctx context.Context) (err error) {
	e := &expiry{group: o.TopicPrefix + "-expiring", kept: map[string][]timedRecord{}}
	for i, settings := range []string{"-c message.timestamp.type=LogAppendTime", "-c remote.storage.enable=true -c local.retention.ms=1000"} {
		e.topics = append(e.topics, fmt.Sprint(e.group, i))
		err = cmp.Or(err, o.command(ctx, "topic create %s -p 1 -r 3 -c retention.ms=%d -c segment.ms=%d %s",
			e.topics[i], expiryRetention.Milliseconds(), expirySegment.Milliseconds(), settings))
	}
	if err != nil {
		return err
	}
	if e.client, err = o.Kafka(kgo.DisableIdempotentWrite()); err != nil { // so that a context ends a produce
		return err
	}
	ctx, cancel := context.WithCancel(ctx)
	var wg sync.WaitGroup
	o.expiry, e.stop = e, func() { cancel(); wg.Wait() }
	wg.Go(func() {
		for round := 0; pace.Sleep(ctx, expiryPause) == nil; round++ {
			if !o.probing.TryLock() {
				continue
			}
			err := e.probe(ctx, round)
			if o.probing.Unlock(); err != nil {
				o.Record("expiry", string(deletionIsDue), err)
				return
			}
		}
	})
	return nil
}

// probe returns only violations. Its requests may fail.
func (e *expiry) probe(ctx context.Context, round int) error {
	ctx, cancel := context.WithTimeout(ctx, stepTimeout)
	defer cancel()
	topic, sent, adm := e.topics[round%len(e.topics)], time.Now(), kadm.NewClient(e.client)
	if r, err := e.client.ProduceSync(ctx, &kgo.Record{Topic: topic, Value: []byte(topic)}).First(); err == nil {
		e.kept[topic] = append(e.kept[topic], timedRecord{r.Offset, sent})
	}
	found, err := adm.FetchOffsets(ctx, e.group)
	if e.committed && (err == nil && len(found) == 0 || errors.Is(err, kerr.GroupIDNotFound)) {
		return fmt.Errorf("the offset of group %s is gone", e.group)
	}
	if round%5 == 0 {
		offsets := kadm.Offsets{}
		offsets.AddOffset(e.topics[0], 0, int64(round), -1)
		e.committed = adm.CommitAllOffsets(ctx, e.group, offsets) == nil || e.committed
	}
	return e.followStart(ctx, topic)
}

// followStart forgets the records below a topic's log start, and returns an error for one that was not due.
func (e *expiry) followStart(ctx context.Context, topic string) error {
	starts, _ := kadm.NewClient(e.client).ListStartOffsets(ctx, topic) // a failure gives no positive offset
	for ; len(e.kept[topic]) > 0 && e.kept[topic][0].offset < starts[topic][0].Offset; e.kept[topic] = e.kept[topic][1:] {
		if r := e.kept[topic][0]; time.Since(r.sent) < expiryRetention-clockTolerance {
			return violates(deletionIsDue, fmt.Errorf("offset %d of %s is gone after %s, with a retention of %s", r.offset, topic, time.Since(r.sent), expiryRetention))
		}
	}
	return nil
}

// finishExpiry checks that retention has not stopped either.
func (o *operator) finishExpiry(ctx context.Context) (err error) {
	e, due := o.expiry, time.Now().Add(-expiryRetention-2*expirySegment)
	e.stop()
	for _, topic := range e.topics {
		var early error
		late := o.await(ctx, func(ctx context.Context) error {
			if early = e.followStart(ctx, topic); early == nil && len(e.kept[topic]) > 0 && e.kept[topic][0].sent.Before(due) {
				return fmt.Errorf("%s still has offset %d after %s", topic, e.kept[topic][0].offset, time.Since(e.kept[topic][0].sent))
			}
			return nil
		})
		err = cmp.Or(err, early, violates(requestsHold, late))
	}
	return err
}

// close may be called on nil.
func (e *expiry) close() {
	if e != nil {
		e.stop()
		e.client.Close()
	}
}
