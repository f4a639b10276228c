package group

import (
	"regexp"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

type simProtocol int

const (
	speaksKIP848 simProtocol = iota
	speaksEager
	speaksCooperative
)

// simClient is a consumer. It uses new partitions at once and releases lost ones late, which is
// the worst that the protocols allow.
type simClient struct {
	*sim
	name     string
	instance *string

	running  bool
	protocol simProtocol
	names    []string
	regex    string
	waiting  *simRequest

	id     string
	epoch  int32
	owned  partitionSet
	zombie bool // its member has timed out, and it does not know

	assigned partitionSet

	// KIP-848
	reported *partitionSet // nil: the next heartbeat says all

	// Classic
	next       kmsg.Key
	leaderOf   []kmsg.JoinGroupResponseMember
	assignedIn *Topics // as the leader
	assignedAt int32   // in which generation
}

type simRequest struct {
	client *simClient
	req    kmsg.Request
	owned  partitionSet
}

func (c *simClient) start() {
	*c = simClient{sim: c.sim, name: c.name, instance: c.instance, running: true, protocol: simProtocol(c.r.IntN(3))}
	c.subscribe()
	c.abandon(true)
}

func (c *simClient) stop(cleanly bool) {
	if c.running && cleanly && c.id != "" {
		c.owned = nil
		switch req := c.heartbeat(); {
		case c.protocol != speaksKIP848:
			c.send(&kmsg.LeaveGroupRequest{Group: "g", MemberID: c.id})
		case c.instance != nil:
			req.MemberEpoch = epochStaticLeave
			c.send(req)
		default:
			req.MemberEpoch = epochLeave
			c.send(req)
		}
	}
	c.running, c.owned, c.waiting = false, nil, nil
}

func (c *simClient) subscribe() {
	c.names = [][]string{{"t0"}, {"t0", "t1"}, {"t1", "t2"}, {"t0", "t1", "t2"}}[c.r.IntN(4)]
	if c.regex = ""; c.protocol == speaksKIP848 && c.r.IntN(3) == 0 {
		c.names, c.regex = c.names[:c.r.IntN(2)], []string{"t[12]", "t.*"}[c.r.IntN(2)]
	}
	c.reported, c.next = nil, kmsg.JoinGroup
	if c.protocol != speaksKIP848 {
		c.waiting = nil
	}
}

func (c *simClient) wants(topic string) bool {
	return slices.Contains(c.names, topic) || c.regex != "" && regexp.MustCompile(c.regex).MatchString(topic)
}

// forget has a classic client notice that a topic is deleted.
func (c *simClient) forget(topic [16]byte) {
	if c.protocol != speaksKIP848 {
		c.owned, _ = c.owned.split(func(p partitionID) bool { return p.topic != topic })
		c.next, c.waiting = kmsg.JoinGroup, nil
	}
}

// abandon gives up all partitions, to join again.
func (c *simClient) abandon(newID bool) {
	c.epoch, c.owned, c.assigned, c.reported, c.next = 0, nil, nil, nil, kmsg.JoinGroup
	switch {
	case newID && c.protocol != speaksKIP848:
		c.id = ""
	case c.id == "":
		c.id = c.unique(c.name)
	}
}

func (c *simClient) send(req kmsg.Request) {
	c.waiting = &simRequest{c, req, c.owned}
	c.owed[c.waiting] = true
	c.effects(c.m.Handle(c.now, c.waiting, Client{ID: c.name}, req))
}

func (c *simClient) act() {
	if c.waiting != nil && c.fault(10) {
		c.lost() // it gives up waiting
	}
	switch {
	case !c.running || c.waiting != nil:
	case c.protocol == speaksKIP848:
		if !c.fault(2) {
			c.owned, _ = c.owned.split(c.assigned.has)
		}
		c.send(c.heartbeat())
	case c.next == kmsg.SyncGroup:
		c.send(&kmsg.SyncGroupRequest{Version: 3, Group: "g", Generation: c.epoch, MemberID: c.id, InstanceID: c.instance, GroupAssignment: c.assign()})
	case c.next == kmsg.JoinGroup || c.assignedIn != nil && c.assignedIn != c.topics:
		c.send(c.join())
	default:
		c.send(&kmsg.HeartbeatRequest{Version: 3, Group: "g", Generation: c.epoch, MemberID: c.id, InstanceID: c.instance})
	}
}

func (c *simClient) heartbeat() ConsumerHeartbeat {
	req := kmsg.NewPtrConsumerGroupHeartbeatRequest()
	req.Version, req.Group, req.MemberID, req.MemberEpoch, req.InstanceID = 1, "g", c.id, c.epoch, c.instance
	if c.reported == nil {
		req.RebalanceTimeoutMillis, req.SubscribedTopicNames, req.SubscribedTopicRegex = 60_000, c.names, new(c.regex)
		req.ServerAssignor = new([]string{"uniform", "range"}[c.seed%2])
	}
	if c.reported == nil || !slices.Equal(*c.reported, c.owned) {
		req.Topics = []kmsg.ConsumerGroupHeartbeatRequestTopic{}
		for topic, indexes := range c.owned.byTopic() {
			req.Topics = append(req.Topics, kmsg.ConsumerGroupHeartbeatRequestTopic{TopicID: topic, Partitions: indexes})
		}
	}
	return ConsumerHeartbeat{ConsumerGroupHeartbeatRequest: req}
}

func (c *simClient) join() *kmsg.JoinGroupRequest {
	c.owned, _ = c.owned.split(c.assigned.has)
	if c.next = kmsg.JoinGroup; c.protocol == speaksEager {
		c.owned = nil
	}
	metadata := kmsg.ConsumerMemberMetadata{Version: 1, Topics: c.names}
	for topic, indexes := range c.owned.byTopic() {
		metadata.OwnedPartitions = append(metadata.OwnedPartitions, kmsg.ConsumerMemberMetadataOwnedPartition{Topic: c.topics.byID[topic].Name, Partitions: indexes})
	}
	return &kmsg.JoinGroupRequest{
		Version: 9, Group: "g", MemberID: c.id, InstanceID: c.instance, SessionTimeoutMillis: 30_000, RebalanceTimeoutMillis: 600_000,
		ProtocolType: consumerProtocol, Protocols: []kmsg.JoinGroupRequestProtocol{{Name: "any", Metadata: metadata.AppendTo(nil)}},
	}
}

// assign is the work of a classic leader. It withholds a partition that another member owns.
func (c *simClient) assign() (all []kmsg.SyncGroupRequestGroupAssignment) {
	if c.assignedIn = nil; len(c.leaderOf) == 0 {
		return nil
	}
	if c.assignedIn = c.topics; c.assignedAt == c.epoch {
		c.assignedIn = new(Topics) // its earlier assignment may count, so it joins again
	}
	c.assignedAt = c.epoch
	subscriptions, shares := make([]classicSubscription, len(c.leaderOf)), make([]partitionSet, len(c.leaderOf))
	for i, x := range c.leaderOf {
		subscriptions[i], _ = readSubscription(x.ProtocolMetadata)
	}
	for _, t := range c.list {
		var subscribers []int
		for i, s := range subscriptions {
			if slices.Contains(s.topics, t.Name) {
				subscribers = append(subscribers, i)
			}
		}
		for index := int32(0); index < t.Partitions && len(subscribers) > 0; index++ {
			to, owned := subscribers[int(index)%len(subscribers)], false
			for i, s := range subscriptions {
				owned = owned || i != to && slices.Contains(s.owned, topicPartition{t.Name, index})
			}
			if !owned {
				shares[to] = append(shares[to], partitionID{t.ID, index})
			}
		}
	}
	for i, x := range c.leaderOf {
		all = append(all, kmsg.SyncGroupRequestGroupAssignment{MemberID: x.MemberID, MemberAssignment: c.topics.classicAssignment(setOf(shares[i]), nil)})
	}
	return all
}

// commit checks that a KIP-848 member can always commit what it uses.
func (c *simClient) commit() {
	if len(c.owned) == 0 {
		return
	}
	p := c.owned[c.r.IntN(len(c.owned))]
	topic := c.topics.byID[p.topic]
	if topic == nil {
		return
	}
	fx := c.m.Handle(c.now, nil, Client{}, &kmsg.OffsetCommitRequest{
		Version: 9, Group: "g", MemberID: c.id, Generation: c.epoch,
		Topics: []kmsg.OffsetCommitRequestTopic{{Topic: topic.Name, Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Partition: p.index}}}},
	})
	if len(fx.Writes) == 0 && c.protocol == speaksKIP848 && !c.zombie {
		c.fatalf("the commit of %s is refused: %+v", c.id, fx.Replies[0].Resp)
	}
	c.effects(fx)
}

