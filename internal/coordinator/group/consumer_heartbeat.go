package group

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// ConsumerGroupHeartbeat
//
//	0    the coordinator may choose the member id
//	1    the client chooses it (KIP-1082); regular expressions
//
// A field that is null has not changed since the member's last heartbeat.

const (
	// awaitingInterval is the heartbeat interval of a member that waits for partitions. librdkafka
	// also uses it as the timeout of the next heartbeat.
	awaitingInterval = time.Second
	// settleTime is how long a member that needs it keeps a new assignment. It is the default of
	// Kafka's group.consumer.assignment.interval.ms.
	settleTime = time.Second
	// maxSubscription bounds the bytes of a member's subscription, so that its record can be stored.
	maxSubscription = 512 << 10
)

// ConsumerHeartbeat is ConsumerGroupHeartbeat for Handle.
type ConsumerHeartbeat struct {
	*kmsg.ConsumerGroupHeartbeatRequest
	// Sees reports whether the sender may describe a topic. It must not block. Nil allows all.
	Sees func(topic string) bool
	// Settles spaces the member's assignments by settleTime. librdkafka needs that: it never joins
	// again if an unsubscribe and a subscribe both fall into one revocation.
	Settles bool
}

func (req ConsumerHeartbeat) subscribes() bool {
	return req.SubscribedTopicNames != nil || req.SubscribedTopicRegex != nil
}

// failure is an error with a message for the client.
type failure struct {
	code    *kerr.Error
	message string
}

func fail(code *kerr.Error, format string, args ...any) *failure {
	return &failure{code, fmt.Sprintf(format, args...)}
}

func (f *failure) response() kmsg.Response {
	resp := kmsg.NewPtrConsumerGroupHeartbeatResponse()
	resp.ErrorCode, resp.ErrorMessage = f.code.Code, &f.message
	return resp
}

func unknownConsumer(group, id string) *failure {
	return fail(kerr.UnknownMemberID, "Member %s is not a member of group %s.", id, group)
}

func (m *Machine) consumerHeartbeat(c call, req ConsumerHeartbeat) {
	if f := m.takeHeartbeat(c, req); f != nil {
		m.reply(c.waiter, f.response())
	}
}

// takeHeartbeat changes nothing if it fails.
func (m *Machine) takeHeartbeat(c call, req ConsumerHeartbeat) *failure {
	g := m.groups[req.Group]
	if f := m.checkHeartbeat(g, c.client, req); f != nil {
		return f
	}
	re, f := newPatternOf(g, req)
	if f != nil {
		return f
	}
	var x *consumer
	if req.MemberEpoch == epochJoin {
		g, x, f = m.joinConsumer(g, c.client, req)
	} else {
		x, f = findConsumer(g, req)
	}
	switch {
	case f != nil:
		return f
	case req.MemberEpoch < 0:
		m.leaveConsumer(g, x, c, req.MemberEpoch)
		return nil
	}
	r := reportOf(req)
	if f := x.checkEpoch(req.MemberEpoch, r); f != nil {
		return f
	}
	x.previous = req.MemberEpoch
	m.updateConsumer(g, x, c.client, req, re)
	m.heard(g, x)
	g.answerLater(c, func() kmsg.Response { return m.heartbeatResponse(g, x, req, r) })
	return nil
}

