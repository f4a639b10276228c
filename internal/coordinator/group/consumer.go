package group

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
)

var consumerType = groupType{name: "consumer", commitsOffsets: true, expires: true}

// consumerGroup is the membership of a KIP-848 group, whose partitions the coordinator assigns. Its
// epoch is the group's generation, and every epoch has its target assignment at once.
type consumerGroup struct {
	*group

	members  map[string]*consumer
	static   map[string]*consumer // by instance id
	classics int                  // members that use the classic protocol

	subscriptions map[string]*subscription // by key
	patterns      map[string]*pattern      // by text

	// owners has every partition that is assigned to a member or that it has not yet released.
	owners map[partitionID]ownership

	assignor string
	inputs   int64 // a hash of the topics and the assignor that the targets were computed with

	// What the requests and timers since the last flush have left to do.
	review   review
	overdue  bool // a timer of a member has fired
	deferred []deferredReply
	unsaved  unsaved

	counted   int64 // bytes in the group's footprint
	estimated bool  // counted is an estimate, which the next flush corrects

	// undowngradable is the epoch in which the classic record was too large, or 0.
	undowngradable int32
}

// review says when a consumer or share group gets a new epoch at the next flush. Each includes those before it.
type review uint8

const (
	never review = iota
	ifInputsChanged
	ifTargetsChange
	always
)

// ownership is who has a partition, and since which of its epochs (KIP-1251).
type ownership struct {
	member *consumer
	since  int32
}

// newConsumerGroup converts a group without members.
func newConsumerGroup(core *group) *consumerGroup {
	g := &consumerGroup{
		group:         core,
		members:       make(map[string]*consumer),
		static:        make(map[string]*consumer),
		subscriptions: make(map[string]*subscription),
		patterns:      make(map[string]*pattern),
		owners:        make(map[partitionID]ownership),
		assignor:      core.m.cfg.Consumer.Assignors[0],
		estimated:     true,
	}
	core.convert(g, consumerProtocol)
	return g
}

func (g *consumerGroup) groupType() groupType { return consumerType }

func (g *consumerGroup) memberCount() int { return len(g.members) }

func (g *consumerGroup) sessions(now time.Time) (all []memberSession) {
	for _, x := range g.sorted() {
		all = append(all, x.session.of(x.id, now))
	}
	return all
}

func (g *consumerGroup) subscribes(topic string) bool {
	for _, s := range g.subscriptions {
		if s.includes(topic) {
			return true
		}
	}
	return false
}

// adapt assigns again if the subscribed topics or the assignor have changed.
func (g *consumerGroup) adapt(c change) {
	if c.assignmentInputs && len(g.members) > 0 {
		g.review = max(g.review, ifInputsChanged)
		g.settle()
	}
}

// refuseWaiting has nothing to do, because every flush moves the deferred responses to the outbox.
func (g *consumerGroup) refuseWaiting(*kerr.Error) {}

// delete first stores what has changed, so that the state and the tombstones match the log.
func (g *consumerGroup) delete(c call) {
	if g.m.refuseIfSealed(c, g.offsetTopics()) {
		return
	}
	if g.state == dead || !g.queueAfterFlush(c) {
		g.deleteIfEmpty(c.waiter)
	}
}

// addReads reports each partition's owner, who may still have to release it.
func (g *consumerGroup) addReads(r *Reader) {
	r.Settled = g.state == stable
	for _, s := range g.subscriptions {
		for _, name := range s.topics() {
			r.topic(name).Subscribed = true
		}
	}
	for p, owner := range g.owners {
		if topic := g.m.topics.byID[p.topic]; topic != nil {
			r.assign(topic.Name, p.index, owner.member.id)
		}
	}
}

func (g *consumerGroup) positions() []Position { return nil }

// timing returns the group's own session timeout and heartbeat interval, or the defaults.
func (g *consumerGroup) timing() Timing { return g.m.cfg.Consumer.timingOf(g.name) }

// isFull reports whether the group has as many members as ConsumerConfig.MaxSize allows.
func (g *consumerGroup) isFull() bool { return len(g.members) >= g.m.cfg.Consumer.MaxSize }

// isFree reports whether no member owns a partition.
func (g *consumerGroup) isFree(p partitionID) bool { return g.owners[p].member == nil }

// find returns the member that a request claims to come from, or Kafka's error. With FENCED_INSTANCE_ID
// it also returns the member that has the instance id.
func (g *consumerGroup) find(id string, instance *string) (*consumer, *kerr.Error) {
	x := g.members[id]
	if orEmpty(instance) != "" {
		x = g.static[*instance]
	}
	switch {
	case x == nil:
		return nil, kerr.UnknownMemberID
	case x.id != id:
		return x, kerr.FencedInstanceID
	}
	return x, nil
}

// sorted returns the static members by instance id, and then the others by id. So a static member that
// returns under a new id keeps its ranges.
func (g *consumerGroup) sorted() []*consumer {
	return slices.SortedFunc(maps.Values(g.members), func(a, b *consumer) int {
		switch {
		case a.instance != "" && b.instance == "":
			return -1
		case a.instance == "" && b.instance != "":
			return +1
		}
		return cmp.Or(cmp.Compare(a.instance, b.instance), cmp.Compare(a.id, b.id))
	})
}

// size estimates the memory of the members, with their subscriptions and partitions.
func (g *consumerGroup) size() int64 {
	size := int64(membershipBytes + partitionBytes*len(g.owners))
	for id, x := range g.members {
		partitions := len(x.target) + len(x.assigned) + len(x.revoking)
		size += x.profile.size() + int64(len(id)+partitionBytes*partitions)
	}
	for _, s := range g.subscriptions {
		size += int64(nameBytes*len(s.names) + 2*len(s.key))
	}
	for _, p := range g.patterns {
		size += p.size + int64(nameBytes*len(p.topics))
	}
	return size
}

// reserve counts the bytes that a request will add, until the next flush counts exactly. Otherwise
// all requests that share that flush would be admitted to the same room.
func (g *consumerGroup) reserve(growth int64) {
	if growth > 0 && g.state != dead {
		g.estimated = true
		g.memory.resize(&g.counted, g.counted+growth)
	}
}