// lost is a request without a response. Java then says all, and franz-go sends the same again.
func (c *simClient) lost() {
	if c.waiting = nil; c.r.IntN(2) == 0 {
		c.reported = nil
	}
	if c.next == kmsg.SyncGroup {
		c.next = kmsg.JoinGroup
	}
}

func (c *simClient) receive(req *simRequest, resp kmsg.Response) {
	if c.waiting != req {
		return
	}
	if c.fault(15) {
		c.lost()
		return
	}
	c.waiting = nil
	switch resp := resp.(type) {
	case *kmsg.ConsumerGroupHeartbeatResponse:
		if c.failed(resp.ErrorCode) || resp.MemberEpoch < 0 {
			return
		}
		sent := req.req.(ConsumerHeartbeat)
		if c.reported != nil || slices.Equal(sent.SubscribedTopicNames, c.names) && orEmpty(sent.SubscribedTopicRegex) == c.regex && sent.SubscribedTopicRegex != nil {
			c.reported = &req.owned
		}
		if c.epoch = resp.MemberEpoch; resp.Assignment != nil {
			var list []partitionID
			for _, t := range resp.Assignment.Topics {
				for _, index := range t.Partitions {
					list = append(list, partitionID{t.TopicID, index})
				}
			}
			c.assigned = setOf(list)
			c.owned = c.owned.union(c.assigned)
		}
		c.zombie = !c.isMember(c.id)
	case *kmsg.JoinGroupResponse:
		if resp.ErrorCode == kerr.MemberIDRequired.Code {
			c.id = resp.MemberID
		} else if !c.failed(resp.ErrorCode) {
			c.id, c.epoch, c.next, c.leaderOf = resp.MemberID, resp.Generation, kmsg.SyncGroup, resp.Members
		}
	case *kmsg.SyncGroupResponse:
		if c.next = kmsg.JoinGroup; c.failed(resp.ErrorCode) {
			return
		}
		places, _, _ := readAssignment(resp.MemberAssignment)
		assigned := c.topics.identify(places)
		if _, lost := c.owned.split(assigned.has); len(lost) == 0 {
			c.next = kmsg.Heartbeat
		}
		c.assigned, c.owned, c.zombie = assigned, c.owned.union(assigned), !c.isMember(c.id)
	case *kmsg.HeartbeatResponse:
		c.failed(resp.ErrorCode)
	}
}

func (c *simClient) failed(code int16) bool {
	switch err := kerr.TypedErrorForCode(code); err {
	case nil:
		return false
	case kerr.UnknownMemberID, kerr.GroupIDNotFound, kerr.FencedInstanceID, kerr.FencedMemberEpoch, kerr.IllegalGeneration:
		if c.protocol == speaksKIP848 && len(c.owned) > 0 && !c.zombie {
			c.fatalf("%s loses its partitions for nothing: %v", c.id, err)
		}
		c.abandon(err != kerr.IllegalGeneration)
	case kerr.RebalanceInProgress:
		c.next = kmsg.JoinGroup
	case kerr.NotCoordinator, kerr.CoordinatorNotAvailable, kerr.UnreleasedInstanceID:
		c.lost()
	default:
		c.fatalf("%s is told %v", c.id, err)
	}
	return true
}
