package torture

import (
	"context"
	"errors"
	"math/rand/v2"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/torture/history"
)

// committerGroup has no members.
const committerGroup = "torture-committer"

var errNothing = errors.New("an answer about nothing")

// committer commits offsets of a group of its own without being a member, higher ones
// and now and then a reset, each request once, and reads them and the members' back.
func (r *run) committer(ctx context.Context, name string, rnd *rand.Rand) error {
	c, err := r.client(name)
	if err != nil {
		return err
	}
	defer c.close()
	next, coordinators := make(map[partition]int64), make(map[string]int32)
	for r.pace(ctx, rnd) {
		e := history.Event{Client: name, Group: committerGroup, Topic: r.topic, Partition: int32(rnd.IntN(r.partitions))}
		p := partition{e.Topic, e.Partition}
		if rnd.IntN(3) == 0 {
			e.Op = history.Committed
			if rnd.IntN(3) == 0 {
				e.Group = memberGroup
			}
		} else {
			e.Op, e.Offset = history.Commit, next[p]+1+rnd.Int64N(10)
			if rnd.IntN(20) == 0 {
				e.Reset, e.Offset = true, rnd.Int64N(next[p]+1)
			}
		}
		coordinator, ok := coordinators[e.Group]
		if !ok {
			if coordinator, err = c.coordinator(ctx, e.Group); err != nil {
				wait(ctx, pause)
				continue
			}
			coordinators[e.Group] = coordinator
		}
		if e.Op == history.Commit {
			next[p] = e.Offset
		}
		id := r.hist.Begin(e)
		var got int64
		if e.Op == history.Commit {
			err = c.commitOnce(r.grace, coordinator, e)
		} else {
			got, err = c.committedOnce(r.grace, coordinator, e)
		}
		if err != nil {
			delete(coordinators, e.Group)
			r.hist.End(id, history.Event{Is: history.Unknown, Text: text(err)})
			wait(ctx, pause)
			continue
		}
		r.hist.End(id, history.Event{Is: history.OK, Offset: got})
	}
	return nil
}

// Kinds of coordinators.
const (
	groupCoordinator = 0
	txnCoordinator   = 1
)

func (c *client) coordinator(ctx context.Context, group string) (int32, error) {
	return c.findCoordinator(ctx, groupCoordinator, group)
}

func (c *client) findCoordinator(ctx context.Context, kind int8, key string) (int32, error) {
	req := kmsg.NewPtrFindCoordinatorRequest()
	req.CoordinatorType, req.CoordinatorKey, req.CoordinatorKeys = kind, key, []string{key}
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	resp, err := req.RequestWith(ctx, c.kafka())
	if err != nil {
		return 0, err
	}
	if len(resp.Coordinators) == 1 {
		return resp.Coordinators[0].NodeID, kerr.ErrorForCode(resp.Coordinators[0].ErrorCode)
	}
	return resp.NodeID, kerr.ErrorForCode(resp.ErrorCode)
}

func (c *client) commitOnce(ctx context.Context, node int32, e history.Event) error {
	req := kmsg.NewPtrOffsetCommitRequest()
	req.Group, req.Generation = e.Group, -1
	topic, part := kmsg.NewOffsetCommitRequestTopic(), kmsg.NewOffsetCommitRequestTopicPartition()
	topic.Topic, part.Partition, part.Offset = e.Topic, e.Partition, e.Offset
	topic.Partitions = append(topic.Partitions, part)
	req.Topics = append(req.Topics, topic)
	answer, err := c.ask(ctx, node, req)
	if err != nil {
		return err
	}
	for _, t := range answer.(*kmsg.OffsetCommitResponse).Topics {
		for _, p := range t.Partitions {
			return kerr.ErrorForCode(p.ErrorCode)
		}
	}
	return errNothing
}

// committed asks whoever coordinates a group now for its offset of a partition.
func (c *client) committed(ctx context.Context, group string, p partition) error {
	node, err := c.coordinator(ctx, group)
	if err != nil {
		return err
	}
	e := history.Event{Op: history.Committed, Client: c.name, Group: group, Topic: p.topic, Partition: p.index}
	id := c.hist.Begin(e)
	got, err := c.committedOnce(ctx, node, e)
	if err != nil {
		c.hist.End(id, history.Event{Is: history.Failed, Text: text(err)})
		return err
	}
	c.hist.End(id, history.Event{Is: history.OK, Offset: got})
	return nil
}

func (c *client) committedOnce(ctx context.Context, node int32, e history.Event) (int64, error) {
	answer, err := c.ask(ctx, node, offsetFetch(e.Group, partition{e.Topic, e.Partition}, false))
	if err != nil {
		return 0, err
	}
	offset, _, err := fetchedOffset(answer.(*kmsg.OffsetFetchResponse))
	return offset, err
}

func offsetFetch(name string, p partition, stable bool) *kmsg.OffsetFetchRequest {
	req := kmsg.NewPtrOffsetFetchRequest()
	req.Group, req.RequireStable = name, stable // the name is here up to version 7
	req.Topics = []kmsg.OffsetFetchRequestTopic{{Topic: p.topic, Partitions: []int32{p.index}}}
	group := kmsg.NewOffsetFetchRequestGroup()
	group.Group, group.Topics = name, []kmsg.OffsetFetchRequestGroupTopic{{Topic: p.topic, Partitions: []int32{p.index}}}
	req.Groups = append(req.Groups, group)
	return req
}

// fetchedOffset returns the one offset of a response.
func fetchedOffset(resp *kmsg.OffsetFetchResponse) (offset int64, metadata *string, err error) {
	if err := kerr.ErrorForCode(resp.ErrorCode); err != nil {
		return 0, nil, err
	}
	for _, g := range resp.Groups {
		if err := kerr.ErrorForCode(g.ErrorCode); err != nil {
			return 0, nil, err
		}
		for _, t := range g.Topics {
			for _, p := range t.Partitions {
				return p.Offset, p.Metadata, kerr.ErrorForCode(p.ErrorCode)
			}
		}
	}
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			return p.Offset, p.Metadata, kerr.ErrorForCode(p.ErrorCode)
		}
	}
	return 0, nil, errNothing
}
