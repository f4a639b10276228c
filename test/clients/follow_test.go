package clients

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/raftsman/raftsman/internal/testkit/harness"
)

// follower reads a topic with read_committed until the test ends, and checks each record.
type follower struct {
	t testing.TB

	mu    sync.Mutex
	count int
	err   error // the first
}

// follow starts a follower. It calls check for one record at a time.
func follow(t testing.TB, brokers []string, topic string, check func(*kgo.Record) error) *follower {
	t.Helper()
	cl, err := kgo.NewClient(kgo.SeedBrokers(brokers...), kgo.ConsumeTopics(topic), kgo.MetadataMinAge(100*time.Millisecond),
		kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.FetchMaxWait(time.Second))
	if err != nil {
		t.Fatal(err)
	}
	f := &follower{t: t}
	var reading sync.WaitGroup
	reading.Go(func() {
		for t.Context().Err() == nil {
			cl.PollFetches(t.Context()).EachRecord(func(r *kgo.Record) {
				err := check(r)
				f.mu.Lock()
				defer f.mu.Unlock()
				if f.count++; f.err == nil {
					f.err = err
				}
			})
		}
	})
	t.Cleanup(func() {
		reading.Wait()
		cl.Close()
	})
	return f
}

// consecutive returns a check that the values count up from 0.
func consecutive() func(*kgo.Record) error {
	next := 0
	return func(r *kgo.Record) error {
		n, err := number(r)
		if err == nil && n != next {
			err = fmt.Errorf("offset %d has the value %d, want %d", r.Offset, n, next)
		}
		next++
		return err
	}
}

// seen returns how many records there were so far. It fails the test if one was wrong.
func (f *follower) seen() int {
	f.t.Helper()
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.err != nil {
		f.t.Fatal(f.err)
	}
	return f.count
}

// await waits for n records in all. It fails the test if one of the writers ends first.
func (f *follower) await(n int, writers ...*harness.Process) {
	f.t.Helper()
	ctx, cancel := context.WithTimeout(f.t.Context(), 5*time.Minute)
	defer cancel()
	for f.seen() < n {
		for _, w := range writers {
			w.MustRun()
		}
		if ctx.Err() != nil {
			f.t.Fatalf("waited 5 minutes for %d records, and have %d", n, f.seen())
		}
		pass(f.t, 10*time.Millisecond)
	}
}

// readStable waits until no transaction is open in the topic, and returns its committed records,
// unless the options choose another isolation level.
func readStable(t testing.TB, brokers []string, topic string, opts ...kgo.Opt) (out []*kgo.Record) {
	t.Helper()
	own := append(ownOptions(brokers), kgo.ConsumeTopics(topic), kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.KeepControlRecords())
	cl, err := kgo.NewClient(append(own, opts...)...)
	if err != nil {
		t.Fatal(err)
	}
	defer cl.Close()
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	defer cancel()
	var ends kadm.ListedOffsets
	waitFor(t, "the end of "+topic, time.Minute, func() (err error) {
		ends, err = kadm.NewClient(cl).ListEndOffsets(ctx, topic)
		return errors.Join(err, ends.Error())
	})
	next := map[int32]int64{}
	for p, end := range ends[topic] {
		for next[p] < end.Offset {
			fetches := cl.PollFetches(ctx)
			if ctx.Err() != nil {
				t.Fatalf("partition %d of %s is stable up to offset %d of %d", p, topic, next[p], end.Offset)
			}
			fetches.EachRecord(func(r *kgo.Record) {
				if next[r.Partition] = r.Offset + 1; !r.Attrs.IsControl() {
					out = append(out, r)
				}
			})
		}
	}
	return out
}
