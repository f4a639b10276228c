//go:build system

package system

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	trafficTopic      = "traffic"
	trafficKcatTopic  = "traffic-kcat"
	trafficGroup      = "traffic"
	trafficPartitions = 2
)

// upgradeTraffic is the load during an upgrade: two idempotent producers (franz-go
// and kcat) and a client that commits offsets.
type upgradeTraffic struct {
	loads       []*load
	kcat        *kcatLoad
	committed   atomic.Int64 // the last acknowledged commit
	stopCommits func()       // returns when the committing goroutine has ended
}

func (u *upgrade) startTraffic() {
	u.t.Helper()
	u.createTopic(u.commands, trafficTopic, trafficPartitions, "segment.bytes=65536")
	u.createTopic(u.commands, trafficKcatTopic, 1)
	u.awaitInSync()
	u.loads = startLoads(u.t, u.Kafka, trafficTopic, trafficPartitions, append([]kgo.Opt{kgo.ProducerLinger(50 * time.Millisecond)}, upgradeClientOpts...)...)
	u.kcat = startKcatLoad(u.t, u.Kafka, trafficKcatTopic)
	client := u.client()
	ctx, cancel := context.WithCancel(u.t.Context())
	done := make(chan struct{})
	go func() {
		defer close(done)
		defer client.Close()
		u.commitOffsets(ctx, kadm.NewClient(client))
	}()
	u.stopCommits = func() { cancel(); <-done }
	u.t.Cleanup(u.stopCommits)
	u.awaitTraffic()
}

// commitOffsets commits 1, 2, 3, … until ctx ends. Before each commit it checks that
// the group's offset has not gone back. Failed requests are repeated.
func (u *upgrade) commitOffsets(ctx context.Context, admin *kadm.Client) {
	pace := time.NewTicker(50 * time.Millisecond)
	defer pace.Stop()
	for ; ctx.Err() == nil; <-pace.C {
		last := u.committed.Load()
		fetched, err := admin.FetchOffsets(ctx, trafficGroup)
		if err != nil || fetched.Error() != nil {
			continue
		}
		if got, _ := fetched.Lookup(trafficTopic, 0); got.At < last {
			u.t.Errorf("group %s went back from offset %d to %d", trafficGroup, last, got.At)
		}
		var next kadm.Offsets
		next.AddOffset(trafficTopic, 0, last+1, -1)
		if admin.CommitAllOffsets(ctx, trafficGroup, next) == nil {
			u.committed.Add(1)
		}
	}
}

// awaitTraffic waits for new acknowledgements of records in all partitions and of
// offset commits. The producer must not have seen an error.
func (u *upgrade) awaitTraffic() {
	u.t.Helper()
	since, committed := time.Now(), u.committed.Load()
	u.eventually("acknowledgements", func() error {
		for _, l := range u.loads {
			if err := l.failure(); err != nil {
				u.t.Fatalf("the producer of partition %d saw an error: %v", l.partition, err)
			}
			if l.ackedSince(since) == 0 {
				return fmt.Errorf("partition %d acknowledges no records", l.partition)
			}
		}
		// The second commit follows an offset fetch that began after this call.
		if u.committed.Load() < committed+2 {
			return errors.New("no offset commit is acknowledged")
		}
		return nil
	})
}

// finishTraffic stops the load and checks that every replica has each record once and
// in order. kcat must have finished.
func (u *upgrade) finishTraffic() {
	u.t.Helper()
	u.stopCommits()
	finishAll(u.t, u.loads...)
	values := map[place][]string{{trafficKcatTopic, 0}: strings.Split(strings.TrimSuffix(u.kcat.want.String(), "\n"), "\n")}
	for _, l := range u.loads {
		at := place{l.topic, l.partition}
		for n := range l.next {
			values[at] = append(values[at], strconv.Itoa(n))
		}
	}
	for at, want := range values {
		for id := 1; id <= 3; id++ {
			u.eventually(fmt.Sprintf("the load in %v on node %d", at, id), func() error {
				got, _, err := u.readReplica(id, at, 0, readUncommitted)
				if err != nil {
					return err
				}
				if len(got.records) != len(want) {
					return fmt.Errorf("%d records, want %d", len(got.records), len(want))
				}
				for i, r := range got.records {
					if r.offset != int64(i) || r.value != want[i] {
						u.t.Fatalf("%v on node %d: record %d is %v, want value %q", at, id, i, r, want[i])
					}
				}
				return nil
			})
		}
	}
	u.step("the load is stored once and in order: %d records a partition, %d offset commits", u.loads[0].next, u.committed.Load())
}
