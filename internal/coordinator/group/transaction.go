package group

import (
	"errors"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Transaction names a producer's transaction, with the number that its coordinator gave it.
type Transaction struct {
	ProducerID int64
	Epoch      int16
	Number     int64
}

// TxnCommit is TxnOffsetCommit for Handle. It is answered with an OffsetCommitResponse, and its
// offsets count from EndTransaction on.
type TxnCommit struct {
	*kmsg.OffsetCommitRequest
	Transaction Transaction
}

// undecided is an offset in an open transaction. As for compaction, the order of the offsets in
// the log decides between them, not that of the markers.
type undecided struct {
	committed
	producer int64
	// superseded is set once a later offset in the log counts.
	superseded bool
}

// heldOffset is where a producer has an undecided offset.
type heldOffset struct {
	group *group
	topicPartition
	slot *offset
}

// count makes an offset the one that is fetched, in the place of all before it in the log.
func (o *offset) count(c committed, before []undecided) {
	o.committed, o.known = c, true
	for i := range before {
		before[i].superseded = true
	}
}

// holdOffset notes an offset that the log has in an open transaction.
func (m *Machine) holdOffset(producer int64, at heldOffset, c committed) {
	others := slices.DeleteFunc(at.slot.undecided, func(u undecided) bool { return u.producer == producer })
	if len(others) == len(at.slot.undecided) {
		m.undecided[producer] = append(m.undecided[producer], at)
	}
	at.slot.undecided = append(others, undecided{committed: c, producer: producer})
	at.group.countOffset(at.slot)
}

// LoadUndecided is Load for a record of a producer's open transaction.
func (m *Machine) LoadUndecided(rec Record, producer int64) error {
	r := reader{src: rec.Key}
	version, name, topic, partition := r.int16(), r.string(), r.string(), r.int32()
	if r.err != nil || version != keyOffset {
		return errors.New("a transaction has a record that is no offset")
	}
	c, err := readOffset(rec.Value)
	if err != nil {
		return err
	}
	g := m.openForLoad(name)
	m.holdOffset(producer, heldOffset{g, topicPartition{topic, partition}, g.slot(topic, partition)}, c)
	return nil
}

// EndTransaction takes in a marker, after the outcomes of all Writes before it in the log.
func (m *Machine) EndTransaction(producer int64, commit bool) {
	for _, at := range m.undecided[producer] {
		o := at.slot
		i := slices.IndexFunc(o.undecided, func(u undecided) bool { return u.producer == producer })
		if i < 0 {
			continue // it was deleted
		}
		if u := o.undecided[i]; commit && !u.superseded {
			m.stats.Commits++
			o.count(u.committed, o.undecided[:i])
		}
		o.undecided = slices.Delete(o.undecided, i, i+1)
		if o.unused() {
			at.group.drop(at.topic, at.partition)
		} else {
			at.group.countOffset(o)
		}
	}
	delete(m.undecided, producer)
}
