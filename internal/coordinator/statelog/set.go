package statelog

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/cluster/peers"
	"github.com/raftsman/raftsman/internal/replica"
	"github.com/raftsman/raftsman/internal/replica/partition"
)

// Set runs one coordinator, of consumer groups or of transactions, for each partition of an
// internal topic that this node leads. The zero value is empty.
type Set[C interface{ Run(context.Context) }] struct {
	// Ended, if set, is called with Follow's context after a coordinator's Run has returned.
	Ended func(context.Context, *Running[C])
	wg    sync.WaitGroup

	mu      sync.Mutex
	running map[int32]*Running[C] // by partition
}

// Running is the coordinator of one partition in one term. It never changes.
type Running[C any] struct {
	Coordinator C
	ID          peers.PartitionID
	partition   *partition.Partition
	Term        uint64
	Began       time.Time
	Stop        context.CancelFunc
}

// Follow stops the coordinators whose term is over, and starts one for each partition of t that
// this node leads and that has none. All stop when ctx ends. create must not call the set.
//
// Run may return within its term, if the partition is closed or sealed. Such a partition never
// serves again, so a coordinator that Follow starts for it only waits in Scan until it is stopped.
func (s *Set[C]) Follow(ctx context.Context, t cluster.Topic, replicas *replica.Manager, create func(index int32, log Log, term uint64) C) {
	led := Led(t, replicas)
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.running == nil {
		s.running = make(map[int32]*Running[C])
	}
	for i, r := range s.running {
		if p := led[i]; p != r.partition || p.Group().Status().Term != r.Term {
			r.Stop()
			delete(s.running, i)
		}
	}
	for i, p := range led {
		status := p.Group().Status()
		if s.running[i] != nil || !status.Leading {
			continue
		}
		termCtx, stop := context.WithCancel(ctx)
		r := &Running[C]{create(i, Of(p), status.Term), peers.PartitionID{TopicID: t.ID, Index: i}, p, status.Term, time.Now(), stop}
		s.running[i] = r
		s.wg.Go(func() {
			defer stop()
			r.Coordinator.Run(termCtx)
			s.mu.Lock()
			if s.running[i] == r {
				delete(s.running, i)
			}
			s.mu.Unlock()
			if s.Ended != nil {
				s.Ended(ctx, r)
			}
		})
	}
}

// Of returns the coordinator of a partition, or nil if it does not run on this node.
func (s *Set[C]) Of(index int32) *Running[C] {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.running[index]
}

// All returns the coordinators that run on this node, in the order of their partitions.
func (s *Set[C]) All() (all []C) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, index := range slices.Sorted(maps.Keys(s.running)) {
		all = append(all, s.running[index].Coordinator)
	}
	return all
}

// Wait returns when all coordinators have ended. Call it after the last Follow.
func (s *Set[C]) Wait() { s.wg.Wait() }
