package group

import (
	"cmp"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// The classic protocol in a KIP-848 group. Nobody leads, and a member's generation is its epoch.
// JoinGroup reports what the member owns and takes it one step, SyncGroup fetches what is assigned,
// and Heartbeat tells it to join when another step is possible.

// serveInConsumerGroup takes in a request that is handled otherwise in a classic group. It returns
// false for one that is not.
func (m *Machine) serveInConsumerGroup(g *group, c call) bool {
	switch req := c.req.(type) {
	case *kmsg.JoinGroupRequest:
		if err := m.joinClassic(g, c, req); err != nil {
			m.refuseJoin(c.waiter, err, req.MemberID)
		}
	case *kmsg.SyncGroupRequest:
		g.answerLater(c, func() kmsg.Response { return m.syncClassic(g, req).reply(c.waiter).Resp })
	case *kmsg.HeartbeatRequest:
		if x, err := g.consumers.findClassic(req.MemberID, req.InstanceID, req.Generation); err == nil {
			m.heard(g, x)
		}
		g.answerLater(c, func() kmsg.Response { return &kmsg.HeartbeatResponse{ErrorCode: code(m.beatClassic(g, req))} })
	case *kmsg.LeaveGroupRequest:
		resp := leaveResponse(req, func(who []kmsg.LeaveGroupRequestMember) []*kerr.Error { return m.removeConsumers(g, who) })
		g.answerLater(c, func() kmsg.Response { return resp })
	case *kmsg.DeleteGroupsRequest:
		return m.waitsForFlush(g, c)
	default:
		return false
	}
	return true
}

// waitsForFlush queues a request that needs the log to hold all that has changed, unless it does.
func (m *Machine) waitsForFlush(g *group, c call) bool {
	if m.flush(g); g.out.busy() {
		g.out.queued = append(g.out.queued, c)
	}
	return g.out.busy()
}

func (m *Machine) joinClassic(g *group, c call, req *kmsg.JoinGroupRequest) *kerr.Error {
	if err := m.checkJoin(c.client, req); err != nil {
		return err
	}
	ps := protocolsOf(req)
	if len(g.consumers.members) == 0 {
		return m.joinEmpty(g, c, req, ps)
	}
	cg, instance := g.consumers, orEmpty(req.InstanceID)
	x, err := cg.find(req.MemberID, req.InstanceID) // or its predecessor
	known := err == nil && x.classic != nil
	if req.MemberID != "" && !known && (instance != "" || g.pending[req.MemberID] == nil || x != nil) {
		if err == nil {
			err = kerr.UnknownMemberID
		}
		return err
	}
	if _, shared := cg.sharedProtocol(ps, x); req.ProtocolType != consumerProtocol || !shared || !known && m.cfg.Consumer.Migration == MigrationDisabled {
		return kerr.InconsistentGroupProtocol
	}
	size := 0
	for _, p := range ps {
		size += len(p.name) + 2*len(p.metadata) // the topics are stored again
	}
	s, readable := readSubscription(ps[0].metadata)
	switch {
	case !readable:
		return kerr.InconsistentGroupProtocol
	case size > maxSubscription:
		return kerr.InvalidRequest
	case x == nil && len(cg.members) >= m.cfg.Consumer.MaxSize:
		return kerr.GroupMaxSizeReached
	case known:
	case x != nil:
		x = m.succeed(g, x, m.newID(instance))
	case req.MemberID == "" && instance == "" && c.version >= 4:
		m.requireID(g, c.waiter, m.newID(c.client.ID), req)
		return nil
	default:
		id := req.MemberID
		if m.forgetPending(g, id); id == "" {
			id = m.newID(cmp.Or(instance, c.client.ID))
		}
		x, cg.review = m.addConsumer(g, id, instance), always
	}
	cg.setProfile(x, profile{
		instance: x.instance, rack: s.rack, client: c.client, rebalanceTimeout: rebalanceTimeoutOf(req),
		classic: &classicProfile{millis(req.SessionTimeoutMillis), ps},
	})
	if cg.subscribe(x, s.topics, "", nil) {
		cg.review = always
	}
	m.answerJoin(g, x, c, s)
	return nil
}

// joinEmpty makes a group without members a classic one, in which the request is then served.
func (m *Machine) joinEmpty(g *group, c call, req *kmsg.JoinGroupRequest, ps []protocol) *kerr.Error {
	switch {
	case req.MemberID != "" && g.pending[req.MemberID] == nil:
		return kerr.UnknownMemberID
	case req.ProtocolType == "" || len(ps) == 0:
		return kerr.InconsistentGroupProtocol
	case !m.waitsForFlush(g, c):
		m.downgrade(g)
		g.out.queued = append(g.out.queued, c)
	}
	return nil
}

// sharedProtocol returns the first protocol that all classic members offer, except perhaps one.
func (c *consumerGroup) sharedProtocol(ps []protocol, except *consumer) (name string, found bool) {
next:
	for _, p := range ps {
		for _, x := range c.members {
			if x == except || x.classic == nil {
				continue
			}
			if _, offered := x.classic.offer(p.name); !offered {
				continue next
			}
		}
		return p.name, true
	}
	return "", false
}

// answerJoin reconciles a classic member at the next flush.
func (m *Machine) answerJoin(g *group, x *consumer, c call, s classicSubscription) {
	m.heard(g, x)
	m.excuse(x)
	g.answerLater(c, func() kmsg.Response {
		if g.consumers.members[x.id] != x || x.classic == nil {
			return joinError(kerr.UnknownMemberID, "").reply(c.waiter).Resp
		}
		x.previous = x.epoch
		g.reconcile(x, report{true, m.topics.identify(s.owned)})
		x.unsynced = true
		m.expect(x)
		return joined{generation: x.epoch, kind: g.kindOrNil(), name: new(x.classic.protocols[0].name), member: x.id}.reply(c.waiter).Resp
	})
}

func (c *consumerGroup) findClassic(id string, instance *string, generation int32) (*consumer, *kerr.Error) {
	x, err := c.find(id, instance)
	switch {
	case err != nil:
		return nil, err
	case x.classic == nil:
		return nil, kerr.UnknownMemberID
	case generation != x.epoch:
		return nil, kerr.IllegalGeneration
	}
	return x, nil
}

func (m *Machine) syncClassic(g *group, req *kmsg.SyncGroupRequest) synced {
	x, err := g.consumers.findClassic(req.MemberID, req.InstanceID, req.Generation)
	if err != nil {
		return synced{err: err}
	}
	p, offered := x.classic.protocols[0], true
	if req.Protocol != nil {
		p, offered = x.classic.offer(*req.Protocol)
	}
	if !offered || req.ProtocolType != nil && *req.ProtocolType != consumerProtocol {
		return synced{err: kerr.InconsistentGroupProtocol}
	}
	m.heard(g, x)
	if x.unsynced {
		x.unsynced = false
		m.excuse(x)
	}
	if x.epoch != g.generation && x.progress != unrevoked {
		m.expect(x)
		return synced{err: kerr.RebalanceInProgress}
	}
	return synced{kind: g.kindOrNil(), name: &p.name, assignment: m.topics.classicAssignment(x.assigned, p.metadata)}
}

func (m *Machine) beatClassic(g *group, req *kmsg.HeartbeatRequest) *kerr.Error {
	c := g.consumers
	x, err := c.findClassic(req.MemberID, req.InstanceID, req.Generation)
	if err != nil {
		return err
	}
	awaited := func(p partitionID) bool { return !c.free(p) && !x.assigned.has(p) }
	if x.epoch != g.generation || x.progress == unrevoked || x.progress == unreleased && !slices.ContainsFunc(x.target, awaited) {
		m.expect(x)
		return kerr.RebalanceInProgress
	}
	return nil
}

// removeConsumers serves LeaveGroup, with which administrators remove members of either protocol.
func (m *Machine) removeConsumers(g *group, who []kmsg.LeaveGroupRequestMember) []*kerr.Error {
	outcomes := make([]*kerr.Error, len(who))
	for i, l := range who {
		switch x, err := g.consumers.find(l.MemberID, l.InstanceID); {
		case err == nil, err == kerr.FencedInstanceID && l.MemberID == "":
			m.dismiss(g, x)
		case g.pending[l.MemberID] != nil:
			m.forgetPending(g, l.MemberID)
		default:
			outcomes[i] = err
		}
	}
	return outcomes
}
