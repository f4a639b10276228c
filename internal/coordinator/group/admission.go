package group

import (
	"cmp"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/raftsman/raftsman/internal/limits/budget"
)

// A request that would add to the groups' memory needs room in Config.Budget. One that adds
// nothing is never refused. The codes are those that clients report to the application.

// What counts as budget.Routine, in bytes.
const (
	smallMembership = 64 << 10 // the members of any existing group
	smallMetadata   = 256      // the growth of an offset's metadata
)

// admitMembers asks for n more bytes for the members of a group, which need not exist. Up to twice
// the usual is routine, because restarted members join before their old sessions have ended. But
// one group must not take the whole reserve.
func (m *Machine) admitMembers(by budget.Creator, name string, n int64) error {
	switch g := m.groups[name]; {
	case g == nil:
		return m.memory.budget.AdmitFor(by, groupSize(name)+n, budget.Creation)
	case g.memory.members+n <= 2*min(g.memory.usual, m.memory.budget.Reserve()/4)+smallMembership:
		return m.memory.budget.AdmitFor(by, n, budget.Routine)
	}
	return m.memory.budget.AdmitFor(by, n, budget.Growth)
}

// admitOffers refuses all offsets of a commit if the budget has no room for them. Otherwise it
// returns the bytes to count while their records are being written.
func (m *Machine) admitOffers(by budget.Creator, g *group, offers []offer, transactional bool) (whileWriting int64) {
	cost := g.costOfOffers(offers, transactional)
	if m.memory.budget.AdmitFor(by, cost.lasting+cost.whileWriting, cost.priority) == nil {
		return cost.whileWriting
	}
	for i := range offers {
		offers[i].err = cmp.Or(offers[i].err, kerr.InvalidCommitOffsetSize)
	}
	return 0
}

// A commitCost is the memory that a commit adds, in bytes.
type commitCost struct {
	lasting      int64
	whileWriting int64 // a long group name in each offset's record, and in the batch that copies it
	priority     budget.Priority
}

// costOfOffers adds up the offers that have no error. A commit that only replaces offsets is routine.
func (g *group) costOfOffers(offers []offer, transactional bool) commitCost {
	cost := commitCost{priority: budget.Routine}
	for i := range offers {
		o := &offers[i]
		if o.err != nil {
			continue
		}
		cost.whileWriting += 2 * longName(g.name)
		firstOfTopic := i == 0 || offers[i-1].topic != o.topic
		if firstOfTopic && g.offsets[o.topic] == nil {
			cost.lasting += topicSize(o.topic)
		}
		addedMetadata := metadataSize(o.metadata)
		switch previous := g.offsets[o.topic][o.partition]; {
		case previous == nil:
			cost.lasting += offsetBytes + longName(g.name)
			cost.priority = budget.Growth
		case transactional: // the previous offset stays until the transaction ends
			cost.lasting += offsetBytes
		default:
			addedMetadata -= metadataSize(previous.metadata)
		}
		cost.lasting += max(addedMetadata, 0)
		if addedMetadata > smallMetadata {
			cost.priority = budget.Growth
		}
	}
	isNew := !g.everWritten && g.memory.members == 0
	if isNew && cost.lasting > 0 {
		cost.lasting += groupSize(g.name)
		cost.priority = budget.Creation
	}
	return cost
}
