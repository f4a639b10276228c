package group

import (
	"fmt"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/limits/budget"
)

// shareRequests finds or creates the share groups that the requests of KIP-932 name.
type shareRequests struct{ m *Machine }

// find returns a share group that is not dead, or why there is none of that name.
func (r shareRequests) find(name string) (*shareGroup, *failure) {
	if name == "" || len(name) > maxName || !utf8.ValidString(name) {
		return nil, fail(kerr.InvalidGroupID, "The id of a share group must be valid UTF-8 of 1 to %d bytes.", maxName)
	}
	switch g := r.m.membershipOf(name).(type) {
	case *shareGroup:
		if g.state == dead {
			return nil, errDeleting
		}
		return g, nil
	case nil:
		return nil, fail(kerr.GroupIDNotFound, "Share group %s not found.", name)
	}
	return nil, fail(kerr.GroupIDNotFound, "Group %s is not a share group.", name)
}

// isMissing reports whether find has failed only because no group has the name.
func (r shareRequests) isMissing(name string, f *failure) bool {
	return f != nil && f.code == kerr.GroupIDNotFound && r.m.groups[name] == nil
}

// open finds or creates a group, if it has room for some distinct topics and for growth more bytes of members.
func (r shareRequests) open(by budget.Creator, name string, topics []string, growth int64) (*shareGroup, *failure) {
	g, f := r.find(name)
	switch {
	case r.isMissing(name, f):
		return r.create(by, name, topics, growth)
	case f != nil:
		return nil, f
	case g.awaitsTask(kmsg.DeleteGroups):
		return nil, errDeleting
	}
	if f := g.ledger.admit(by, topics, growth); f != nil {
		return nil, f
	}
	g.ledger.usedBy(by)
	return g, nil
}

// create is open for a name that no group has.
func (r shareRequests) create(by budget.Creator, name string, topics []string, growth int64) (*shareGroup, *failure) {
	emptyLedger := &ledger{m: r.m, group: name}
	if f := emptyLedger.admit(by, topics, membershipBytes+growth); f != nil {
		return nil, f
	}
	g := newShareGroup(r.m.open(name))
	g.ledger.usedBy(by)
	return g, nil
}

// describe serves ShareGroupDescribe.
func (r shareRequests) describe(c call, req *kmsg.ShareGroupDescribeRequest) {
	resp := kmsg.NewPtrShareGroupDescribeResponse()
	for _, name := range req.GroupIDs {
		described := kmsg.NewShareGroupDescribeResponseGroup()
		described.GroupID = name
		switch g, f := r.find(name); {
		case r.isMissing(name, f):
			described.ErrorCode = f.code.Code
			described.ErrorMessage = new(fmt.Sprintf("Group %s not found.", name))
		case f != nil:
			described.ErrorCode = f.code.Code
			described.ErrorMessage = &f.message
		default:
			g.describe(&described)
		}
		resp.Groups = append(resp.Groups, described)
	}
	r.m.reply(c.waiter, resp)
}

// describe fills in the group's part of a ShareGroupDescribe response.
func (g *shareGroup) describe(described *kmsg.ShareGroupDescribeResponseGroup) {
	described.GroupState = g.state.String()
	described.GroupEpoch = g.generation
	described.AssignmentEpoch = g.generation
	described.Assignor = "simple"
	for _, x := range g.sorted() {
		described.Members = append(described.Members, x.describe(g.m.topics))
	}
}

func (x *shareMember) describe(topics *Topics) kmsg.ShareGroupDescribeResponseGroupMember {
	described := kmsg.ShareGroupDescribeResponseGroupMember{
		MemberID:             x.id,
		RackID:               orNull(x.rack),
		MemberEpoch:          x.epoch,
		ClientID:             x.client.ID,
		ClientHost:           x.client.Host,
		SubscribedTopicNames: x.names,
	}
	for _, t := range topics.describe(x.assigned).TopicPartitions {
		described.Assignment.TopicPartitions = append(described.Assignment.TopicPartitions, kmsg.ShareGroupDescribeResponseGroupMemberAssignmentTopicPartition(t))
	}
	return described
}
