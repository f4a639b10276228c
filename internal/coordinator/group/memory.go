package group

import "github.com/raftsman/raftsman/internal/limits/budget"

// Estimated bytes of memory, without strings, and with the entries in the maps that hold them.
const (
	groupBytes      = 1664
	topicBytes      = 224 // of a group's offsets
	offsetBytes     = 160
	memberBytes     = 1024
	pendingBytes    = 512
	protocolBytes   = 96
	nameBytes       = 48   // in a subscription
	partitionBytes  = 48   // in one set of a KIP-848 member
	membershipBytes = 2048 // of a consumer or share group
	elementBytes    = 96   // one element of a compiled regular expression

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

	protocol int64 // the part of members that is the protocol type, and a classic group's set of topics
}

// add counts n more bytes, or fewer if n is negative, in the group, its machine and the budget.
func (f *footprint) add(n int64) {
	f.total += n
	if f.account != nil {
		f.account.bytes += n
		f.account.budget.Add(n)
	}
}

// addMembers is add for bytes that belong to the members.
func (f *footprint) addMembers(n int64) {
	f.add(n)
	f.members += n
	if f.account != nil && f.account.budget.Fits(0) {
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

// protocolTypeSize counts the protocol type also for the responses that list all groups.
func (g *group) protocolTypeSize() int64 { return int64(nameCopies * len(g.protocolType)) }

func namesSize(names []string) (n int64) {
	for _, name := range names {
		n += int64(nameBytes + 2*len(name)) // the subscription's key repeats it
	}
	return n
}
