package group

import (
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kbin"

	"github.com/raftsman/raftsman/internal/model/share"
)

// The keys of a share group. All values have version 0, which is flexible.
const (
	keyShareMember      = 10 // group, member; value: its client and subscription
	keyShareEpoch       = 11 // group; value: its epoch
	keyShareTargetEpoch = 12 // as keyTargetEpoch
	keyShareTarget      = 13 // as keyTarget
	keyShareCurrent     = 14 // group, member; value: its epoch and partitions
	keyShareLedger      = 15 // group; value: the initializing, initialized and deleting topics
)

// ledgerTag is raftsman's own tagged field in the value of keyShareLedger. Kafka's fields cannot express
// all of a ledger, so they are written for its tools, and this one is loaded:
//
//	term int64 | counter int64 | topics × { id | name | bytes: status << 1 + fresh, for each partition }
//	| topics × origin int16, unless all are 0
const ledgerTag = 10_000

// takeUnsaved encodes what has changed, in an order that is safe to load from any prefix.
func (s *shareGroup) takeUnsaved() (all []Record) {
	if !s.newEpoch && !s.ledger.unsaved && len(s.unsaved) == 0 {
		return nil
	}
	add := func(value []byte, kind int16, names ...string) {
		all = append(all, Record{consumerKey(kind, s.g.name, names...), value})
	}
	ids := slices.Sorted(maps.Keys(s.unsaved))
	each := func(kind recordKinds, key int16, value func(*shareMember) []byte) {
		for _, id := range ids {
			if x := s.members[id]; x == nil {
				add(nil, key, id)
			} else if s.unsaved[id]&kind != 0 {
				add(endStruct(value(x)), key, id)
			}
		}
	}
	if s.newEpoch {
		const hash = 0 // of Kafka's metadata
		add(endStruct(kbin.AppendInt64(kbin.AppendInt32(newValue(), s.g.generation), hash)), keyShareEpoch)
	}
	if s.ledger.unsaved {
		add(s.ledger.value(), keyShareLedger)
	}
	each(memberRecord, keyShareMember, func(x *shareMember) []byte {
		b := appendOptional(newValue(), x.rack)
		return appendStrings(appendString(appendString(b, x.client.ID), x.client.Host), x.names)
	})
	each(targetRecord, keyShareTarget, func(x *shareMember) []byte { return appendPartitions(newValue(), x.target, nil) })
	if s.newEpoch {
		add(epochValue(s.g.generation, s.g.changed), keyShareTargetEpoch)
	}
	each(currentRecord, keyShareCurrent, func(x *shareMember) []byte {
		b := kbin.AppendInt32(kbin.AppendInt32(newValue(), x.epoch), x.previous)
		return appendPartitions(kbin.AppendInt8(b, int8(reconciled)), x.assigned, nil)
	})
	s.newEpoch, s.ledger.unsaved, s.unsaved = false, false, map[string]recordKinds{}
	return all
}

// shareTombstones delete a share group without members.
func shareTombstones(name string) []Record {
	return []Record{{Key: consumerKey(keyShareEpoch, name)}, {Key: consumerKey(keyShareTargetEpoch, name)}, {Key: consumerKey(keyShareLedger, name)}}
}

