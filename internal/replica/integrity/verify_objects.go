package integrity

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/raftsman/raftsman/internal/base/pace"
	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/replica/partition"
	"github.com/raftsman/raftsman/internal/replica/partition/remote"
	"github.com/raftsman/raftsman/internal/replica/tiering"
)

// checkObjects verifies a partition's objects in tiered storage. It runs after the comparison of the
// replicas, so it covers what was evicted during that.
func (c *comparison) checkObjects(ctx context.Context) error {
	err := c.v.objects.Check(ctx, c.topicID, c.tp.Partition, func(l tiering.Loss) error {
		return c.v.emit(VerifyEvent{Difference: lossDifference(c.tp, l)})
	})
	if err == nil || errors.Is(err, tiering.ErrDeleted) || ctx.Err() != nil {
		return context.Cause(ctx)
	}
	return c.incomplete(cluster.Replica{Node: c.v.in.Self}, fmt.Sprintf("its objects in tiered storage are not verified: %v", err))
}

func lossDifference(tp cluster.TopicPartition, l tiering.Loss) *Difference {
	d := &Difference{
		Topic: tp.Topic, Partition: tp.Partition, Kind: KindObjectCorrupt, Offset: l.First, Last: l.Next - 1,
		Copies: []Copy{{State: CopyDamaged, File: l.Object, Reason: l.Err.Error()}},
		Remedy: fmt.Sprintf("restore the object from a version or copy of the store, or give up all records before offset %d: raftsman topic trim %s -p %d --before %[1]d",
			l.Next, tp.Topic, tp.Partition),
	}
	if l.Missing {
		d.Kind, d.Copies[0].State = KindObjectMissing, CopyMissing
	}
	switch {
	case l.Repaired:
		d.Repaired, d.Copies[0].Repair, d.Remedy = true, "mended", "nothing: the records were uploaded again"
	case l.RepairErr != nil:
		d.Copies[0].Repair = l.RepairErr.Error()
		d.Remedy = fmt.Sprintf("the replicas still have these records, but the repair failed (%v): keep them there with remote.log.copy.disable=true and local.retention.ms and .bytes at -2, "+
			"and then repeat the repair or restore the object", l.RepairErr)
	case l.Local:
		d.Remedy = "the replicas still have these records: upload them again before they are evicted, with raftsman cluster verify --repair " + tp.Topic
	}
	return d
}

// listUnnamed reports the unnamed objects of a topic, or of all if the topic is "".
func (v *clusterVerifier) listUnnamed(ctx context.Context, topic, topicID string) error {
	err := v.objects.Unnamed(ctx, topicID, func(object string, bytes int64) error {
		return v.emit(VerifyEvent{Unnamed: &UnnamedObject{Name: object, Bytes: bytes}})
	})
	if err == nil || ctx.Err() != nil {
		return context.Cause(ctx)
	}
	return v.emit(VerifyEvent{Incomplete: &Incomplete{Topic: topic, Partition: -1, Node: v.in.Self, Reason: fmt.Sprintf("tiered storage could not be listed: %v", err)}})
}

// countObjects implements tiering.VerifyOptions.Progress.
func (v *clusterVerifier) countObjects(ctx context.Context, objects, bytes int64) error {
	v.counting.Lock()
	v.so.Objects += objects
	v.so.ObjectBytes += bytes
	err := v.progress()
	v.counting.Unlock()
	if err != nil || bytes == 0 {
		return err
	}
	return pace.Wait(ctx, v.pace, bytes)
}

// leaderTiers implements tiering.VerifyOptions.State.
func (in *Service) leaderTiers(ctx context.Context, topicID string, index int32) (remote.History, error) {
	h, _, err := in.findLeader(ctx, topicID, index)
	return h, err
}

// findLeader returns a partition's confirmed leader with its state. It waits for an election.
func (in *Service) findLeader(ctx context.Context, topicID string, index int32) (h remote.History, leader cluster.Replica, err error) {
	for began := time.Now(); time.Since(began) < verifyPatience; {
		view := in.Store.View()
		if _, deleted := view.Deleted[topicID]; deleted {
			return h, leader, tiering.ErrDeleted
		}
		name, topic, ok := view.TopicByID(topicID)
		if !ok || index < 0 || index >= topic.Partitions {
			return h, leader, nil
		}
		a := view.Assignments.Get(cluster.TopicPartition{Topic: name, Partition: index})
		up := slices.DeleteFunc(slices.Concat(a.Replicas, a.Former), func(r cluster.Replica) bool { return r.Node != in.Self && !in.Peers.Alive(r.Node) })
		for _, r := range up {
			asking, cancel := context.WithTimeout(ctx, verifyPatience/2)
			reply, err := in.examineAt(asking, r.Node, verifyRequest{TopicID: topicID, Partition: index, Replica: r.ID, Tiers: true})
			if cancel(); err == nil && reply.Tiers != nil {
				return remote.History{State: *reply.Tiers, Epochs: reply.Epochs}, r, nil
			}
		}
		if 2*len(up) <= len(a.Replicas) {
			break // no election can succeed
		}
		if err := pace.Sleep(ctx, verifyPoll); err != nil {
			return h, leader, err
		}
	}
	return h, leader, errors.New("no leader of the partition responds")
}

// confirmedTiers returns the state of a confirmed leader, or nil.
func confirmedTiers(p *partition.Partition) (*remote.State, []remote.Epoch) {
	if o, leading := p.Offsets(); !leading || p.VerifyTerm(uint64(o.Epoch)) != nil {
		return nil, nil
	}
	h := p.Tier().History()
	if !p.Tier().Leading() { // a split has sealed it
		return nil, nil
	}
	return &h.State, h.Epochs
}
