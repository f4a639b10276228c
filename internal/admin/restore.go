package admin

import (
	"context"
	"errors"
	"fmt"

	"github.com/raftsman/raftsman/internal/broker/producerid"
	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/cluster/peers"
	"github.com/raftsman/raftsman/internal/httpapi"
	"github.com/raftsman/raftsman/internal/kafka/backend"
	"github.com/raftsman/raftsman/internal/model/featurelevel"
	"github.com/raftsman/raftsman/internal/model/record"
	"github.com/raftsman/raftsman/internal/replica/nodehealth"
	"github.com/raftsman/raftsman/internal/replica/partition"
)

// restorer fills this node's partitions from a backup, over HTTP.
type restorer struct{ o *Service }

var _ httpapi.Refiller = restorer{}

// State implements httpapi.Refiller.
func (r restorer) State(topic string, index int32) (httpapi.RefillState, error) {
	s, _, err := r.find(topic, index)
	return s, err
}

// find describes a partition; p is nil if this node does not lead it.
func (r restorer) find(topic string, index int32) (s httpapi.RefillState, p *partition.Partition, err error) {
	v := r.o.Store.View()
	t, known := v.Topics.Lookup(topic)
	if !known || index < 0 || index >= t.Partitions {
		return s, nil, httpapi.Refuse(httpapi.NotFound, fmt.Errorf("there is no partition %.300s/%d", topic, index))
	}
	id := peers.PartitionID{TopicID: t.ID, Index: index}
	s = httpapi.RefillState{Topic: topic, Partition: index, Node: r.o.Self}
	if t.Mirror.Active() {
		s.Mirror = t.Mirror.Name
	}
	if l, ok := r.o.Broker.Leader(v, topic, id); ok {
		s.Leader, s.LeaderHTTP = l.Node, v.Nodes[l.Node].HTTP
	}
	p, open := r.o.Replicas.Get(id)
	if !open {
		return s, nil, nil
	}
	state, err := p.Restorer().Progress()
	if err != nil { // it does not lead
		return s, nil, nil
	}
	s.Leads, s.Leader, s.LeaderHTTP = true, r.o.Self, v.Nodes[r.o.Self].HTTP
	s.Token, s.Ended, s.Start, s.Next = state.Token, state.Ended, state.Start, state.Next
	return s, p, nil
}

// act changes a partition that this node leads.
func (r restorer) act(ctx context.Context, topic string, index int32, do func(p *partition.Partition) error) (httpapi.RefillState, error) {
	if backend.InternalTopic(topic) {
		return httpapi.RefillState{}, httpapi.Refuse(httpapi.Invalid, fmt.Errorf("%s is restored by committing the groups' offsets", topic))
	}
	s, p, err := r.find(topic, index)
	switch {
	case err != nil:
		return s, err
	case p == nil:
		return s, httpapi.Refuse(httpapi.Misdirected, fmt.Errorf("node %d does not lead %s/%d, node %d does", r.o.Self, topic, index, s.Leader))
	case r.o.Monitor.Full():
		return s, httpapi.Refuse(httpapi.Unavailable, nodehealth.ErrDiskFull)
	case ctx.Err() != nil:
		return s, ctx.Err()
	}
	if err := do(p); err != nil {
		return s, refuseRefill(topic, index, err)
	}
	s, _, err = r.find(topic, index)
	return s, err
}

func refuseRefill(topic string, index int32, err error) error {
	status := httpapi.Conflict
	switch {
	case errors.Is(err, partition.ErrNotLeader):
		status = httpapi.Misdirected
	case errors.Is(err, partition.ErrStorage):
		status = httpapi.Unavailable
	case errors.Is(err, record.ErrCorrupt), errors.Is(err, record.ErrUnsupportedMagic), errors.Is(err, partition.ErrInvalidRecord):
		status = httpapi.Invalid
	}
	return httpapi.Refuse(status, fmt.Errorf("partition %s/%d: %w", topic, index, err))
}

// Begin implements httpapi.Refiller.
func (r restorer) Begin(ctx context.Context, q httpapi.RefillRequest) (httpapi.RefillState, error) {
	if now := r.o.Store.View().Level.Level; now < featurelevel.Refill {
		return httpapi.RefillState{}, httpapi.Refuse(httpapi.Conflict, fmt.Errorf("the cluster is at level %d, and restores need level %d: raftsman cluster level --raise", now, featurelevel.Refill))
	}
	return r.act(ctx, q.Topic, q.Partition, func(p *partition.Partition) error { return p.Restorer().Begin(q.Token, q.Offset) })
}

// Fill implements httpapi.Refiller.
func (r restorer) Fill(ctx context.Context, topic string, index int32, token int64, batches []byte) (httpapi.RefillState, error) {
	most := r.o.Replicas.LargestBatch(r.o.Store.View())
	return r.act(ctx, topic, index, func(p *partition.Partition) error { return p.Restorer().Fill(token, batches, most) })
}

// End implements httpapi.Refiller.
func (r restorer) End(ctx context.Context, q httpapi.RefillRequest) (httpapi.RefillState, error) {
	return r.act(ctx, q.Topic, q.Partition, func(p *partition.Partition) error { return p.Restorer().End(q.Token, q.Offset, q.Next) })
}

// RaiseProducerIDs implements httpapi.Refiller.
func (r restorer) RaiseProducerIDs(ctx context.Context, floor int64) error {
	if floor < 0 || floor > producerid.MaxFloor {
		return httpapi.Refuse(httpapi.Invalid, fmt.Errorf("%d can't be the lowest producer id", floor))
	}
	err := r.o.Store.RaiseProducerIDs(ctx, floor)
	switch {
	case errors.Is(err, cluster.ErrFrozen), errors.Is(err, cluster.ErrUnavailable):
		return err // the gateway knows these
	case err != nil:
		return httpapi.Refuse(httpapi.Unavailable, err)
	}
	return r.o.ProducerIDs.Skip(floor)
}
