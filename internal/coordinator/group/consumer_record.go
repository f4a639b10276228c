package group

import (
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kbin"
)

// The keys of a consumer group. All values have version 0, which is flexible.
const (
	keyEpoch       = 3  // group; value: its epoch, and a hash of its topics
	keyTopics      = 4  // group; Kafka 4.0 stored the topics here. It is only ever deleted.
	keyMember      = 5  // group, member; value: what the member says of itself
	keyTargetEpoch = 6  // group; value: the epoch and time of the targets
	keyTarget      = 7  // group, member; value: its target
	keyCurrent     = 8  // group, member; value: its epoch and partitions
	keyPattern     = 16 // group, regular expression; value: the topics that it stands for
)

// recordKinds is a set of the records of a member.
type recordKinds uint8

const (
	memberRecord recordKinds = 1 << iota
	targetRecord
	currentRecord
	allRecords = memberRecord | targetRecord | currentRecord
)

// unsaved is what has changed in a consumer group since its last flush.
type unsaved struct {
	epoch    bool
	members  []*consumer
	removed  []string // member ids
	patterns []string
	stray    []Record // tombstones for keys in the log that belong to nothing
	classic  bool     // the log has a classic record of the group
}

// markUnsaved has the next flush store some records of a member.
func (g *consumerGroup) markUnsaved(x *consumer, kinds recordKinds) {
	if x.unsaved == 0 {
		g.unsaved.members = append(g.unsaved.members, x)
	}
	x.unsaved |= kinds
}

// takeUnsaved encodes what has changed, in an order that is safe to load from any prefix: members
// are deleted before others get their partitions, and targets precede the members' epochs.
func (g *consumerGroup) takeUnsaved() []Record {
	changes := g.unsaved
	g.unsaved = unsaved{}
	members := slices.DeleteFunc(changes.members, func(x *consumer) bool { return g.members[x.id] != x })
	patterns := sortedNames(changes.patterns)

	list := recordList{group: g.name, records: changes.stray}
	addMembers := func(kind recordKinds, key int16, encode func(*consumer) []byte) {
		for _, x := range members {
			if x.unsaved&kind != 0 {
				list.put(encode(x), key, x.id)
			}
		}
	}
	if changes.epoch {
		list.put(epochValue(g.generation, g.inputs), keyEpoch)
	}
	for _, id := range changes.removed {
		list.deleteConsumer(id)
	}
	for _, text := range patterns {
		if p := g.patterns[text]; p != nil {
			list.put(p.value(), keyPattern, text)
		}
	}
	addMembers(memberRecord, keyMember, (*consumer).memberValue)
	addMembers(targetRecord, keyTarget, func(x *consumer) []byte { return targetValue(x.target) })
	if changes.epoch {
		list.put(epochValue(g.generation, g.changed), keyTargetEpoch)
	}
	addMembers(currentRecord, keyCurrent, g.currentValue)
	for _, text := range patterns {
		if g.patterns[text] == nil {
			list.delete(keyPattern, text)
		}
	}
	if changes.classic {
		list.delete(keyGroup)
	}

	for _, x := range members {
		x.unsaved = 0
	}
	return list.records
}

// tombstones also deletes any members, for a downgrade. The main key goes first, so a load after an
// interruption deletes the other records too.
func (g *consumerGroup) tombstones() []Record {
	list := recordList{group: g.name}
	list.delete(keyEpoch)
	list.delete(keyTargetEpoch)
	for _, x := range g.sorted() {
		list.deleteConsumer(x.id)
	}
	for _, text := range slices.Sorted(maps.Keys(g.patterns)) {
		list.delete(keyPattern, text)
	}
	return list.records
}

// deleteConsumer adds the tombstones of a consumer group's member.
func (l *recordList) deleteConsumer(id string) {
	l.delete(keyMember, id)
	l.delete(keyTarget, id)
	l.delete(keyCurrent, id)
}

// epochValue is the value of keyEpoch and of keyTargetEpoch.
func epochValue(epoch int32, tagged int64) []byte {
	return endTagged(kbin.AppendInt32(newValue(), epoch), kbin.AppendInt64(nil, tagged))
}

// targetValue is the value of keyTarget.
func targetValue(target partitionSet) []byte {
	return endStruct(appendPartitions(newValue(), target, nil))
}

// value is the value of keyPattern.
func (p *pattern) value() []byte {
	const version = 0 // of Kafka's metadata
	b := appendStrings(newValue(), p.topics)
	b = kbin.AppendInt64(b, version)
	b = kbin.AppendInt64(b, p.resolved.UnixMilli())
	return endStruct(b)
}

// memberValue is the value of keyMember. A classic member's profile is its tagged field.
func (x *consumer) memberValue() []byte {
	b := appendOptional(newValue(), x.instance)
	b = appendOptional(b, x.rack)
	b = appendString(b, x.client.ID)
	b = appendString(b, x.client.Host)
	b = appendStrings(b, x.subscription.names)
	b = appendString(b, x.subscription.regex())
	b = kbin.AppendInt32(b, int32(x.rebalanceTimeout.Milliseconds()))
	b = appendOptional(b, x.assignor)
	if x.classic == nil {
		return endStruct(b)
	}
	const present = 1
	classic := kbin.AppendInt32([]byte{present}, int32(x.classic.sessionTimeout.Milliseconds()))
	classic = kbin.AppendCompactArrayLen(classic, len(x.classic.protocols))
	for _, p := range x.classic.protocols {
		classic = endStruct(kbin.AppendCompactBytes(appendString(classic, p.name), p.metadata))
	}
	return endTagged(b, endStruct(classic))
}

// currentValue is the value of keyCurrent.
func (g *consumerGroup) currentValue(x *consumer) []byte {
	b := kbin.AppendInt32(newValue(), x.epoch)
	b = kbin.AppendInt32(b, x.previous)
	b = kbin.AppendInt8(b, int8(x.progress))
	b = appendPartitions(b, x.assigned, g.owners)
	b = appendPartitions(b, x.revoking, g.owners)
	return endStruct(b)
}

// appendPartitions encodes partitions by topic. If it gets their owners, it adds the epoch since which each is owned.
func appendPartitions(b []byte, s partitionSet, owners map[partitionID]ownership) []byte {
	var body []byte
	topics := 0
	for topic, indexes := range s.byTopic() {
		topics++
		body = append(body, topic[:]...)
		body = appendInt32s(body, indexes)
		if owners == nil {
			body = endStruct(body)
			continue
		}
		epochs := make([]int32, len(indexes))
		for i, index := range indexes {
			epochs[i] = owners[partitionID{topic: topic, index: index}].since
		}
		body = endTagged(body, appendInt32s(nil, epochs))
	}
	return append(kbin.AppendCompactArrayLen(b, topics), body...)
}
