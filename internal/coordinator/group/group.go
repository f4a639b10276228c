package group

import (
	"maps"
	"math"
	"slices"
	"time"
)

// consumerProtocol is the protocol type of consumers, whose metadata says to
// which topics they subscribe.
const consumerProtocol = "consumer"

// group is the core that all types of group share. Its membership has the rest.
type group struct {
	m          *Machine
	name       string
	membership membership // never nil

	state          state
	changed        int64  // when its state or epoch last changed, in Unix ms; 0 if unknown
	generation     int32  // consumer and share groups call it their epoch
	protocolType   string // of the last members; "" for a group that only stores offsets
	rebalanceBegan time.Time

	// pendingIDs has the expiry of each member id that was given out and has not joined yet (KIP-394).
	// These ids stay valid when the group is converted.
	pendingIDs map[string]*timer

	offsets map[string]map[int32]*offset // by topic and partition
	future  map[topicPartition]sighting  // usually nil

	out         outbox
	writes      int  // that have no outcome yet
	everWritten bool // a record of the group was sent to the log, or loaded from it

	memory footprint
}

// open creates a group. As in Kafka, it begins as a classic group without members.
func (m *Machine) open(name string) *group {
	g := &group{
		m:          m,
		name:       name,
		changed:    m.now.UnixMilli(),
		pendingIDs: make(map[string]*timer),
		offsets:    make(map[string]map[int32]*offset),
		memory:     footprint{account: &m.memory},
	}
	g.membership = newClassicGroup(g)
	g.out.retry.fire = g.send
	g.memory.add(groupSize(name))
	m.groups[name] = g
	m.groupsByType[classicType]++
	m.stats.Groups[g.state]++
	return g
}

// sorted returns all groups by name, so that the same events always lead to the same effects.
func (m *Machine) sorted() []*group {
	all := make([]*group, 0, len(m.groups))
	for _, name := range slices.Sorted(maps.Keys(m.groups)) {
		all = append(all, m.groups[name])
	}
	return all
}

// close removes the group from the machine. It writes nothing.
func (g *group) close() {
	delete(g.m.groups, g.name)
	g.m.groupsByType[g.membership.groupType()]--
	g.m.stats.Groups[g.state]--
	g.memory.add(-g.memory.total)
	g.memory.account = nil
}

// closed reports whether the group was removed. Another one may have its name by now.
func (g *group) closed() bool { return g.m.groups[g.name] != g }

// closeIfUnused removes a group that was opened for requests which have left nothing in it.
func (g *group) closeIfUnused() {
	unused := g.state == empty && !g.everWritten && len(g.pendingIDs) == 0
	if unused && !g.closed() {
		g.close()
	}
}

// enter changes the group's state, and the statistics with it.
func (g *group) enter(s state) {
	g.m.stats.Groups[g.state]--
	g.state = s
	g.m.stats.Groups[s]++
}

// nextGeneration increments the generation. After the largest one it begins again at 1.
func (g *group) nextGeneration() {
	if g.generation == math.MaxInt32 {
		g.generation = 0
	}
	g.generation++
	g.changed = g.m.now.UnixMilli()
}

// reportRebalance reports the duration of the rebalance that has just ended.
func (g *group) reportRebalance() {
	g.m.fx.Rebalanced = append(g.m.fx.Rebalanced, g.m.now.Sub(g.rebalanceBegan))
}

// write sends records of the group to the log. done is called with the outcome.
func (g *group) write(records []Record, done func(err error)) *Write {
	g.writes++
	g.everWritten = true
	w := &Write{Records: records, Group: g.name, done: func(err error) {
		g.writes--
		done(err)
	}}
	g.m.queue = append(g.m.queue, w)
	g.m.fx.Writes = append(g.m.fx.Writes, w)
	return w
}

// forgetPendingID invalidates a member id that was given out, if there is such an id.
func (g *group) forgetPendingID(id string) {
	if expiry := g.pendingIDs[id]; expiry != nil {
		g.m.timers.stop(expiry)
		delete(g.pendingIDs, id)
		g.memory.addMembers(-pendingBytes)
	}
}
