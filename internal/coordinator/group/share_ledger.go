package group

import (
	"bytes"
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/raftsman/raftsman/internal/limits/budget"
	"github.com/raftsman/raftsman/internal/limits/fair"
	"github.com/raftsman/raftsman/internal/model/share"
)

const (
	// maxLedger bounds the record of a ledger, so that it can be stored.
	maxLedger = 768 << 10
	// ledgerFactor is the ratio of a ledger's memory, with its tasks, to its record.
	ledgerFactor = 24
)

var errLedgerFull = fail(kerr.GroupMaxSizeReached, "The share group has too many topics and partitions: delete its offsets of unused topics, or use several groups.")

// A ledger records which partitions hold state of a share group, and sends them commands.
type ledger struct {
	m      *Machine
	group  string
	settle func() // the group's
	topics map[[16]byte]*ledgerTopic
	epoch  share.Epoch // the newest that was issued or seen
	// creator is the client that last used the group. The partitions count its new state for that client.
	creator fair.Identity

	unsaved bool
	due     bool // plan has to run

	// Results of plan, by the name of a subscribed topic.
	pending map[string]bool
	refused map[string]*failure

	planned, storing []*ShareTask // commands that wait for the next flush, and for the one under way
	retry            timer        // while it is set, no command is repeated
	pause            time.Duration
	checked          time.Time
}

type ledgerTopic struct {
	name   string
	origin origin
	slots  []slot // by partition
}

// A slot is what a ledger knows of one partition. Only status and fresh are stored.
type slot struct {
	status  slotStatus
	fresh   bool // it existed when the group first used the topic, and was never initialized
	sent    bool
	epoch   share.Epoch // of the last command; zero if the next one needs a new epoch
	refused *failure
}

// The numbers of slotStatus are stored.
type slotStatus uint8

const (
	absent       slotStatus = iota
	initializing            // it may have state, and a command may be under way
	initialized             // no earlier command can take effect, so it may be assigned
	deleting
)

func newLedger(m *Machine, group string, settle func()) *ledger {
	l := &ledger{m: m, group: group, settle: settle, topics: map[[16]byte]*ledgerTopic{}}
	l.retry.fire = func() {
		l.due = true
		settle()
	}
	return l
}

func topicRecordSize(name string, partitions int) int64 {
	return int64(4*(24+len(name)) + 5*partitions)
}

func (l *ledger) recordSize() (n int64) {
	for _, t := range l.topics {
		n += topicRecordSize(t.name, len(t.slots))
	}
	return n
}

func (l *ledger) size() int64 { return ledgerFactor * l.recordSize() }

// growth is what track adds to the record. t may be nil.
func (l *ledger) growth(t *Topic) int64 {
	if t == nil {
		return 0
	}
	n := topicRecordSize(t.Name, int(t.Partitions))
	if known := l.topics[t.ID]; known != nil {
		n -= topicRecordSize(t.Name, len(known.slots))
	}
	return max(n, 0)
}

// admit checks that the ledger's record has room for some distinct topics. The budget must have room
// for them, and for otherGrowth more bytes.
func (l *ledger) admit(by budget.Creator, topics []string, otherGrowth int64) *failure {
	var recordGrowth int64
	for _, name := range topics {
		recordGrowth += l.growth(l.m.topics.byName[name])
	}
	if recordGrowth > 0 && l.recordSize()+recordGrowth > maxLedger {
		return errLedgerFull
	}
	if err := l.m.admitMembers(by, l.group, ledgerFactor*recordGrowth+otherGrowth); err != nil {
		return fail(kerr.GroupMaxSizeReached, "%v.", err)
	}
	return nil
}

// usedBy notes the creator of a request, which may be nil.
func (l *ledger) usedBy(c budget.Creator) {
	if c != nil {
		l.creator = c.Identity()
	}
}

// track gives each partition of a topic a slot.
func (l *ledger) track(t *Topic) {
	own, known := l.topics[t.ID]
	if !known {
		own = &ledgerTopic{name: t.Name, origin: l.m.clientOrigin(t.Name)}
		l.topics[t.ID] = own
	}
	for len(own.slots) < int(t.Partitions) {
		own.slots, l.unsaved = append(own.slots, slot{fresh: !known}), true
	}
}

// trackMirrored tracks the topics of the raised partitions, up to the last one that a mirror's source
// reports. The rest then count as added: Kafka omits those that were added while the group was empty.
func (l *ledger) trackMirrored(reported, raised []SharePartition) {
	counts := map[[16]byte]int32{}
	for _, p := range reported {
		counts[p.TopicID] = max(counts[p.TopicID], p.Index+1)
	}
	for _, p := range raised {
		l.track(&Topic{Name: p.Topic, ID: p.TopicID, Partitions: counts[p.TopicID]})
	}
}

func (l *ledger) forget(topic [16]byte) {
	if l.topics[topic] != nil {
		delete(l.topics, topic)
		l.unsaved, l.due = true, true
	}
}

// slot returns a detached, absent slot for a partition that is not tracked.
func (l *ledger) slot(p SharePartition) *slot {
	if t := l.topics[p.TopicID]; t != nil && p.Index >= 0 && int(p.Index) < len(t.slots) {
		return &t.slots[p.Index]
	}
	return new(slot)
}

func (l *ledger) ids() [][16]byte {
	return slices.SortedFunc(maps.Keys(l.topics), func(a, b [16]byte) int {
		return cmp.Or(cmp.Compare(l.topics[a].name, l.topics[b].name), bytes.Compare(a[:], b[:]))
	})
}

// list returns the partitions of existing topics that have one of the statuses, by name and index.
func (l *ledger) list(statuses ...slotStatus) (all []SharePartition) {
	for _, id := range l.ids() {
		if t := l.topics[id]; l.m.topics.byID[id] != nil {
			for i, s := range t.slots {
				if slices.Contains(statuses, s.status) {
					all = append(all, SharePartition{Topic: t.name, TopicID: id, Index: int32(i)})
				}
			}
		}
	}
	return all
}

func (l *ledger) assignable(names []string) partitionSet {
	var all []partitionID
	for _, name := range names {
		if t := l.m.topics.byName[name]; t != nil && l.topics[t.ID] != nil {
			for i, s := range l.topics[t.ID].slots {
				if s.status == initialized {
					all = append(all, partitionID{t.ID, int32(i)})
				}
			}
		}
	}
	return setOf(all)
}

// progress reports whether partitions of subscribed topics are being initialized, and why one cannot be.
func (l *ledger) progress(names []string) (pending bool, refused *failure) {
	for _, name := range names {
		pending, refused = pending || l.pending[name], cmp.Or(refused, l.refused[name])
	}
	return pending, refused
}
