package group

import (
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/limits/budget"
)

const (
	// maxWrite bounds a Write of a KIP-848 group, unless one record is larger.
	maxWrite = 256 << 10
	// writeRetry is the pause after a Write of such a group was refused.
	writeRetry = 250 * time.Millisecond
)

// call is a request with its sender.
type call struct {
	waiter
	client  Client
	creator budget.Creator
	req     kmsg.Request
}

// answer is a response that can be built once the group has its targets.
type answer struct {
	call
	build func() kmsg.Response
}

// outbox stores the records of a KIP-848 or share group strictly in order, one Write at a time. While it is
// busy the group's members do not change.
type outbox struct {
	records    []Record // not stored yet
	converting bool     // the record that makes it a classic group is on its way
	held       []heldReply
	queued     []call
	retry      timer
}

// heldReply waits until the records are stored.
type heldReply struct {
	call
	resp kmsg.Response
}

func (o *outbox) busy() bool { return len(o.records) > 0 || o.converting }

// membersOf names the group whose members or share state a request can change.
func membersOf(req kmsg.Request) (group string, changes bool) {
	switch req := req.(type) {
	case ConsumerHeartbeat:
		return req.Group, true
	case *kmsg.ShareGroupHeartbeatRequest:
		return req.GroupID, true
	case ShareOffsets:
		return req.Group, true
	case MirrorCommit:
		return req.Group, req.Share
	case *kmsg.HeartbeatRequest:
		return req.Group, true
	case *kmsg.JoinGroupRequest:
		return req.Group, true
	case *kmsg.SyncGroupRequest:
		return req.Group, true
	case *kmsg.LeaveGroupRequest:
		return req.Group, true
	case *kmsg.DeleteGroupsRequest:
		if len(req.Groups) == 1 {
			return req.Groups[0], true
		}
	}
	return "", false
}

// converting returns the group that a request describes, if it is becoming a classic one. The
// request that has caused that was answered already, so the description must wait for it.
func (m *Machine) converting(req kmsg.Request) *group {
	var names []string
	switch req := req.(type) {
	case *kmsg.DescribeGroupsRequest:
		names = req.Groups
	case *kmsg.ConsumerGroupDescribeRequest:
		names = req.Groups
	}
	if len(names) == 1 && m.groups[names[0]] != nil && m.groups[names[0]].out.converting {
		return m.groups[names[0]]
	}
	return nil
}

// serve takes in requests that can change the members of a group, or queues them. Requests that
// come together share one assignment and one flush.
func (m *Machine) serve(name string, calls ...call) {
	for _, c := range calls {
		switch g := m.groups[name]; {
		case g != nil && g.out.busy():
			g.out.queued = append(g.out.queued, c)
		case !m.admitSealed(g, c):
		case shareRequests{m}.serve(c):
		case !m.admitCall(name, c):
		case g == nil || g.consumers == nil || g.state == dead || !m.serveInConsumerGroup(g, c):
			m.dispatch(c)
		}
	}
	if g := m.groups[name]; g != nil {
		m.settle(g)
	}
}

// answerLater answers a request at the end of the next flush.
func (g *group) answerLater(c call, build func() kmsg.Response) {
	g.consumers.answers = append(g.consumers.answers, answer{c, build})
}

// settle does what is left to do in a KIP-848 or share group, unless it must wait for the log.
func (m *Machine) settle(g *group) {
	if g.share != nil {
		g.share.settle()
	}
	if g.consumers == nil || g.state == dead || g.out.busy() {
		return
	}
	if m.flush(g); !g.out.busy() && m.mayDowngrade(g) {
		m.downgrade(g)
	}
}

// flush assigns, builds the responses, and sends them once all that has changed is stored.
func (m *Machine) flush(g *group) {
	c := g.consumers
	if c.overdue {
		c.overdue = false
		m.dismissOverdue(g)
	}
	if c.review != never {
		m.retarget(g)
	}
	for _, a := range c.answers {
		g.out.held = append(g.out.held, heldReply{a.call, a.build()})
	}
	c.answers = nil
	if g.out.records = g.takeUnsaved(); g.out.busy() || c.estimated {
		c.estimated = false
		g.countConsumers()
	}
	if !g.out.busy() {
		m.release(g)
		return
	}
	m.enterConsumerState(g, g.consumerState())
	m.send(g)
}

// send writes the first records of a busy outbox.
func (m *Machine) send(g *group) {
	o := &g.out
	n, size := 0, 0
	for _, r := range o.records {
		if size += len(r.Key) + len(r.Value); n > 0 && size > m.maxWrite {
			break
		}
		n++
	}
	m.write(g, o.records[:n:n], func(err error) {
		switch {
		case m.resigned:
		case err != nil:
			m.refuseWaiting(g, metadataRefusal(err))
			m.timers.set(&o.retry, m.now.Add(writeRetry))
		case n < len(o.records):
			o.records = o.records[n:]
			m.send(g)
		default:
			o.records = nil
			m.release(g)
			m.resume(g)
		}
	})
}

func (m *Machine) release(g *group) {
	for _, h := range g.out.held {
		m.reply(h.waiter, h.resp)
	}
	g.out.held = nil
}

// resume serves the requests that came while the outbox was busy.
func (m *Machine) resume(g *group) {
	queued := g.out.queued
	g.out.queued = nil
	m.serve(g.name, queued...)
}

// refuseWaiting answers all that waits for the outbox. For a member that is a lost response.
func (m *Machine) refuseWaiting(g *group, err *kerr.Error) {
	for _, h := range g.out.held {
		m.reply(h.waiter, Refuse(h.req, err))
	}
	for _, c := range g.out.queued {
		m.reply(c.waiter, Refuse(c.req, err))
	}
	g.out.held, g.out.queued = nil, nil
	if g.share != nil {
		g.share.refuseCalls(err)
	}
}
