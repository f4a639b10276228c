package transactions

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/raftsman/raftsman/internal/base/jobs"
	"github.com/raftsman/raftsman/internal/cluster/peers"
	"github.com/raftsman/raftsman/internal/coordinator"
	"github.com/raftsman/raftsman/internal/coordinator/statelog"
	"github.com/raftsman/raftsman/internal/coordinator/txn"
	"github.com/raftsman/raftsman/internal/replica/partition"
)

const (
	// maxMarked bounds the partitions of one message.
	maxMarked = 500
	// absentPatience is how long a topic without a tombstone must be missing from a current view to
	// count as deleted. A new topic is missing for a moment, and tombstones expire.
	absentPatience = time.Minute
	// slowMarkers is when missing markers are logged.
	slowMarkers = 30 * time.Second
)

func idOf(p txn.Partition) peers.PartitionID {
	return peers.PartitionID{TopicID: p.TopicID, Index: p.Index}
}

// mark implements Options.Mark.
func (m *Manager) mark(ctx context.Context, marker partition.Marker, partitions []txn.Partition) error {
	began, connected, told := time.Now(), time.Now(), false
	defer func() {
		if told {
			jobs.Markers.Note(m.Board, marker.ProducerID, nil)
		}
	}()
	for pause := statelog.MinPause; len(partitions) > 0; pause = min(2*pause, statelog.MaxPause) {
		changed := m.Changes.Wait()
		if partitions = m.markOnce(ctx, marker, partitions); len(partitions) == 0 {
			break
		}
		v := m.Store.View()
		if !m.Store.Connected() || v.Frozen != "" || len(v.Broken) > 0 {
			connected = time.Now()
		}
		partitions = slices.DeleteFunc(partitions, func(p txn.Partition) bool {
			_, deleted := v.Deleted[p.TopicID]
			return deleted || v.Topics.Get(p.Topic).ID != p.TopicID && time.Since(connected) > absentPatience
		})
		if len(partitions) > 0 && !told && time.Since(began) > slowMarkers {
			told = true
			err := fmt.Errorf("%s/%d does not take the marker of producer %d", partitions[0].Topic, partitions[0].Index, marker.ProducerID)
			jobs.Markers.Report(m.Board, marker.ProducerID, jobs.Failure{Err: err, Subjects: jobs.Partition(partitions[0].Topic, partitions[0].Index)})
			m.Logger.Warn("a transaction waits for a partition to take its marker", "do", "raftsman cluster health",
				"producer", marker.ProducerID, "topic", partitions[0].Topic, "partition", partitions[0].Index, "partitions", len(partitions))
		}
		if len(partitions) > 0 && !m.relay.Pause(ctx, changed, pause) {
			return context.Canceled
		}
	}
	return nil
}

// markOnce asks all leaders at once, and returns the partitions that may lack the marker.
func (m *Manager) markOnce(ctx context.Context, marker partition.Marker, partitions []txn.Partition) (left []txn.Partition) {
	byLeader := make(map[int32][]txn.Partition)
	for _, p := range partitions {
		node := m.Groups.Leader(idOf(p))
		byLeader[node] = append(byLeader[node], p)
	}
	var mu sync.Mutex
	var wg sync.WaitGroup
	for node, led := range byLeader {
		for some := range slices.Chunk(led, maxMarked) {
			wg.Go(func() {
				// Without an answer nothing counts as marked.
				a, _ := m.relay.Ask(ctx, node, question{Marker: &marker, Partitions: some}, func() bool {
					return slices.ContainsFunc(some, func(p txn.Partition) bool { return m.Groups.Leader(idOf(p)) == node })
				})
				mu.Lock()
				defer mu.Unlock()
				for i, p := range some {
					if _, marked := slices.BinarySearch(a.Marked, i); !marked {
						left = append(left, p)
					}
				}
			})
		}
	}
	wg.Wait()
	return left
}

// MarkHere writes a marker to partitions that this node leads, and answers each once it is applied.
func (m *Manager) MarkHere(ctx context.Context, marker partition.Marker, partitions []txn.Partition) []error {
	type result struct {
		index int
		err   error
	}
	results := make(chan result, len(partitions))
	errs := make([]error, len(partitions))
	for i, p := range partitions {
		errs[i] = kerr.RequestTimedOut
		m.markOne(marker, p, func(err error) { results <- result{i, err} })
	}
	for range partitions {
		select {
		case r := <-results:
			errs[r.index] = r.err
		case <-ctx.Done():
			return errs
		}
	}
	return errs
}

// markOne goes through the group coordinator for offsets, so that no fetch after the marker's
// acknowledgement sees the old ones.
func (m *Manager) markOne(marker partition.Marker, p txn.Partition, done func(error)) {
	replica, here := m.Replicas.Get(idOf(p))
	if here && p.Topic != coordinator.OffsetsTopic {
		replica.Append(partition.Write{Marker: &marker}, func(r partition.AppendResult) { done(r.Err) })
	} else if groups := m.Groups.Of(p.Index); here && groups != nil {
		groups.Mark(marker, done)
	} else {
		done(kerr.NotLeaderForPartition)
	}
}
