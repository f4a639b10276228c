package group

import "github.com/twmb/franz-go/pkg/kmsg"

// deferredReply is a response that can be built only once the members have their targets.
type deferredReply struct {
	call
	build func() kmsg.Response
}

// respondAfterFlush has the next flush build a request's response, which is sent when that flush is stored.
func (g *consumerGroup) respondAfterFlush(c call, build func() kmsg.Response) {
	g.deferred = append(g.deferred, deferredReply{call: c, build: build})
}

// settle flushes. If that leaves nothing to store and only classic members are left, it downgrades the group.
func (g *consumerGroup) settle() {
	if g.state == dead || g.out.busy() {
		return
	}
	g.flush()
	if !g.out.busy() && g.mayDowngrade() {
		g.downgrade()
	}
}

// flush assigns, builds the deferred responses, and sends them once all that has changed is stored.
// The outbox must be idle.
func (g *consumerGroup) flush() {
	if g.overdue {
		g.overdue = false
		g.removeOverdue()
	}
	if g.review != never {
		g.retarget()
	}
	for _, d := range g.deferred {
		g.out.hold(d.call, d.build())
	}
	g.deferred = nil
	g.out.records = g.takeUnsaved()
	if g.out.busy() || g.estimated {
		g.estimated = false
		g.memory.resize(&g.counted, g.size())
	}
	if g.out.busy() {
		g.enterTimed(g.stateOfMembers())
		g.send()
	} else {
		g.sendHeld()
	}
}

// queueAfterFlush flushes. If that has anything to store, it queues the request to be served again
// afterwards, and returns true.
func (g *consumerGroup) queueAfterFlush(c call) bool {
	g.flush()
	if !g.out.busy() {
		return false
	}
	g.out.enqueue(c)
	return true
}

// stateOfMembers returns the state that follows from the members' progress.
func (g *consumerGroup) stateOfMembers() state {
	if len(g.members) == 0 {
		return empty
	}
	for _, x := range g.members {
		if !g.isUpToDate(x) {
			return reconciling
		}
	}
	return stable
}

// enterTimed changes the group's state, and reports how long it was reconciling once it is stable.
func (g *consumerGroup) enterTimed(s state) {
	switch {
	case s == reconciling && g.state != reconciling:
		g.rebalanceBegan = g.m.now
	case s == stable && g.state == reconciling:
		g.reportRebalance()
	}
	g.enter(s)
}
