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
// returns the bytes to count while their records, which repeat the group's name, are being written.
func (m *Machine) admitOffers(by budget.Creator, g *group, offers []offer, transactional bool) (writing int64) {
	n, priority := int64(0), budget.Routine
	for i := range offers {
		o := &offers[i]
		if o.err != nil {
			continue
		}
		writing += 2 * longName(g.name)
		firstOfTopic := i == 0 || offers[i-1].topic != o.topic
		if firstOfTopic && g.offsets[o.topic] == nil {
			n += topicSize(o.topic)
		}
		more := metadataSize(o.metadata)
		if slot := g.offsets[o.topic][o.partition]; slot == nil {
			n += offsetBytes + longName(g.name)
			priority = budget.Growth
		} else if transactional {
			n += offsetBytes
		} else {
			more -= metadataSize(slot.metadata)
		}
		n += max(more, 0)
		if more > smallMetadata {
			priority = budget.Growth
		}
	}
	isNew := !g.everWritten && g.memory.members == 0
	if isNew && n > 0 {
		n += groupSize(g.name)
		priority = budget.Creation
	}
	if m.memory.budget.AdmitFor(by, n+writing, priority) == nil {
		return writing
	}
	for i := range offers {
		offers[i].err = cmp.Or(offers[i].err, kerr.InvalidCommitOffsetSize)
	}
	return 0
}