// checkHeartbeat checks the request itself.
func (m *Machine) checkHeartbeat(g *group, c Client, req ConsumerHeartbeat) *failure {
	blank := func(s *string) bool { return s != nil && strings.TrimSpace(*s) == "" }
	invalid := func(message string) *failure { return &failure{kerr.InvalidRequest, message} }
	joins := req.MemberEpoch == epochJoin
	switch {
	case blank(&req.MemberID) && (req.Version >= 1 || !joins):
		return invalid("MemberId can't be empty.")
	case blank(&req.Group):
		return invalid("GroupId can't be empty.")
	case blank(req.InstanceID):
		return invalid("InstanceId can't be empty.")
	case blank(req.RackID):
		return invalid("RackId can't be empty.")
	case joins && req.RebalanceTimeoutMillis == -1 && req.Topics == nil && req.subscribes():
		// librdkafka sends this if it left the group during a revocation and subscribes again.
		// INVALID_REQUEST would be fatal to it.
		return fail(kerr.FencedMemberEpoch, "The member has left the group, and must rejoin with all fields.")
	case joins && req.RebalanceTimeoutMillis == -1:
		return invalid("RebalanceTimeoutMs must be provided in first request.")
	case joins && (req.Topics == nil || len(req.Topics) > 0):
		return invalid("TopicPartitions must be empty when (re-)joining.")
	case joins && !req.subscribes():
		return invalid("Either SubscribedTopicNames or SubscribedTopicRegex must be non-null when (re-)joining.")
	case req.MemberEpoch == epochStaticLeave && req.InstanceID == nil && !g.hasStaticConsumer(req.MemberID): // franz-go omits it
		return invalid("InstanceId can't be null.")
	case req.MemberEpoch < epochStaticLeave:
		return invalid("MemberEpoch is invalid.")
	case req.ServerAssignor != nil && !slices.Contains(m.cfg.Consumer.Assignors, *req.ServerAssignor):
		return fail(kerr.UnsupportedAssignor, "ServerAssignor %.100s is not supported. Supported assignors: %s.",
			*req.ServerAssignor, strings.Join(m.cfg.Consumer.Assignors, ", "))
	case g != nil && g.state == dead:
		return fail(kerr.CoordinatorNotAvailable, "The group is being deleted.")
	}
	longest, size := 0, 0
	for _, s := range []string{req.Group, req.MemberID, c.ID, c.Host, orEmpty(req.InstanceID), orEmpty(req.RackID), orEmpty(req.SubscribedTopicRegex)} {
		longest = max(longest, len(s))
	}
	for _, name := range req.SubscribedTopicNames {
		longest, size = max(longest, len(name)), size+len(name)+2
	}
	switch {
	case longest > maxName:
		return fail(kerr.InvalidRequest, "A name or regular expression has %d bytes; at most %d are allowed.", longest, maxName)
	case size > maxSubscription:
		return fail(kerr.InvalidRequest, "The topic names have %d bytes; at most %d are allowed. Subscribe to a regular expression.", size, maxSubscription)
	}
	return nil
}

func (g *group) hasStaticConsumer(id string) bool {
	return g != nil && g.consumers != nil && g.consumers.members[id] != nil && g.consumers.members[id].instance != ""
}

// newPatternOf compiles the request's regular expression, unless the group has done so.
func newPatternOf(g *group, req ConsumerHeartbeat) (*regexp.Regexp, *failure) {
	text := orEmpty(req.SubscribedTopicRegex)
	if text == "" {
		return nil, nil
	}
	if g != nil && g.consumers != nil && g.consumers.patterns[text] != nil {
		return g.consumers.patterns[text].re, nil
	}
	re, err := compilePattern(text)
	if err != nil {
		return nil, fail(kerr.InvalidRegularExpression, "SubscribedTopicRegex `%.200s` is not a valid regular expression: %.300v.", text, err)
	}
	return re, nil
}

// findConsumer returns the member that sent a heartbeat other than its first.
func findConsumer(g *group, req ConsumerHeartbeat) (*consumer, *failure) {
	switch {
	case g == nil:
		return nil, fail(kerr.GroupIDNotFound, "Consumer group %s not found.", req.Group)
	case g.consumers == nil && req.MemberEpoch < 0:
		return nil, fail(kerr.GroupIDNotFound, "Group %s is not a consumer group.", req.Group)
	case g.consumers == nil: // it was converted when this member expired, which may join again
		return nil, unknownConsumer(req.Group, req.MemberID)
	}
	x, err := g.consumers.find(req.MemberID, req.InstanceID)
	switch {
	case err == kerr.FencedInstanceID:
		return nil, fail(err, "Static member %s with instance id %s was fenced by member %s.", req.MemberID, *req.InstanceID, x.id)
	case err != nil || x.classic != nil:
		return nil, unknownConsumer(req.Group, req.MemberID)
	}
	return x, nil
}