func (l *ledger) value() []byte {
	var lists [deleting + 1][][]byte // Kafka's, by status
	own := kbin.AppendInt64(kbin.AppendInt64(nil, int64(l.epoch.Term)), int64(l.epoch.Counter))
	own = kbin.AppendCompactArrayLen(own, len(l.topics))
	var origins []byte
	for _, id := range l.ids() {
		t := l.topics[id]
		origins = kbin.AppendInt16(origins, int16(t.origin))
		var indexes [deleting + 1][]int32
		packed := make([]byte, len(t.slots))
		for i, s := range t.slots {
			indexes[s.status] = append(indexes[s.status], int32(i))
			if packed[i] = byte(s.status) << 1; s.fresh {
				packed[i]++
			}
		}
		head := slices.Clip(appendString(id[:], t.name))
		own = kbin.AppendCompactBytes(append(own, head...), packed)
		for status, list := range indexes {
			if len(list) > 0 && slotStatus(status) == deleting {
				lists[status] = append(lists[status], endStruct(head))
			} else if len(list) > 0 {
				lists[status] = append(lists[status], endStruct(appendInt32s(head, list)))
			}
		}
	}
	if slices.ContainsFunc(origins, func(b byte) bool { return b != 0 }) {
		own = append(own, origins...)
	}
	b := newValue()
	for _, list := range lists[initializing:] {
		b = append(kbin.AppendCompactArrayLen(b, len(list)), slices.Concat(list...)...)
	}
	return append(kbin.AppendUvarint(kbin.AppendUvarint(append(b, 1), ledgerTag), uint32(len(own))), own...)
}

// storedLedger is the value of keyShareLedger.
type storedLedger struct {
	epoch  share.Epoch
	topics map[[16]byte]*ledgerTopic
}

// shareValue decodes the values that differ from those of a KIP-848 group.
func (r *reader) shareValue(kind int16) (v any) {
	switch kind {
	case keyShareMember:
		v = &shareMember{rack: r.string(), client: Client{ID: r.string(), Host: r.string()}, names: sortedNames(r.strings())}
	case keyShareEpoch:
		v = storedEpoch{r.int32(), r.int64()}
	case keyShareCurrent:
		epoch, previous, _ := r.int32(), r.int32(), r.take(1)
		v = storedCurrent{epoch: epoch, previous: previous, assigned: r.partitions(nil, 0)}
	case keyShareLedger:
		return r.ledger()
	}
	r.tags(nil)
	return v
}

func (r *reader) ledger() (l storedLedger) {
	for status := initializing; status <= deleting; status++ {
		for range r.count(18) {
			if _, _ = r.uuid(), r.rawString(); status != deleting {
				r.int32s()
			}
			r.tags(nil)
		}
	}
	r.tags(func(tag int, value []byte) {
		if tag != ledgerTag {
			return
		}
		own := reader{src: value, flexible: true}
		l = storedLedger{share.Epoch{Term: uint64(own.int64()), Counter: uint64(own.int64())}, map[[16]byte]*ledgerTopic{}}
		var ordered []*ledgerTopic
		for range own.count(18) {
			id, t := own.uuid(), &ledgerTopic{name: own.string()}
			for _, b := range own.bytes() {
				t.slots = append(t.slots, slot{status: slotStatus(b >> 1 & 3), fresh: b&1 != 0})
			}
			l.topics[id], ordered = t, append(ordered, t)
		}
		if len(own.src) > 0 {
			for _, t := range ordered {
				t.origin = origin(own.int16())
			}
		}
		r.err = own.err
	})
	return l
}

// restore takes from the staged records what belongs to the group.
func (s *shareGroup) restore(records staged) {
	epoch, _ := takeStaged[storedEpoch](records, keyShareEpoch, "")
	targets, _ := takeStaged[storedEpoch](records, keyShareTargetEpoch, "")
	stored, _ := takeStaged[storedLedger](records, keyShareLedger, "")
	s.g.generation, s.g.changed, s.ledger.epoch = max(epoch.epoch, 0), max(targets.tagged, 0), stored.epoch
	maps.Copy(s.ledger.topics, stored.topics)
	for _, k := range records.sorted() {
		if x, ok := records[k].(*shareMember); ok {
			delete(records, k)
			current, _ := takeStaged[storedCurrent](records, keyShareCurrent, k.name)
			x.target, _ = takeStaged[partitionSet](records, keyShareTarget, k.name)
			x.id, x.epoch, x.previous, x.assigned = k.name, current.epoch, current.previous, current.assigned
			s.add(x)
			x.unheard = true
			s.g.enter(stable)
		}
	}
	if targets.epoch == epoch.epoch && epoch.epoch > 0 { // the last assignment is complete
		s.review = ifTargetsChange
	}
	s.count()
}
