package group

import (
	"cmp"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/coordinator/assignor"
)

// shareProtocol is the type and the protocol type of a share group.
const shareProtocol = "share"

// ShareConfig holds Kafka's settings for share groups. The zero value of a field means its default.
type ShareConfig struct {
	Timing                    // group.share.session.timeout.ms, 45 s; group.share.heartbeat.interval.ms, 5 s
	Groups  map[string]Timing // of groups that have their own; never changed
	MaxSize int               // group.share.max.size, 200
}

func (c ShareConfig) withDefaults() ShareConfig {
	c.Timing, c.MaxSize = c.Timing.or(Timing{45 * time.Second, 5 * time.Second}), cmp.Or(c.MaxSize, 200)
	return c
}

// shareGroup is a KIP-932 group. Of its group it uses the name, state, generation, outbox and memory.
type shareGroup struct {
	m       *Machine
	g       *group
	members map[string]*shareMember
	ledger  *ledger

	calls    []*shareCall // whose responses are not in the outbox yet
	wake     timer        // ends the wait of a heartbeat
	review   review
	expired  bool // a member's session has ended
	newEpoch bool // the generation is not stored yet
	unsaved  map[string]recordKinds
}

type shareMember struct {
	id, rack        string
	client          Client
	names           []string // sorted
	epoch, previous int32
	target          partitionSet // in the group's epoch
	assigned        partitionSet // in the member's epoch
	session         timer
	silent, unheard bool
}

// shareCall is a request that a share group has accepted.
type shareCall struct {
	call
	// respond is nil while the call waits for a task. Each flush calls it, until it returns a response.
	respond func() kmsg.Response
	buries  bool // it is a DeleteGroups whose partitions are deleted
}

func newShareGroup(m *Machine, g *group) *shareGroup {
	s := &shareGroup{m: m, g: g, members: map[string]*shareMember{}, unsaved: map[string]recordKinds{}, review: always}
	s.ledger, s.wake.fire = newLedger(m, g.name, s.settle), s.settle
	g.share, g.kind, g.kept = s, shareProtocol, true
	g.countSubscribed()
	m.stats.ShareGroups++
	return s
}

func (s *shareGroup) timing() Timing { return s.m.cfg.Share.Groups[s.g.name].or(s.m.cfg.Share.Timing) }

// sorted accepts a nil group.
func (s *shareGroup) sorted() []*shareMember {
	if s == nil {
		return nil
	}
	return slices.SortedFunc(maps.Values(s.members), func(a, b *shareMember) int { return cmp.Compare(a.id, b.id) })
}

func (s *shareGroup) add(x *shareMember) {
	x.session.fire = func() {
		x.silent, s.expired = true, true
		s.settle()
	}
	s.members[x.id] = x
	s.m.stats.Members++
	s.renew(x)
}

func (s *shareGroup) renew(x *shareMember) {
	x.silent, x.unheard = false, false
	s.m.timers.set(&x.session, s.m.now.Add(s.timing().SessionTimeout))
}

func (s *shareGroup) remove(x *shareMember) {
	s.m.timers.stop(&x.session)
	delete(s.members, x.id)
	s.unsaved[x.id], s.review = allRecords, always
	s.m.stats.Members--
}

func (s *shareGroup) accept(c call) *shareCall {
	s.calls = append(s.calls, &shareCall{call: c})
	return s.calls[len(s.calls)-1]
}

// refuseCalls fails all accepted requests. Their commands may still take effect.
func (s *shareGroup) refuseCalls(err *kerr.Error) {
	for _, c := range s.calls {
		s.m.reply(c.waiter, Refuse(c.req, err))
	}
	s.calls = nil
}

// settle follows every event. Unless the outbox is busy, it assigns, and flushes what has changed.
// Responses and commands leave after the flush is stored.
func (s *shareGroup) settle() {
	g := s.g
	if g.state == dead || g.out.busy() {
		return
	}
	s.ledger.release()
	if s.expired {
		s.removeSilent()
	}
	if s.review != never || s.ledger.due {
		s.ledger.plan(s.subscribed(), s.kept())
	}
	if s.review != never || s.ledger.unsaved {
		s.retarget()
	}
	s.calls = slices.DeleteFunc(s.calls, s.hold)
	if len(s.members) == 0 {
		g.enter(empty)
	} else {
		g.enter(stable)
	}
	g.out.records = s.takeUnsaved()
	if s.ledger.flushed(); g.out.busy() {
		s.count()
		s.m.send(g)
		return
	}
	s.ledger.release()
	s.m.release(g)
	s.buryIfDeleted()
}

// hold moves a call's response to the outbox, if it is ready.
func (s *shareGroup) hold(c *shareCall) bool {
	if c.respond == nil {
		return false
	}
	resp := c.respond()
	if resp != nil {
		s.g.out.held = append(s.g.out.held, heldReply{c.call, resp})
	}
	return resp != nil
}

func (s *shareGroup) removeSilent() {
	s.expired = false
	for _, x := range s.sorted() {
		if x.silent {
			s.m.stats.ExpiredMembers++
			s.remove(x)
		}
	}
}

// subscribed returns the names that any member subscribes to.
func (s *shareGroup) subscribed() map[string]bool {
	all := map[string]bool{}
	for _, x := range s.members {
		for _, name := range x.names {
			all[name] = true
		}
	}
	return all
}

// kept returns the names of the ledger's topics, without those that a deletion may be about.
func (s *shareGroup) kept() map[string]bool {
	if s.deleting() || s.awaits(kmsg.DeleteShareGroupOffsets) {
		return nil
	}
	all := map[string]bool{}
	for id, t := range s.ledger.topics {
		if s.m.topics.byID[id] != nil && !slices.ContainsFunc(t.slots, func(s slot) bool { return s.status == deleting }) {
			all[t.name] = true
		}
	}
	return all
}

// retarget assigns the initialized partitions, separately for each subscription.
func (s *shareGroup) retarget() {
	alike := map[string][]*shareMember{}
	for _, x := range s.sorted() {
		key := string(appendStrings(nil, x.names))
		alike[key] = append(alike[key], x)
	}
	for _, members := range alike {
		s.assign(members, s.ledger.assignable(members[0].names))
	}
	if s.review == always {
		s.g.generation, s.g.changed, s.newEpoch = s.g.generation%math.MaxInt32+1, s.m.now.UnixMilli(), true
		s.m.stats.Rebalances++
	}
	s.review = never
}

func (s *shareGroup) assign(members []*shareMember, partitions partitionSet) {
	previous := make([][]int, len(members))
	for i, x := range members {
		for _, p := range x.target {
			if at, found := slices.BinarySearchFunc(partitions, p, partitionID.compare); found {
				previous[i] = append(previous[i], at)
			}
		}
	}
	for i, list := range assignor.Share(len(partitions), previous) {
		target := make(partitionSet, len(list))
		for j, at := range list {
			target[j] = partitions[at]
		}
		if x := members[i]; !slices.Equal(target, x.target) {
			x.target, s.review = target, always
			s.unsaved[x.id] |= targetRecord
		}
	}
}

func (x *shareMember) size() int64 {
	return memberSize(x.client, x.id, nil) + namesSize(x.names) + int64(len(x.rack)+partitionBytes*max(len(x.target), len(x.assigned)))
}

func (s *shareGroup) size() int64 {
	n := consumersBytes + s.ledger.size()
	for _, x := range s.members {
		n += x.size()
	}
	return n
}

func (s *shareGroup) count() { s.g.memory.resize(&s.g.memory.consumers, s.size()) }
