package group

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// shareProtocol is the protocol type of a share group.
const shareProtocol = "share"

var shareType = groupType{name: "share"}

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

// shareGroup is the membership of a KIP-932 group, whose members share partitions as a queue. Its
// positions are start offsets, which the partitions store.
type shareGroup struct {
	*group

	members map[string]*shareMember
	ledger  *ledger

	calls []*shareCall // whose responses are not in the outbox yet
	wake  timer        // ends the wait of a heartbeat

	// What the requests and timers since the last flush have left to do.
	review   review
	overdue  bool                   // a member's session has ended
	newEpoch bool                   // the generation is not stored yet
	unsaved  map[string]recordKinds // by member id

	counted int64 // bytes in the group's footprint
}

type shareMember struct {
	id, rack        string
	client          Client
	names           []string // sorted
	epoch, previous int32
	target          partitionSet // in the group's epoch
	assigned        partitionSet // in the member's epoch
	session         sessionTimer
	sessionExpired  bool // the next flush removes it
}

// newShareGroup converts a group without members.
func newShareGroup(core *group) *shareGroup {
	g := &shareGroup{
		group:   core,
		members: make(map[string]*shareMember),
		unsaved: make(map[string]recordKinds),
		review:  always,
	}
	g.ledger = newLedger(core.m, core.name, g.settle)
	g.wake.fire = g.settle
	core.convert(g, shareProtocol)
	return g
}

func (g *shareGroup) groupType() groupType { return shareType }

func (g *shareGroup) memberCount() int { return len(g.members) }

func (g *shareGroup) sessions(now time.Time) (all []memberSession) {
	for _, x := range g.sorted() {
		all = append(all, x.session.of(x.id, now))
	}
	return all
}

// subscribes is always false, because the members do not use committed offsets.
func (g *shareGroup) subscribes(string) bool { return false }

// admitCommit refuses every commit, as Kafka does.
func (g *shareGroup) admitCommit(*kmsg.OffsetCommitRequest, bool) *kerr.Error {
	return kerr.GroupIDNotFound
}

// adapt assigns again after the topics have changed, and drops deleted topics from the ledger.
func (g *shareGroup) adapt(c change) {
	switch {
	case c.assignmentInputs:
		g.review = max(g.review, ifTargetsChange)
		g.settle()
	case len(c.deletedTopics) > 0:
		for _, t := range c.deletedTopics {
			g.ledger.forget(t.ID)
		}
		g.settle()
	}
}

// refuseWaiting fails all accepted requests. Their commands may still take effect.
func (g *shareGroup) refuseWaiting(err *kerr.Error) {
	for _, c := range g.calls {
		g.m.reply(c.waiter, Refuse(c.req, err))
	}
	g.calls = nil
}

// addReads adds the topics with start offsets or subscribers, without their partitions.
func (g *shareGroup) addReads(r *Reader) {
	r.Share = true
	for _, p := range g.positions() {
		r.topic(p.Topic)
	}
	for name := range g.subscribedTopics() {
		r.topic(name).Subscribed = true
	}
}

// positions returns the partitions that may have a start offset of the group.
func (g *shareGroup) positions() (all []Position) {
	subscribed := g.subscribedTopics()
	for _, p := range g.ledger.list(initializing, initialized) {
		if g.ledger.slot(p).fresh {
			continue
		}
		all = append(all, Position{
			Group:       g.name,
			Topic:       p.Topic,
			Partition:   p.Index,
			Subscribed:  subscribed[p.Topic],
			Share:       true,
			Replaceable: !g.ledger.own(p.TopicID),
		})
	}
	return all
}

// timing returns the group's own session timeout and heartbeat interval, or the defaults.
func (g *shareGroup) timing() Timing { return g.m.cfg.Share.Groups[g.name].or(g.m.cfg.Share.Timing) }

// sorted returns the members by id.
func (g *shareGroup) sorted() []*shareMember {
	return slices.SortedFunc(maps.Values(g.members), func(a, b *shareMember) int { return cmp.Compare(a.id, b.id) })
}

// add adds a member and starts its session. The caller has it stored.
func (g *shareGroup) add(x *shareMember) {
	x.session.fire = func() {
		x.sessionExpired = true
		g.overdue = true
		g.settle()
	}
	g.members[x.id] = x
	g.m.stats.Members++
	g.renewSession(x)
}

// renewSession restarts a member's session.
func (g *shareGroup) renewSession(x *shareMember) {
	x.sessionExpired = false
	x.session.renew(g.m, g.timing().SessionTimeout)
}

// remove removes a member. The next flush deletes its records, and starts a new epoch.
func (g *shareGroup) remove(x *shareMember) {
	g.m.timers.stop(&x.session.timer)
	delete(g.members, x.id)
	g.unsaved[x.id] = allRecords
	g.review = always
	g.m.stats.Members--
}

// removeOverdue removes the members whose sessions have ended, unless they have sent a heartbeat since.
func (g *shareGroup) removeOverdue() {
	for _, x := range g.sorted() {
		if x.sessionExpired {
			g.m.stats.ExpiredMembers++
			g.remove(x)
		}
	}
}

// subscribedTopics returns the names that any member subscribes to.
func (g *shareGroup) subscribedTopics() map[string]bool {
	all := make(map[string]bool)
	for _, x := range g.members {
		for _, name := range x.names {
			all[name] = true
		}
	}
	return all
}

// size estimates a member's memory.
func (x *shareMember) size() int64 {
	partitions := max(len(x.target), len(x.assigned))
	return memberSize(x.client, x.id, nil) + namesSize(x.names) + int64(len(x.rack)+partitionBytes*partitions)
}

// size estimates the memory of the members and the ledger.
func (g *shareGroup) size() int64 {
	size := membershipBytes + g.ledger.size()
	for _, x := range g.members {
		size += x.size()
	}
	return size
}
