package group

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// DeleteGroups, versions 0-3, of one group, and OffsetDelete, version 0.

// deleteGroup passes a DeleteGroups to the group that it names.
func (m *Machine) deleteGroup(c call, req *kmsg.DeleteGroupsRequest) {
	if len(req.Groups) != 1 {
		panic("BUG: a request to delete one group names another number of them")
	}
	name := req.Groups[0]
	if g := m.groups[name]; g != nil {
		g.membership.delete(c)
	} else {
		m.reply(c.waiter, deletionResponse(name, kerr.GroupIDNotFound, ""))
	}
}

// deletionResponse returns the response to a DeleteGroups. err is nil after a success.
func deletionResponse(name string, err *kerr.Error, message string) kmsg.Response {
	outcome := kmsg.DeleteGroupsResponseGroup{Group: name, ErrorCode: code(err), ErrorMessage: orNull(message)}
	return &kmsg.DeleteGroupsResponse{Groups: []kmsg.DeleteGroupsResponseGroup{outcome}}
}

// deleteIfEmpty erases a group without members, and responds to a DeleteGroups with the outcome.
func (g *group) deleteIfEmpty(w waiter) {
	respond := func(err *kerr.Error) { g.m.reply(w, deletionResponse(g.name, err, "")) }
	switch g.state {
	case empty:
		g.erase(respond)
	case dead:
		respond(kerr.GroupIDNotFound)
	default:
		respond(kerr.NonEmptyGroup)
	}
}

// erase deletes an empty group from the log and the machine, and then calls done. Meanwhile the group
// is dead. If a write fails, the group is empty again, with the offsets that are left.
func (g *group) erase(done func(err *kerr.Error)) {
	for id := range g.pendingIDs {
		g.forgetPendingID(id)
	}
	g.enter(dead)
	finish := func(err error) {
		if err != nil {
			if !g.m.resigned {
				g.enter(empty)
			}
			done(metadataRefusal(err))
			return
		}
		g.close()
		done(nil)
	}
	// The group's own records go last, so that a crash before them leaves a group that can be deleted.
	g.eraseOffsets(g.offsetPartitions(), func(err error) {
		if tombstones := g.membership.tombstones(); err == nil && len(tombstones) > 0 {
			g.write(tombstones, finish)
		} else {
			finish(err)
		}
	})
}

// deleteOffsets serves OffsetDelete. It keeps the offsets of topics that are sealed or subscribed to.
func (m *Machine) deleteOffsets(w waiter, req *kmsg.OffsetDeleteRequest) {
	if err := m.checkOffsetDeletion(req.Group); err != nil {
		m.reply(w, Refuse(req, err))
		return
	}
	g := m.groups[req.Group]
	resp := kmsg.NewPtrOffsetDeleteResponse()
	var deleted []topicPartition
	seen := make(map[topicPartition]bool)
	for _, t := range req.Topics {
		var err *kerr.Error
		switch {
		case m.sealed(t.Topic):
			err = ErrSealed
		case g.membership.subscribes(t.Topic):
			err = kerr.GroupSubscribedToTopic
		}
		outcome := kmsg.OffsetDeleteResponseTopic{Topic: t.Topic}
		for _, p := range t.Partitions {
			outcome.Partitions = append(outcome.Partitions, kmsg.OffsetDeleteResponseTopicPartition{Partition: p.Partition, ErrorCode: code(err)})
			partition := topicPartition{topic: t.Topic, partition: p.Partition}
			if err == nil && g.offsets[t.Topic][p.Partition] != nil && !seen[partition] {
				seen[partition] = true
				deleted = append(deleted, partition)
			}
		}
		resp.Topics = append(resp.Topics, outcome)
	}
	g.eraseOffsets(deleted, func(err error) {
		if err != nil {
			resp.ErrorCode = commitRefusal(err).Code
		}
		m.reply(w, resp)
	})
}

// checkOffsetDeletion requires a group with committed offsets that is empty, or whose members are consumers.
func (m *Machine) checkOffsetDeletion(name string) *kerr.Error {
	switch g := m.groups[name]; {
	case name == "":
		return kerr.InvalidGroupID
	case g == nil || g.state == dead || !g.membership.groupType().commitsOffsets:
		return kerr.GroupIDNotFound
	case g.state != empty && g.protocolType != consumerProtocol:
		return kerr.NonEmptyGroup
	}
	return nil
}