// find returns the member with an id. With FENCED_INSTANCE_ID it returns who has the instance id.
func (c *consumerGroup) find(id string, instance *string) (*consumer, *kerr.Error) {
	x := c.members[id]
	if orEmpty(instance) != "" {
		x = c.static[*instance]
	}
	switch {
	case x == nil:
		return nil, kerr.UnknownMemberID
	case x.id != id:
		return x, kerr.FencedInstanceID
	}
	return x, nil
}

// joinConsumer finds or makes the group and the member for a heartbeat with epoch 0.
func (m *Machine) joinConsumer(g *group, client Client, req ConsumerHeartbeat) (*group, *consumer, *failure) {
	if g == nil {
		g = m.open(req.Group)
	}
	instance := orEmpty(req.InstanceID)
	if g.consumers == nil {
		if f := m.upgrade(g, instance); f != nil {
			return nil, nil, f
		}
	}
	c, id := g.consumers, req.MemberID
	x, old := c.members[id], c.static[instance]
	switch {
	case old != nil && old != x && old.classic == nil && old.epoch != epochStaticLeave:
		return nil, nil, fail(kerr.UnreleasedInstanceID, "Static member %s with instance id %s cannot join the group because the instance id is owned by %s member.", id, instance, old.id)
	case x == nil && old == nil && len(c.members) >= m.cfg.Consumer.MaxSize:
		return nil, nil, fail(kerr.GroupMaxSizeReached, "The consumer group has reached its maximum capacity of %d members.", m.cfg.Consumer.MaxSize)
	case strings.TrimSpace(id) == "":
		id, x = m.newID(client.ID), nil
	case x != nil && x.instance != instance:
		m.dismiss(g, x)
		x = nil
	}
	switch {
	case x != nil: // it was fenced, or its first response was lost: it owns nothing
		c.step(x, epochJoin, reconciled)
		c.hold(x, nil, nil)
		m.excuse(x)
	case old != nil:
		x = m.succeed(g, old, id)
	default:
		x = m.addConsumer(g, id, instance)
		c.review = always
	}
	return g, x, nil
}

// leaveConsumer removes a member, or keeps the place of a static one until its session ends.
func (m *Machine) leaveConsumer(g *group, x *consumer, c call, epoch int32) {
	if epoch == epochStaticLeave {
		kept, _ := x.assigned.split(x.target.has)
		g.consumers.step(x, epochStaticLeave, reconciled)
		g.consumers.hold(x, kept, nil)
		m.excuse(x)
	} else {
		m.dismiss(g, x)
	}
	g.answerLater(c, func() kmsg.Response {
		resp := kmsg.NewPtrConsumerGroupHeartbeatResponse()
		resp.MemberID, resp.MemberEpoch = new(x.id), epoch
		return resp
	})
}

func reportOf(req ConsumerHeartbeat) report {
	var owned []partitionID
	for _, t := range req.Topics {
		for _, index := range t.Partitions {
			owned = append(owned, partitionID{t.TopicID, index})
		}
	}
	return report{req.Topics != nil, setOf(owned)}
}

