package statelog

import (
	"context"
	"sync"
	"time"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/cluster/peers"
	"github.com/raftsman/raftsman/internal/replica"
	"github.com/raftsman/raftsman/internal/replica/partition"
)

// createTimeout is how long the creation of an internal topic may take.
const createTimeout = 30 * time.Second

// Topic is an internal topic that is created when a client first asks for a coordinator.
type Topic struct {
	Name    string
	create  func(context.Context) error
	changes *peers.Notifier
	wg      sync.WaitGroup

	mu     sync.Mutex
	closed bool
	cancel context.CancelFunc // of the creation under way, or nil
	failed error              // of the last creation
}

// NewTopic takes a function that creates the topic, unless it exists.
func NewTopic(name string, create func(context.Context) error, changes *peers.Notifier) *Topic {
	return &Topic{Name: name, create: create, changes: changes}
}

// Ensure creates the topic in the background, unless that is under way.
func (t *Topic) Ensure() {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.closed || t.cancel != nil {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), createTimeout)
	t.cancel = cancel
	t.wg.Go(func() {
		defer cancel()
		err := t.create(ctx)
		t.mu.Lock()
		t.cancel, t.failed = nil, err
		t.mu.Unlock()
		t.changes.Notify()
	})
}

// WhyUnavailable is the reason that there is no coordinator, for clients.
func (t *Topic) WhyUnavailable() string {
	t.mu.Lock()
	defer t.mu.Unlock()
	switch {
	case t.failed != nil:
		return t.failed.Error()
	case t.cancel != nil:
		return t.Name + " is being created"
	}
	return "the coordinator's partition of " + t.Name + " has no leader"
}

// Close ends a creation under way.
func (t *Topic) Close() {
	t.mu.Lock()
	if t.closed = true; t.cancel != nil {
		t.cancel()
	}
	t.mu.Unlock()
	t.wg.Wait()
}

// Led returns the partitions of a topic that this node leads.
func Led(t cluster.Topic, replicas *replica.Manager) map[int32]*partition.Partition {
	leads := make(map[int32]*partition.Partition)
	for i := range t.Partitions {
		if p, ok := replicas.Get(peers.PartitionID{TopicID: t.ID, Index: i}); ok && p.Group().Status().Leading {
			leads[i] = p
		}
	}
	return leads
}
