package group

import "github.com/raftsman/raftsman/internal/limits/budget"

// Estimated bytes of memory, without strings, and with the entries in the maps that hold them.
const (
	groupBytes     = 1664
	topicBytes     = 224 // of a group's offsets
	offsetBytes    = 160
	memberBytes    = 1024
	pendingBytes   = 512
	protocolBytes  = 96
	nameBytes      = 48 // in a subscription
	partitionBytes = 48 // in one set of a KIP-848 member
	consumersBytes = 2048
	elementBytes   = 96 // one element of a compiled regular expression

	// nameCopies counts a group's name also for the responses that list all groups.
	nameCopies = 4
	// usualName is the length up to which a group's name is not counted in its offsets' records.
	usualName = 255
)

// account is the memory of a machine's groups.
type account struct {
	bytes  int64
	budget *budget.Budget // nil until the machine is loaded
}

// footprint is the memory of one group. An offset or member remembers what it is counted with, so
// it gives back exactly that.
type footprint struct {
	account *account // nil once the group is closed
	total   int64
	members int64 // the part of total that is not the name or offsets
	usual   int64 // the peak of members while the budget had room

	consumers, subscribed int64 // parts of members: group.consumers and group.topics
}

func (f *footprint) add(n int64) {
	if f.total += n; f.account != nil {
		f.account.bytes += n
		f.account.budget.Add(n)
	}
}

func (f *footprint) addMembers(n int64) {
	f.add(n)
	if f.members += n; f.account != nil && f.account.budget.Fits(0) {
		f.usual = max(f.usual, f.members)
	}
}

// resize changes what one part of the members is counted with.
func (f *footprint) resize(part *int64, size int64) {
	f.addMembers(size - *part)
	*part = size
}

func groupSize(name string) int64 { return int64(groupBytes + nameCopies*len(name)) }

func topicSize(name string) int64 { return int64(topicBytes + len(name)) }

// longName is what an unusually long group name adds to each of its offsets' records.
func longName(group string) int64 { return int64(max(len(group)-usualName, 0)) }

// metadataSize includes the copy in an OffsetFetch response.
func metadataSize(metadata *string) int64 { return int64(2 * len(orEmpty(metadata))) }

func (o *offset) size(group string) int64 {
	n := metadataSize(o.metadata)
	if o.sent != nil {
		n = max(n, metadataSize(o.sent.metadata))
	}
	for i := range o.undecided {
		n += offsetBytes + metadataSize(o.undecided[i].metadata)
	}
	return offsetBytes + longName(group) + n
}

// countOffset follows every change of an offset that the group has.
func (g *group) countOffset(o *offset) {
	size := o.size(g.name)
	g.memory.add(size - o.counted)
	o.counted = size
}

// memberSize is that of a member of either protocol, without its assignment.
func memberSize(c Client, instance string, ps []protocol) int64 {
	n := memberBytes + len(c.ID) + len(c.Host) + len(instance)
	for _, p := range ps {
		n += protocolBytes + len(p.name) + len(p.metadata)
	}
	return int64(n)
}

func (x *member) size() int64 {
	return memberSize(x.client, orEmpty(x.instance), x.protocols) + int64(len(x.assignment))
}

// countMember follows every change of a classic member.
func (g *group) countMember(x *member) { g.memory.resize(&x.counted, x.size()) }

// subscribedSize is that of the protocol type and of a classic group's set of topics.
func (g *group) subscribedSize() int64 {
	n := nameCopies * len(g.kind)
	for name := range g.topics {
		n += nameBytes + len(name)
	}
	return int64(n)
}

func (g *group) countSubscribed() { g.memory.resize(&g.memory.subscribed, g.subscribedSize()) }

func namesSize(names []string) (n int64) {
	for _, name := range names {
		n += int64(nameBytes + 2*len(name)) // the subscription's key repeats it
	}
	return n
}

// size leaves out the member's id, subscription and partitions.
func (p *profile) size() int64 {
	var ps []protocol
	if p.classic != nil {
		ps = p.classic.protocols
	}
	return memberSize(p.client, p.instance, ps) + int64(len(p.rack))
}

func (c *consumerGroup) size() int64 {
	if c == nil {
		return 0
	}
	n := int64(consumersBytes + partitionBytes*len(c.owners))
	for id, x := range c.members {
		n += x.profile.size() + int64(len(id)+partitionBytes*(len(x.target)+len(x.assigned)+len(x.revoking)))
	}
	for _, s := range c.subscriptions {
		n += int64(nameBytes*len(s.names) + 2*len(s.key))
	}
	for _, p := range c.patterns {
		n += p.size + int64(nameBytes*len(p.topics))
	}
	return n
}

// countConsumers follows every flush that changes a KIP-848 group.
func (g *group) countConsumers() { g.memory.resize(&g.memory.consumers, g.consumers.size()) }
