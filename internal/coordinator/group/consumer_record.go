package group

import (
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kbin"
)

// The keys of a KIP-848 group. All values have version 0, which is flexible.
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

// unsaved is what has changed in a KIP-848 group since its last flush.
type unsaved struct {
	epoch    bool
	members  []*consumer
	gone     []string // member ids
	patterns []string
	stray    [][]byte // keys in the log that belong to nothing
	classic  bool     // the log has a classic record of the group
}

func (c *consumerGroup) changed(x *consumer, kinds recordKinds) {
	if x.unsaved == 0 {
		c.unsaved.members = append(c.unsaved.members, x)
	}
	x.unsaved |= kinds
}

// takeUnsaved encodes what has changed, in an order that is safe to load from any prefix: members
// are deleted before others get their partitions, and targets precede the members' epochs.
func (g *group) takeUnsaved() (all []Record) {
	c := g.consumers
	u := c.unsaved
	c.unsaved = unsaved{}
	u.members = slices.DeleteFunc(u.members, func(x *consumer) bool { return c.members[x.id] != x })
	u.patterns = sortedNames(u.patterns)
	add := func(value []byte, kind int16, names ...string) {
		all = append(all, Record{consumerKey(kind, g.name, names...), value})
	}
	each := func(kind recordKinds, key int16, value func(*consumer) []byte) {
		for _, x := range u.members {
			if x.unsaved&kind != 0 {
				add(value(x), key, x.id)
			}
		}
	}
	for _, key := range u.stray {
		all = append(all, Record{Key: key})
	}
	if u.epoch {
		add(epochValue(g.generation, c.inputs), keyEpoch)
	}
	for _, id := range u.gone {
		all = append(all, memberTombstones(g.name, id)...)
	}
	for _, text := range u.patterns {
		if p := c.patterns[text]; p != nil {
			add(p.value(), keyPattern, text)
		}
	}
	each(memberRecord, keyMember, (*consumer).memberValue)
	each(targetRecord, keyTarget, func(x *consumer) []byte { return endStruct(appendPartitions(newValue(), x.target, nil)) })
	if u.epoch {
		add(epochValue(g.generation, g.changed), keyTargetEpoch)
	}
	each(currentRecord, keyCurrent, c.currentValue)
	for _, text := range u.patterns {
		if c.patterns[text] == nil {
			add(nil, keyPattern, text)
		}
	}
	if u.classic {
		all = append(all, Record{Key: groupKey(g.name)})
	}
	for _, x := range u.members {
		x.unsaved = 0
	}
	return all
}

// consumerTombstones delete a KIP-848 group. From the first on, the other records are stray.
func (g *group) consumerTombstones() []Record {
	all := []Record{{Key: consumerKey(keyEpoch, g.name)}, {Key: consumerKey(keyTargetEpoch, g.name)}}
	for _, x := range g.consumers.sorted() {
		all = append(all, memberTombstones(g.name, x.id)...)
	}
	for _, text := range slices.Sorted(maps.Keys(g.consumers.patterns)) {
		all = append(all, Record{Key: consumerKey(keyPattern, g.name, text)})
	}
	return all
}

func memberTombstones(group, id string) []Record {
	return []Record{{Key: consumerKey(keyMember, group, id)}, {Key: consumerKey(keyTarget, group, id)}, {Key: consumerKey(keyCurrent, group, id)}}
}

func consumerKey(kind int16, group string, names ...string) []byte {
	key := kbin.AppendString(kbin.AppendInt16(nil, kind), storable(group))
	for _, name := range names {
		key = kbin.AppendString(key, storable(name))
	}
	return key
}

func newValue() []byte { return make([]byte, 2, 64) }

// endStruct ends a structure without tagged fields.
func endStruct(b []byte) []byte { return append(b, 0) }

// endTagged ends a structure with the tagged field 0.
func endTagged(b, field []byte) []byte {
	return append(kbin.AppendUvarint(append(b, 1, 0), uint32(len(field))), field...)
}

// epochValue is the value of keyEpoch and of keyTargetEpoch.
func epochValue(epoch int32, tagged int64) []byte {
	return endTagged(kbin.AppendInt32(newValue(), epoch), kbin.AppendInt64(nil, tagged))
}

func (p *pattern) value() []byte {
	const version = 0 // of Kafka's metadata
	return endStruct(kbin.AppendInt64(kbin.AppendInt64(appendStrings(newValue(), p.topics), version), p.resolved.UnixMilli()))
}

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

func (c *consumerGroup) currentValue(x *consumer) []byte {
	b := kbin.AppendInt32(kbin.AppendInt32(newValue(), x.epoch), x.previous)
	b = kbin.AppendInt8(b, int8(x.progress))
	return endStruct(appendPartitions(appendPartitions(b, x.assigned, c.owners), x.revoking, c.owners))
}

// appendPartitions adds the epochs of the partitions if it is given their owners.
func appendPartitions(b []byte, s partitionSet, owners map[partitionID]ownership) []byte {
	var body []byte
	topics := 0
	for topic, indexes := range s.byTopic() {
		topics++
		if body = appendInt32s(append(body, topic[:]...), indexes); owners == nil {
			body = endStruct(body)
			continue
		}
		epochs := make([]int32, len(indexes))
		for i, index := range indexes {
			epochs[i] = owners[partitionID{topic, index}].since
		}
		body = endTagged(body, appendInt32s(nil, epochs))
	}
	return append(kbin.AppendCompactArrayLen(b, topics), body...)
}

func appendInt32s(b []byte, list []int32) []byte {
	b = kbin.AppendCompactArrayLen(b, len(list))
	for _, n := range list {
		b = kbin.AppendInt32(b, n)
	}
	return b
}

func appendString(b []byte, s string) []byte { return kbin.AppendCompactString(b, storable(s)) }

// appendOptional appends null for an empty string.
func appendOptional(b []byte, s string) []byte {
	return kbin.AppendCompactNullableString(b, orNull(storable(s)))
}

func appendStrings(b []byte, list []string) []byte {
	b = kbin.AppendCompactArrayLen(b, len(list))
	for _, s := range list {
		b = appendString(b, s)
	}
	return b
}
