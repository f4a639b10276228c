package group_test

import (
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/coordinator/group"
)

type protocol int

const (
	classic protocol = iota
	consumer
	shared
)

var (
	longName    = strings.Repeat("x", 32_600) // too long for a request
	largeName   = strings.Repeat("y", 30_000)
	largeTopics = slices.Repeat([]string{largeName}, 18) // too large for a subscription
)

// client follows its protocol, apart from the world's odd requests.
type client struct {
	w         *world
	name      string
	protocols []protocol // that it may choose when it restarts

	protocol protocol
	group    string
	instance *string
	topics   []string
	regex    string
	version  int16 // of JoinGroup

	id       string
	epoch    int32
	assigned []kmsg.ConsumerGroupHeartbeatRequestTopic
	owned    []kmsg.ConsumerGroupHeartbeatRequestTopic

	// Of the classic protocol.
	next     kmsg.Key
	strategy *string
	roster   []kmsg.JoinGroupResponseMember
}

func (c *client) restart() {
	w := c.w
	*c = client{w: w, name: c.name, protocols: c.protocols, next: kmsg.JoinGroup}
	c.protocol = pick(w, c.protocols...)
	c.group = pick(w, "g", pick(w, w.groups...))
	c.version = pick[int16](w, 0, 3, 5, 7, 9, 9)
	if c.version >= 5 && w.oneIn(2) {
		c.instance = new(pick(w, "i1", "i2", "i3"))
	}
	if c.protocol != classic {
		c.id = w.unique(c.name)
	}
	c.subscribe()
}

func (c *client) subscribe() {
	c.topics = pick(c.w, []string{"a"}, []string{"a"}, []string{"b", "a"}, []string{"c", "missing"})
	c.regex = pick(c.w, "", "", "", "[ab]", "c|a+")
}

func (c *client) odd() bool { return c.w.oneIn(c.w.oddRequests) }

// send sometimes uses another identity than the client has.
func (c *client) send(build func(c *client) kmsg.Request) {
	w := c.w
	sender := *c
	from := group.Client{ID: c.name, Host: "/host"}
	if c.odd() {
		switch w.r.IntN(9) {
		case 0:
			sender.id = pick(w, "", "unknown", pick(w, w.clients...).id)
		case 1, 2:
			sender.epoch += pick[int32](w, -1, -1, 1)
		case 3:
			sender.epoch = pick[int32](w, 0, -1, -2, -3)
		case 4:
			sender.instance = pick(w, nil, new("i1"), new("i2"), new(""))
		case 5:
			sender.group = pick(w, "", "h", "missing", "\xff", longName)
		case 6:
			from.ID = pick(w, "other", longName)
		case 7:
			sender.protocol = pick(w, classic, consumer, shared)
		case 8:
			sender.id = ""
			sender.epoch = -1
			sender.instance = nil
		}
	}
	w.handle(c, from, build(&sender))
}

func (c *client) act() {
	if c.w.oneIn(25) {
		c.subscribe()
		c.next = kmsg.JoinGroup
	}
	if !c.w.oneIn(4) {
		c.owned = c.assigned
	}
	c.send((*client).nextRequest)
}

func (c *client) nextRequest() kmsg.Request {
	switch {
	case c.w.oneIn(6):
		return c.w.commit(c.group, c.id, c.instance, c.epoch)
	case c.w.oneIn(25):
		return c.w.fetch(c.group, c.id, c.epoch)
	case c.protocol == consumer:
		return c.consumerHeartbeat()
	case c.protocol == shared:
		return c.shareHeartbeat()
	case c.next == kmsg.JoinGroup:
		return c.join()
	case c.next == kmsg.SyncGroup || c.odd():
		return c.sync()
	}
	return &kmsg.HeartbeatRequest{Version: min(c.version, 4), Group: c.group, MemberID: c.id, InstanceID: c.instance, Generation: c.epoch}
}

// leave stops the client, mostly with a request, and starts it again.
func (c *client) leave() {
	if !c.w.oneIn(4) {
		c.send((*client).leaveRequest)
	}
	c.restart()
}

func (c *client) leaveRequest() kmsg.Request {
	c.epoch = -1
	switch c.protocol {
	case shared:
		return c.shareHeartbeat()
	case consumer:
		if c.instance != nil {
			c.epoch = -2
		}
		return c.consumerHeartbeat()
	}
	members := []kmsg.LeaveGroupRequestMember{{MemberID: c.id, InstanceID: c.instance}}
	return &kmsg.LeaveGroupRequest{Version: min(c.version, 5), Group: c.group, MemberID: c.id, Members: members}
}

