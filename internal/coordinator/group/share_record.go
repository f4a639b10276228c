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

// shareFormats are the records of a share group.
var shareFormats = map[int16]recordFormat{
	keyShareMember:      {named: true, decode: decodeShareMember},
	keyShareEpoch:       {decode: decodeShareEpoch},
	keyShareTargetEpoch: {decode: decodeEpoch},
	keyShareTarget:      {named: true, decode: decodeTarget},
	keyShareCurrent:     {named: true, decode: decodeShareCurrent},
	keyShareLedger:      {decode: decodeLedger},
}

// takeUnsaved encodes what has changed, in an order that is safe to load from any prefix.
func (g *shareGroup) takeUnsaved() []Record {
	if !g.newEpoch && !g.ledger.unsaved && len(g.unsaved) == 0 {
		return nil
	}
	list := recordList{group: g.name}
	ids := slices.Sorted(maps.Keys(g.unsaved))
	addMembers := func(kind recordKinds, key int16, encode func(*shareMember) []byte) {
		for _, id := range ids {
			switch x := g.members[id]; {
			case x == nil:
				list.delete(key, id)
			case g.unsaved[id]&kind != 0:
				list.put(encode(x), key, id)
			}
		}
	}
	if g.newEpoch {
		list.put(shareEpochValue(g.generation), keyShareEpoch)
	}
	if g.ledger.unsaved {
		list.put(g.ledger.value(), keyShareLedger)
	}
	addMembers(memberRecord, keyShareMember, (*shareMember).memberValue)
	addMembers(targetRecord, keyShareTarget, func(x *shareMember) []byte { return targetValue(x.target) })
	if g.newEpoch {
		list.put(epochValue(g.generation, g.changed), keyShareTargetEpoch)
	}
	addMembers(currentRecord, keyShareCurrent, (*shareMember).currentValue)

	g.newEpoch = false
	g.ledger.unsaved = false
	g.unsaved = make(map[string]recordKinds)
	return list.records
}

func (g *shareGroup) tombstones() []Record {
	list := recordList{group: g.name}
	list.delete(keyShareEpoch)
	list.delete(keyShareTargetEpoch)
	list.delete(keyShareLedger)
	return list.records
}

// shareEpochValue is the value of keyShareEpoch.
func shareEpochValue(epoch int32) []byte {
	const hash = 0 // of Kafka's metadata
	b := kbin.AppendInt32(newValue(), epoch)
	b = kbin.AppendInt64(b, hash)
	return endStruct(b)
}

// memberValue is the value of keyShareMember.
func (x *shareMember) memberValue() []byte {
	b := appendOptional(newValue(), x.rack)
	b = appendString(b, x.client.ID)
	b = appendString(b, x.client.Host)
	b = appendStrings(b, x.names)
	return endStruct(b)
}

// currentValue is the value of keyShareCurrent.
func (x *shareMember) currentValue() []byte {
	b := kbin.AppendInt32(newValue(), x.epoch)
	b = kbin.AppendInt32(b, x.previous)
	b = kbin.AppendInt8(b, int8(reconciled))
	b = appendPartitions(b, x.assigned, nil)
	return endStruct(b)
}

// value is the value of keyShareLedger: Kafka's lists of topics by status, and then the field ledgerTag.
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
			packed[i] = byte(s.status) << 1
			if s.fresh {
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

// decodeShareMember returns a *shareMember with the fields of keyShareMember.
func decodeShareMember(r *reader) any {
	x := new(shareMember)
	x.rack = r.string()
	x.client.ID = r.string()
	x.client.Host = r.string()
	x.names = sortedNames(r.strings())
	r.tags(nil)
	return x
}

// decodeShareEpoch returns a storedEpoch.
func decodeShareEpoch(r *reader) any {
	stored := storedEpoch{epoch: r.int32()}
	r.int64() // the hash of Kafka's metadata
	r.tags(nil)
	return stored
}

// decodeShareCurrent returns a storedCurrent.
func decodeShareCurrent(r *reader) any {
	var stored storedCurrent
	stored.epoch = r.int32()
	stored.previous = r.int32()
	r.int8() // the progress, which is always reconciled
	stored.assigned = r.partitions(nil, 0)
	r.tags(nil)
	return stored
}

// minTopicBytes is the least size of a topic in a stored list: its id and two lengths.
const minTopicBytes = 18

// decodeLedger returns a storedLedger. It skips Kafka's three lists of topics, and reads the field ledgerTag.
func decodeLedger(r *reader) any {
	for status := initializing; status <= deleting; status++ {
		for range r.count(minTopicBytes) {
			r.uuid()
			r.rawString()
			if status != deleting {
				r.int32s()
			}
			r.tags(nil)
		}
	}
	var stored storedLedger
	r.tags(func(tag int, value []byte) {
		if tag == ledgerTag {
			stored, r.err = decodeLedgerField(value)
		}
	})
	return stored
}

// decodeLedgerField decodes the format that is shown at ledgerTag.
func decodeLedgerField(value []byte) (storedLedger, error) {
	r := reader{src: value, flexible: true}
	stored := storedLedger{topics: make(map[[16]byte]*ledgerTopic)}
	stored.epoch.Term = uint64(r.int64())
	stored.epoch.Counter = uint64(r.int64())
	var ordered []*ledgerTopic
	for range r.count(minTopicBytes) {
		id := r.uuid()
		t := &ledgerTopic{name: r.string()}
		for _, packed := range r.bytes() {
			t.slots = append(t.slots, slot{status: slotStatus(packed >> 1 & 3), fresh: packed&1 != 0})
		}
		stored.topics[id] = t
		ordered = append(ordered, t)
	}
	if hasOrigins := len(r.src) > 0; hasOrigins {
		for _, t := range ordered {
			t.origin = origin(r.int16())
		}
	}
	return stored, r.err
}

// restoreShareGroup implements stagedType.restore. No request could name a share group without a name,
// so its records count as unused.
func restoreShareGroup(core *group, records staged) {
	if core.name == "" {
		return
	}
	g := newShareGroup(core)
	epoch := records.take[storedEpoch](keyShareEpoch, "")
	targetEpoch := records.take[storedEpoch](keyShareTargetEpoch, "")
	ledger := records.take[storedLedger](keyShareLedger, "")
	g.generation = max(epoch.epoch, 0)
	g.changed = max(targetEpoch.tagged, 0)
	g.ledger.epoch = ledger.epoch
	maps.Copy(g.ledger.topics, ledger.topics)

	for _, id := range records.names(keyShareMember) {
		x := records.take[*shareMember](keyShareMember, id)
		current := records.take[storedCurrent](keyShareCurrent, id)
		x.id = id
		x.epoch = current.epoch
		x.previous = current.previous
		x.assigned = current.assigned
		x.target = records.take[partitionSet](keyShareTarget, id)
		g.add(x)
		x.session.restored = true
		g.enter(stable)
	}
	if targetEpoch.epoch == epoch.epoch && epoch.epoch > 0 { // the last assignment is complete
		g.review = ifTargetsChange
	}
	g.memory.resize(&g.counted, g.size())
}
