package broker

import (
	"context"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/client/tagged"
	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/cluster/peers"
	"github.com/raftsman/raftsman/internal/coordinator"
	"github.com/raftsman/raftsman/internal/coordinator/group"
	"github.com/raftsman/raftsman/internal/coordinator/statelog"
	"github.com/raftsman/raftsman/internal/kafka/backend"
)

var _ backend.Groups = (*Broker)(nil)

// GroupCoordinator implements backend.Groups.
func (b *Broker) GroupCoordinator(ctx context.Context, name string) (int32, error) {
	return b.findCoordinator(ctx, b.Groups.Topic, name)
}

// findCoordinator returns the live leader of the partition of an internal topic that has a name.
func (b *Broker) findCoordinator(ctx context.Context, topic *statelog.Topic, name string) (int32, error) {
	retry := time.NewTicker(awaitPause)
	defer retry.Stop()
	for {
		changed := b.Changes.Wait()
		v := b.Store.View()
		if t, ok := v.Topics.Lookup(topic.Name); !ok {
			topic.Ensure()
			if !b.Store.Connected() {
				return 0, backend.Errorf(kerr.CoordinatorNotAvailable, "%s does not exist yet, and etcd is unreachable", topic.Name)
			}
		} else if l, alive := b.Leader(v, topic.Name, peers.PartitionID{TopicID: t.ID, Index: group.Coordinates(name, t.Partitions)}); alive {
			// A client that has lost its coordinator comes before the loss is noticed.
			if l.Node == b.NodeID() || b.Monitor.OnlyOthersReach(l.Node) || b.Liveness.Answer(ctx, map[int32]bool{l.Node: true}, make(map[int32]bool)) {
				return l.Node, nil
			}
		}
		select {
		case <-changed:
		case <-retry.C:
		case <-ctx.Done():
			return 0, backend.Errorf(kerr.CoordinatorNotAvailable, "%s", topic.WhyUnavailable())
		}
	}
}

// Coordinate implements backend.Groups.
func (b *Broker) Coordinate(name string, c backend.GroupClient, req kmsg.Request, done func(kmsg.Response, error)) {
	v := b.Store.View()
	t, ok := v.Topics.Lookup(coordinator.OffsetsTopic)
	if !ok {
		done(nil, kerr.NotCoordinator)
		return
	}
	index := group.Coordinates(name, t.Partitions)
	if co := b.Groups.Of(index); co != nil {
		commit, _ := req.(*kmsg.OffsetCommitRequest)
		if inTransaction, ok := req.(group.TxnCommit); ok {
			commit = inTransaction.OffsetCommitRequest
		}
		if commit != nil && b.Store.Connected() { // else the view may be old
			b.Groups.Identify(v, commit)
		}
		submit(co, c, req, done)
		return
	}
	if p, here := b.Replicas.Get(peers.PartitionID{TopicID: t.ID, Index: index}); here && p.Takes() {
		done(coordinator.Loading(req)) // elected just now
		return
	}
	done(nil, kerr.NotCoordinator)
}

// submit gives a client's request to a coordinator.
func submit(co *coordinator.Coordinator, c backend.GroupClient, req kmsg.Request, done coordinator.Done) {
	client := group.Client{ID: c.ID, Host: c.Host, Creator: c.Creator}
	if c.Confirm {
		co.DoConfirmed(client, req, done)
	} else {
		co.Do(client, req, done)
	}
}

// ListGroups implements backend.Groups. Partitions that this node does not lead any
// more are another one's to list.
func (b *Broker) ListGroups(c backend.GroupClient, req *kmsg.ListGroupsRequest, done func([]kmsg.ListGroupsResponseGroup, tagged.Coverage, error)) {
	t := b.Store.View().Topics.Get(coordinator.OffsetsTopic)
	var (
		mu      sync.Mutex
		left    = t.Partitions + 1
		listed  []kmsg.ListGroupsResponseGroup
		covered = tagged.Coverage{Partitions: t.Partitions}
		failed  error
	)
	if b.leadsWithout(t) {
		failed = kerr.CoordinatorLoadInProgress
	}
	settle := func(index int32, resp kmsg.Response, err error) {
		mu.Lock()
		if r, ok := resp.(*kmsg.ListGroupsResponse); ok && err == nil {
			if err = kerr.ErrorForCode(r.ErrorCode); err == nil {
				listed = append(listed, r.Groups...)
				covered.Listed = append(covered.Listed, index)
			}
		}
		if err != nil && err != kerr.NotCoordinator {
			failed = err
		}
		left--
		last := left == 0
		mu.Unlock()
		if last {
			done(listed, covered, failed)
		}
	}
	for index := range t.Partitions {
		if co := b.Groups.Of(index); co != nil {
			submit(co, c, req, func(resp kmsg.Response, err error) { settle(index, resp, err) })
		} else {
			settle(index, nil, kerr.NotCoordinator)
		}
	}
	settle(-1, nil, nil)
}

// leadsWithout says whether this node was elected for a partition of
// __consumer_offsets just now, and has no coordinator for it yet.
func (b *Broker) leadsWithout(t cluster.Topic) bool {
	for i := range t.Partitions {
		if p, here := b.Replicas.Get(peers.PartitionID{TopicID: t.ID, Index: i}); here && p.Takes() && b.Groups.Of(i) == nil {
			return true
		}
	}
	return false
}