func (c *client) join() kmsg.Request {
	w := c.w
	subscription := kmsg.ConsumerMemberMetadata{Version: c.version % 4, Topics: c.topics, Rack: new("rack")}
	for _, owned := range c.owned {
		for _, t := range w.topics {
			if t.ID == owned.TopicID {
				subscription.OwnedPartitions = append(subscription.OwnedPartitions, kmsg.ConsumerMemberMetadataOwnedPartition{Topic: t.Name, Partitions: owned.Partitions})
			}
		}
	}
	req := &kmsg.JoinGroupRequest{
		Version: c.version, Group: c.group, MemberID: c.id, InstanceID: c.instance, ProtocolType: "consumer",
		SessionTimeoutMillis: pick[int32](w, 6000, 30_000, 200_000), RebalanceTimeoutMillis: pick[int32](w, 2000, 10_000, 60_000),
	}
	names := []string{"range", "sticky"}
	metadata := subscription.AppendTo(nil)
	if c.odd() {
		switch w.r.IntN(7) {
		case 0:
			req.ProtocolType = pick(w, "", "connect", "connect")
		case 1:
			req.SessionTimeoutMillis = 1
		case 2, 3:
			names = pick(w, nil, []string{"sticky", "range"}, []string{"sticky", "sticky"}, []string{"other"}, []string{longName})
		case 4:
			metadata = pick(w, nil, []byte{0xff, 0xff}, []byte{0, 0, 1})
		case 5:
			subscription.UserData = make([]byte, pick(w, 2000, 2000, 2000, 20_000, 40_000, 140_000))
			metadata = subscription.AppendTo(nil)
		case 6:
			req.RebalanceTimeoutMillis = -1
		}
	}
	for _, name := range names {
		req.Protocols = append(req.Protocols, kmsg.JoinGroupRequestProtocol{Name: name, Metadata: metadata})
	}
	return req
}

func (c *client) sync() kmsg.Request {
	w := c.w
	req := &kmsg.SyncGroupRequest{
		Version: min(c.version, 5), Group: c.group, MemberID: c.id, InstanceID: c.instance, Generation: c.epoch,
		ProtocolType: new("consumer"), Protocol: c.strategy,
	}
	if c.odd() {
		req.ProtocolType = pick(w, nil, req.ProtocolType, new("connect"))
		req.Protocol = pick(w, nil, req.Protocol, new("other"))
	}
	for i, member := range c.roster {
		assignment := kmsg.ConsumerMemberAssignment{Topics: []kmsg.ConsumerMemberAssignmentTopic{{Topic: "a", Partitions: []int32{int32(i), int32(i) + 2}}}}
		encoded := assignment.AppendTo(nil)
		if c.odd() {
			assignment.UserData = make([]byte, pick(w, 1, 4000))
			encoded = pick(w, nil, []byte{0}, assignment.AppendTo(nil))
		}
		req.GroupAssignment = append(req.GroupAssignment, kmsg.SyncGroupRequestGroupAssignment{MemberID: member.MemberID, MemberAssignment: encoded})
	}
	return req
}

func (c *client) consumerHeartbeat() kmsg.Request {
	w := c.w
	req := kmsg.NewPtrConsumerGroupHeartbeatRequest()
	req.Version = min(c.version, 1)
	req.Group = c.group
	req.MemberID = c.id
	req.MemberEpoch = c.epoch
	if !w.oneIn(8) {
		req.InstanceID = c.instance
	}
	complete := c.epoch == 0 || w.oneIn(4)
	if complete {
		req.RebalanceTimeoutMillis = pick[int32](w, 2000, 60_000)
		req.SubscribedTopicNames = c.topics
		req.SubscribedTopicRegex = pick(w, nil, new(c.regex), new(c.regex))
		req.ServerAssignor = pick(w, nil, nil, new("range"), new("uniform"))
		req.RackID = pick(w, nil, new("r1"))
	}
	if complete || w.oneIn(2) {
		req.Topics = append([]kmsg.ConsumerGroupHeartbeatRequestTopic{}, c.owned...)
	}
	if c.odd() {
		c.distortHeartbeat(req)
	}
	sees := pick(w, nil, func(topic string) bool { return topic != "b" })
	return group.ConsumerHeartbeat{ConsumerGroupHeartbeatRequest: req, Sees: sees, Settles: c.version == 5}
}

