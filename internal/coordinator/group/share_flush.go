package group

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/coordinator/assignor"
)

// shareCall is a request that a share group has accepted.
type shareCall struct {
	call
	// respond is nil while the call waits for a task. Each flush calls it, until it returns a response.
	respond func() kmsg.Response
	// erasesGroup marks a DeleteGroups that has deleted the state in all partitions.
	erasesGroup bool
}

// accept keeps a request until it has a response.
func (g *shareGroup) accept(c call) *shareCall {
	accepted := &shareCall{call: c}
	g.calls = append(g.calls, accepted)
	return accepted
}

// finish responds after the next flush.
func (c *shareCall) finish(resp kmsg.Response) { c.respond = func() kmsg.Response { return resp } }

// awaitsTask reports whether an accepted request with that key waits for a task.
func (g *shareGroup) awaitsTask(key kmsg.Key) bool {
	return slices.ContainsFunc(g.calls, func(c *shareCall) bool { return c.respond == nil && kmsg.Key(c.req.Key()) == key })
}

// settle plans the ledger's commands, assigns, and flushes what has changed. Responses and commands
// leave after that flush is stored.
func (g *shareGroup) settle() {
	if g.state == dead || g.out.busy() {
		return
	}
	g.ledger.sendStored()
	if g.overdue {
		g.overdue = false
		g.removeOverdue()
	}
	if g.review != never || g.ledger.due {
		g.ledger.plan(g.subscribedTopics(), g.keptTopics())
	}
	if g.review != never || g.ledger.unsaved {
		g.retarget()
	}
	g.holdReadyResponses()
	if len(g.members) == 0 {
		g.enter(empty)
	} else {
		g.enter(stable)
	}

	g.out.records = g.takeUnsaved()
	g.ledger.holdUntilStored()
	if g.out.busy() {
		g.memory.resize(&g.counted, g.size())
		g.send()
		return
	}
	g.ledger.sendStored()
	g.sendHeld()
	g.completeDeletion()
}

// holdReadyResponses moves the calls that have a response to the outbox.
func (g *shareGroup) holdReadyResponses() {
	var waiting []*shareCall
	for _, c := range g.calls {
		var resp kmsg.Response
		if c.respond != nil {
			resp = c.respond()
		}
		if resp != nil {
			g.out.hold(c.call, resp)
		} else {
			waiting = append(waiting, c)
		}
	}
	g.calls = waiting
}

// keptTopics returns the topics in which the group has state and will keep it, even if no member subscribes to them.
// The ledger initializes partitions that are added to them. While a request deletes state, no topic is sure to stay.
func (g *shareGroup) keptTopics() map[string]bool {
	if g.awaitsTask(kmsg.DeleteGroups) || g.awaitsTask(kmsg.DeleteShareGroupOffsets) {
		return nil
	}
	kept := make(map[string]bool)
	for id, t := range g.ledger.topics {
		beingDeleted := slices.ContainsFunc(t.slots, func(s slot) bool { return s.status == deleting })
		if g.m.topics.byID[id] != nil && !beingDeleted {
			kept[t.name] = true
		}
	}
	return kept
}

// retarget assigns the initialized partitions, separately for each subscription. It starts a new epoch
// if a member's target has changed, or if a change of the members has already asked for one.
func (g *shareGroup) retarget() {
	bySubscription := make(map[string][]*shareMember)
	for _, x := range g.sorted() {
		key := subscriptionKey(x.names, "")
		bySubscription[key] = append(bySubscription[key], x)
	}
	needsEpoch := g.review == always
	for _, members := range bySubscription {
		changed := g.assignTargets(members, g.ledger.assignable(members[0].names))
		needsEpoch = needsEpoch || changed
	}
	if needsEpoch {
		g.nextGeneration()
		g.newEpoch = true
		g.m.stats.Rebalances++
	}
	g.review = never
}

// assignTargets spreads partitions over members, and reports whether that has changed a member's target.
func (g *shareGroup) assignTargets(members []*shareMember, partitions partitionSet) (changed bool) {
	previous := make([][]int, len(members)) // each member's target, as indexes into partitions
	for i, x := range members {
		for _, p := range x.target {
			if index, found := slices.BinarySearchFunc(partitions, p, partitionID.compare); found {
				previous[i] = append(previous[i], index)
			}
		}
	}
	for i, indexes := range assignor.Share(len(partitions), previous) {
		target := make(partitionSet, len(indexes))
		for j, index := range indexes {
			target[j] = partitions[index]
		}
		if x := members[i]; !slices.Equal(target, x.target) {
			x.target = target
			g.unsaved[x.id] |= targetRecord
			changed = true
		}
	}
	return changed
}