// checkEpoch also accepts the previous epoch of a member that claims only its own partitions,
// because the response with the present one may have been lost.
func (x *consumer) checkEpoch(epoch int32, r report) *failure {
	foreign := func(p partitionID) bool { return !x.assigned.has(p) && !x.revoking.has(p) }
	if epoch == x.epoch || epoch == x.previous && x.epoch > 0 && !slices.ContainsFunc(r.owned, foreign) {
		return nil
	}
	relation := "smaller"
	if epoch > x.epoch {
		relation = "greater"
	}
	return fail(kerr.FencedMemberEpoch, "The consumer group member has a %s member epoch (%d) than the one known by the group coordinator (%d). "+
		"The member must abandon all its partitions and rejoin.", relation, epoch, x.epoch)
}

// updateConsumer takes in what a heartbeat says of its member.
func (m *Machine) updateConsumer(g *group, x *consumer, client Client, req ConsumerHeartbeat, re *regexp.Regexp) {
	c, p := g.consumers, x.profile
	names, regex := x.subscription.names, x.subscription.regex()
	if req.MemberEpoch == epochJoin { // a first heartbeat says all, also that of a successor
		p, names, regex = profile{instance: x.instance}, nil, ""
	}
	p.client = client
	if req.RackID != nil {
		p.rack = *req.RackID
	}
	if req.ServerAssignor != nil {
		p.assignor = *req.ServerAssignor
	}
	if req.RebalanceTimeoutMillis != -1 {
		p.rebalanceTimeout = millis(req.RebalanceTimeoutMillis)
	}
	c.setProfile(x, p)
	if req.SubscribedTopicNames != nil {
		names = sortedNames(req.SubscribedTopicNames)
	}
	if req.SubscribedTopicRegex != nil {
		regex = *req.SubscribedTopicRegex
	}
	if req.subscribes() && c.subscribe(x, names, regex, re) {
		if c.review = always; len(names) > 0 {
			return // as in Kafka, named topics are assigned a heartbeat before the matches of a new pattern
		}
	}
	m.resolve(c, x.subscription.pattern, req.Sees)
}

// heartbeatResponse reconciles the member. The assignment is repeated until the member confirms it.
func (m *Machine) heartbeatResponse(g *group, x *consumer, req ConsumerHeartbeat, r report) kmsg.Response {
	if g.consumers.members[x.id] != x || x.epoch == epochStaticLeave { // by a later request of the same flush
		return unknownConsumer(g.name, x.id).response()
	}
	released := !r.mayOwn(x.revoking)
	settling := req.Settles && x.progress == reconciled && x.epoch != epochJoin && x.epoch != g.generation && m.now.Before(x.settled)
	if before := x.epoch; !settling {
		if g.reconcile(x, r); x.epoch != before {
			x.settled = m.now.Add(settleTime)
		}
	}
	if released {
		m.excuse(x)
	}
	if x.progress == unrevoked {
		m.expect(x)
	}
	if r.given {
		x.confirmed = slices.Equal(r.owned, x.assigned)
	}
	interval := m.cfg.Consumer.timingOf(g.name).HeartbeatInterval
	if settling || x.progress == unreleased {
		interval = min(interval, awaitingInterval)
	}
	resp := kmsg.NewPtrConsumerGroupHeartbeatResponse()
	resp.MemberID, resp.MemberEpoch, resp.HeartbeatIntervalMillis = new(x.id), x.epoch, int32(interval.Milliseconds())
	full := req.RebalanceTimeoutMillis != -1 && r.given && req.subscribes()
	if full || !x.confirmed {
		resp.Assignment = &kmsg.ConsumerGroupHeartbeatResponseAssignment{}
		for topic, indexes := range x.assigned.byTopic() {
			resp.Assignment.Topics = append(resp.Assignment.Topics, kmsg.ConsumerGroupHeartbeatResponseAssignmentTopic{TopicID: topic, Partitions: indexes})
		}
	}
	return resp
}

func sortedNames(names []string) []string {
	return slices.Compact(slices.Sorted(slices.Values(names)))
}

func orEmpty(s *string) string {
	if s == nil {
		return ""
	}
	return *s
}

func orNull(s string) *string {
	if s == "" {
		return nil
	}
	return &s
}