func (c *client) distortHeartbeat(req *kmsg.ConsumerGroupHeartbeatRequest) {
	w := c.w
	switch w.r.IntN(9) {
	case 0:
		req.RackID = new(pick(w, " ", "another"))
	case 1:
		req.RebalanceTimeoutMillis = -1
		req.Topics = pick(w, nil, req.Topics)
	case 2:
		req.Topics = nil
	case 3:
		req.SubscribedTopicNames = nil
		req.SubscribedTopicRegex = pick(w, nil, new("."))
	case 4:
		req.ServerAssignor = new("unknown")
	case 5:
		req.SubscribedTopicRegex = new(pick(w, "(", "b{2}|c", "[bc]"))
	case 6:
		req.SubscribedTopicNames = pick(w, []string{}, []string{"c"}, []string{longName}, largeTopics)
	case 7:
		req.Version = 0
		req.MemberID = ""
	case 8:
		if w.oneIn(40) { // its flush needs several writes
			req.SubscribedTopicNames = nil
			for range 9 {
				req.SubscribedTopicNames = append(req.SubscribedTopicNames, w.unique(largeName))
			}
		}
	}
}

func (c *client) shareHeartbeat() kmsg.Request {
	w := c.w
	req := &kmsg.ShareGroupHeartbeatRequest{Version: 1, GroupID: c.group, MemberID: c.id, MemberEpoch: c.epoch}
	if c.epoch == 0 || w.oneIn(4) {
		req.SubscribedTopicNames = c.topics
	}
	if c.odd() {
		req.RackID = pick(w, nil, new(" "), new("r1"), new("r2"))
		req.SubscribedTopicNames = pick(w, nil, nil, c.topics, []string{"a", "huge"}, largeTopics)
	}
	return req
}

// receive loses some responses.
func (c *client) receive(resp kmsg.Response) {
	if c.w.oneIn(c.w.faults) {
		return
	}
	switch resp := resp.(type) {
	case *kmsg.JoinGroupResponse:
		if resp.ErrorCode == kerr.MemberIDRequired.Code {
			c.id = resp.MemberID
		} else if c.succeeded(resp.ErrorCode) {
			c.id = resp.MemberID
			c.epoch = resp.Generation
			c.strategy = resp.Protocol
			c.roster = resp.Members
			c.next = kmsg.SyncGroup
		}
	case *kmsg.SyncGroupResponse:
		if c.succeeded(resp.ErrorCode) {
			c.next = kmsg.Heartbeat
			c.takeClassicAssignment(resp.MemberAssignment)
		}
	case *kmsg.HeartbeatResponse:
		c.succeeded(resp.ErrorCode)
	case *kmsg.ConsumerGroupHeartbeatResponse:
		if c.succeeded(resp.ErrorCode) && resp.MemberEpoch > 0 {
			c.id = *resp.MemberID
			c.epoch = resp.MemberEpoch
			c.takeAssignment(resp.Assignment)
		}
	case *kmsg.ShareGroupHeartbeatResponse:
		if c.succeeded(resp.ErrorCode) {
			c.epoch = max(resp.MemberEpoch, 0)
		}
	}
}

func (c *client) takeClassicAssignment(encoded []byte) {
	c.assigned = nil
	var assignment kmsg.ConsumerMemberAssignment
	if assignment.ReadFrom(encoded) != nil {
		return
	}
	for _, t := range assignment.Topics {
		c.assigned = append(c.assigned, kmsg.ConsumerGroupHeartbeatRequestTopic{TopicID: c.w.topic(t.Topic).ID, Partitions: t.Partitions})
	}
}

func (c *client) takeAssignment(assignment *kmsg.ConsumerGroupHeartbeatResponseAssignment) {
	if assignment == nil {
		return
	}
	c.assigned = nil
	for _, t := range assignment.Topics {
		c.assigned = append(c.assigned, kmsg.ConsumerGroupHeartbeatRequestTopic{TopicID: t.TopicID, Partitions: t.Partitions})
	}
}

// succeeded prepares the client's next request after an error.
func (c *client) succeeded(code int16) bool {
	switch kerr.TypedErrorForCode(code) {
	case nil:
		return true
	case kerr.UnknownMemberID, kerr.FencedInstanceID, kerr.FencedMemberEpoch, kerr.GroupIDNotFound:
		if c.protocol == classic {
			c.id = ""
		}
		c.epoch = 0
		c.assigned = nil
		c.owned = nil
	}
	c.next = kmsg.JoinGroup
	return false
}
