package group

import (
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// consumerRequests passes the requests of KIP-848 to the group that they name.
type consumerRequests struct{ m *Machine }

// heartbeat serves ConsumerGroupHeartbeat.
func (r consumerRequests) heartbeat(c call, req ConsumerHeartbeat) {
	var f *failure
	switch g := r.m.membershipOf(req.Group).(type) {
	case *consumerGroup:
		f = r.heartbeatInConsumerGroup(g, c, req)
	case nil, *classicGroup:
		f = r.heartbeatWithUpgrade(c, req)
	default:
		f = notConsumerGroup(req.Group)
	}
	if f != nil {
		r.m.reply(c.waiter, f.consumerResponse())
	}
}

// heartbeatInConsumerGroup checks a heartbeat, and passes it to its group.
func (r consumerRequests) heartbeatInConsumerGroup(g *consumerGroup, c call, req ConsumerHeartbeat) *failure {
	sender, _ := g.find(req.MemberID, req.InstanceID)
	growth := heartbeatGrowth(sender, c.client, req)
	if f := r.admit(c, req.Group, growth); f != nil {
		return f
	}
	g.reserve(growth)
	if f := r.check(c.client, req, g.isStatic(req.MemberID)); f != nil {
		return f
	}
	regex := orEmpty(req.SubscribedTopicRegex)
	if known := g.patterns[regex]; known != nil {
		return g.heartbeat(c, req, known.re)
	}
	compiled, f := compileRequested(regex)
	if f != nil {
		return f
	}
	return g.heartbeat(c, req, compiled)
}

// heartbeatWithUpgrade serves a heartbeat for a missing or classic group. A member that joins makes it
// a consumer group. Any other heartbeat fails.
func (r consumerRequests) heartbeatWithUpgrade(c call, req ConsumerHeartbeat) *failure {
	if f := r.admit(c, req.Group, heartbeatGrowth(nil, c.client, req)); f != nil {
		return f
	}
	if f := r.check(c.client, req, false); f != nil {
		return f
	}
	compiled, f := compileRequested(orEmpty(req.SubscribedTopicRegex))
	if f != nil {
		return f
	}
	g := r.m.groups[req.Group]
	switch {
	case g == nil && req.MemberEpoch == epochJoin:
		g = r.m.open(req.Group)
	case g == nil:
		return fail(kerr.GroupIDNotFound, "Consumer group %s not found.", req.Group)
	case req.MemberEpoch < 0:
		return notConsumerGroup(req.Group)
	case req.MemberEpoch > 0: // the group was downgraded when this member expired, and it may join again
		return unknownMember(req.Group, req.MemberID)
	}
	upgraded, f := g.asClassic().upgrade(orEmpty(req.InstanceID))
	if f != nil {
		return f
	}
	return upgraded.heartbeat(c, req, compiled)
}

func notConsumerGroup(name string) *failure {
	return fail(kerr.GroupIDNotFound, "Group %s is not a consumer group.", name)
}

// admit fails if the budget has no room for the bytes that a heartbeat adds to a group.
func (r consumerRequests) admit(c call, group string, growth int64) *failure {
	if growth <= 0 {
		return nil
	}
	if err := r.m.admitMembers(c.creator, group, growth); err != nil {
		return fail(kerr.GroupMaxSizeReached, "%v.", err)
	}
	return nil
}

// heartbeatGrowth estimates the bytes that a heartbeat adds to its group before it is assigned. x is its
// sender, or nil if that is not a member.
func heartbeatGrowth(x *consumer, c Client, req ConsumerHeartbeat) int64 {
	switch {
	case req.MemberEpoch < 0, x == nil && req.MemberEpoch != epochJoin:
		return 0
	case x == nil:
		member := memberSize(c, orEmpty(req.InstanceID), nil) + int64(len(req.MemberID)+len(orEmpty(req.RackID)))
		return member + namesSize(req.SubscribedTopicNames) + patternSize(orEmpty(req.SubscribedTopicRegex))
	}
	growth := len(c.ID) - len(x.client.ID) + len(req.MemberID) - len(x.id)
	if req.RackID != nil {
		growth += len(*req.RackID) - len(x.rack)
	}
	return int64(growth) + subscriptionGrowth(x.subscription, req)
}

// subscriptionGrowth estimates the bytes of a heartbeat's subscription if it differs from the old one.
// The old one is not subtracted, because other members may keep it.
func subscriptionGrowth(old *subscription, req ConsumerHeartbeat) int64 {
	names := req.SubscribedTopicNames
	if names == nil {
		names = old.names
	}
	switch regex := req.SubscribedTopicRegex; {
	case regex != nil && *regex != old.regex():
		return patternSize(*regex) + namesSize(names)
	case req.SubscribedTopicNames != nil && !slices.Equal(sortedNames(names), old.names):
		return namesSize(names)
	}
	return 0
}

// check validates a heartbeat's fields, and refuses it while its group is being deleted. isStatic says
// that the group has its member id as a static member.
func (r consumerRequests) check(c Client, req ConsumerHeartbeat, isStatic bool) *failure {
	if f := checkHeartbeatFields(req, isStatic); f != nil {
		return f
	}
	assignors := r.m.cfg.Consumer.Assignors
	g := r.m.groups[req.Group]
	longest := max(
		longestOf(req.Group, req.MemberID, c.ID, c.Host, orEmpty(req.InstanceID), orEmpty(req.RackID), orEmpty(req.SubscribedTopicRegex)),
		longestOf(req.SubscribedTopicNames...))
	size := encodedSize(req.SubscribedTopicNames)
	switch {
	case req.ServerAssignor != nil && !slices.Contains(assignors, *req.ServerAssignor):
		return fail(kerr.UnsupportedAssignor, "ServerAssignor %.100s is not supported. Supported assignors: %s.", *req.ServerAssignor, strings.Join(assignors, ", "))
	case g != nil && g.state == dead:
		return errDeleting
	case longest > maxName:
		return fail(kerr.InvalidRequest, "A name or regular expression has %d bytes; at most %d are allowed.", longest, maxName)
	case size > maxSubscription:
		return fail(kerr.InvalidRequest, "The topic names have %d bytes; at most %d are allowed. Subscribe to a regular expression.", size, maxSubscription)
	}
	return nil
}

// checkHeartbeatFields requires the fields that Kafka requires at the heartbeat's epoch. A known static
// member may leave without its instance id, because franz-go omits that.
func checkHeartbeatFields(req ConsumerHeartbeat, isStatic bool) *failure {
	mayLackID := req.Version == 0 && req.MemberEpoch == epochJoin
	switch {
	case isBlank(&req.MemberID) && !mayLackID:
		return fail(kerr.InvalidRequest, "MemberId can't be empty.")
	case isBlank(&req.Group):
		return fail(kerr.InvalidRequest, "GroupId can't be empty.")
	case isBlank(req.InstanceID):
		return fail(kerr.InvalidRequest, "InstanceId can't be empty.")
	case isBlank(req.RackID):
		return fail(kerr.InvalidRequest, "RackId can't be empty.")
	case req.MemberEpoch == epochJoin:
		return checkFirstHeartbeat(req)
	case req.MemberEpoch == epochStaticLeave && req.InstanceID == nil && !isStatic:
		return fail(kerr.InvalidRequest, "InstanceId can't be null.")
	case req.MemberEpoch < epochStaticLeave:
		return fail(kerr.InvalidRequest, "MemberEpoch is invalid.")
	}
	return nil
}

// checkFirstHeartbeat requires the fields with which a member joins.
func checkFirstHeartbeat(req ConsumerHeartbeat) *failure {
	switch {
	case req.RebalanceTimeoutMillis == -1 && req.Topics == nil && req.subscribes():
		// librdkafka sends this if it left the group during a revocation and subscribes again.
		// INVALID_REQUEST would be fatal to it.
		return fail(kerr.FencedMemberEpoch, "The member has left the group, and must rejoin with all fields.")
	case req.RebalanceTimeoutMillis == -1:
		return fail(kerr.InvalidRequest, "RebalanceTimeoutMs must be provided in first request.")
	case req.Topics == nil || len(req.Topics) > 0:
		return fail(kerr.InvalidRequest, "TopicPartitions must be empty when (re-)joining.")
	case !req.subscribes():
		return fail(kerr.InvalidRequest, "Either SubscribedTopicNames or SubscribedTopicRegex must be non-null when (re-)joining.")
	}
	return nil
}

// describe serves ConsumerGroupDescribe. A classic group is not found, after which clients send DescribeGroups.
func (r consumerRequests) describe(c call, req *kmsg.ConsumerGroupDescribeRequest) {
	resp := kmsg.NewPtrConsumerGroupDescribeResponse()
	for _, name := range req.Groups {
		described := kmsg.NewConsumerGroupDescribeResponseGroup()
		described.Group = name
		g, isConsumerGroup := r.m.membershipOf(name).(*consumerGroup)
		switch {
		case name == "":
			described.ErrorCode = kerr.InvalidGroupID.Code
		case isConsumerGroup:
			g.describe(&described)
		case r.m.groups[name] == nil:
			described.ErrorCode = kerr.GroupIDNotFound.Code
			described.ErrorMessage = new(fmt.Sprintf("Group %s not found.", name))
		default:
			described.ErrorCode = kerr.GroupIDNotFound.Code
			described.ErrorMessage = &notConsumerGroup(name).message
		}
		resp.Groups = append(resp.Groups, described)
	}
	r.m.reply(c.waiter, resp)
}

// describe fills in the group's part of a ConsumerGroupDescribe response.
func (g *consumerGroup) describe(described *kmsg.ConsumerGroupDescribeResponseGroup) {
	described.State = g.state.String()
	described.Epoch = g.generation
	described.AssignmentEpoch = g.generation
	described.AssignorName = g.assignor
	for _, x := range g.sorted() {
		described.Members = append(described.Members, x.describe(g.m.topics))
	}
}

// describe shows the partitions that a member must release as part of its assignment.
func (x *consumer) describe(topics *Topics) kmsg.ConsumerGroupDescribeResponseGroupMember {
	const classicMemberType, consumerMemberType = 0, 1 // KIP-1099
	described := kmsg.ConsumerGroupDescribeResponseGroupMember{
		MemberID:             x.id,
		InstanceID:           orNull(x.instance),
		RackID:               orNull(x.rack),
		MemberEpoch:          x.epoch,
		ClientID:             x.client.ID,
		ClientHost:           x.client.Host,
		SubscribedTopics:     x.subscription.names,
		SubscribedTopicRegex: new(x.subscription.regex()),
		Assignment:           topics.describe(x.assigned.union(x.revoking)),
		TargetAssignment:     topics.describe(x.target),
		MemberType:           consumerMemberType,
	}
	if x.classic != nil {
		described.MemberType = classicMemberType
	}
	return described
}
