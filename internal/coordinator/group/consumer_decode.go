package group

import (
	"bytes"
	"time"
)

// consumerFormats are the records of a consumer group (consumer_record.go).
var consumerFormats = map[int16]recordFormat{
	keyEpoch:       {decode: decodeEpoch},
	keyTopics:      {decode: func(*reader) any { return nil }},
	keyMember:      {named: true, decode: decodeConsumer},
	keyTargetEpoch: {decode: decodeEpoch},
	keyTarget:      {named: true, decode: decodeTarget},
	keyCurrent:     {named: true, decode: decodeCurrent},
	keyPattern:     {named: true, decode: decodePattern},
}

// storedEpoch is the value of keyEpoch, with the hash, or of keyTargetEpoch, with the time.
type storedEpoch struct {
	epoch  int32
	tagged int64
}

// storedMember is the value of keyMember.
type storedMember struct {
	profile
	names []string
	regex string
}

// storedCurrent is the value of keyCurrent.
type storedCurrent struct {
	epoch, previous    int32
	progress           progress
	assigned, revoking partitionSet
	since              map[partitionID]int32 // the epoch in which the member got each of them
}

// storedPattern is the value of keyPattern.
type storedPattern struct {
	topics   []string
	resolved time.Time
}

// decodeEpoch returns a storedEpoch.
func decodeEpoch(r *reader) any {
	stored := storedEpoch{epoch: r.int32()}
	r.tag(func(r *reader) { stored.tagged = r.int64() })
	return stored
}

// decodeConsumer returns a storedMember.
func decodeConsumer(r *reader) any {
	var stored storedMember
	stored.instance = r.string()
	stored.rack = r.string()
	stored.client.ID = r.string()
	stored.client.Host = r.string()
	stored.names = sortedNames(r.strings())
	stored.regex = r.string()
	stored.rebalanceTimeout = millis(r.int32())
	stored.assignor = r.string()
	r.tag(func(r *reader) { stored.classic = decodeClassicProfile(r) })
	return stored
}

// decodeClassicProfile returns nil if the structure is null. One without protocols is an error in r.
func decodeClassicProfile(r *reader) *classicProfile {
	const minProtocolBytes = 3
	if present := r.int8() > 0; !present {
		return nil
	}
	p := &classicProfile{sessionTimeout: millis(r.int32())}
	for n := r.count(minProtocolBytes); n > 0 && r.err == nil; n-- {
		p.protocols = append(p.protocols, protocol{name: r.string(), metadata: bytes.Clone(r.bytes())})
		r.tags(nil)
	}
	if len(p.protocols) == 0 {
		r.fail()
	}
	r.tags(nil)
	return p
}

// decodeTarget returns a partitionSet.
func decodeTarget(r *reader) any {
	target := r.partitions(nil, 0)
	r.tags(nil)
	return target
}

// decodeCurrent returns a storedCurrent.
func decodeCurrent(r *reader) any {
	stored := storedCurrent{since: make(map[partitionID]int32)}
	stored.epoch = r.int32()
	stored.previous = r.int32()
	stored.progress = progress(r.int8())
	stored.assigned = r.partitions(stored.since, stored.epoch)
	stored.revoking = r.partitions(stored.since, stored.epoch)
	r.tags(nil)
	return stored
}

// decodePattern returns a storedPattern.
func decodePattern(r *reader) any {
	topics := r.strings()
	r.int64() // the version of Kafka's metadata
	resolved := r.int64()
	r.tags(nil)
	return storedPattern{topics: sortedNames(topics), resolved: time.UnixMilli(resolved)}
}

// partitions also notes their epochs in since, unless that is nil. Those without one get epoch.
func (r *reader) partitions(since map[partitionID]int32, epoch int32) partitionSet {
	var list []partitionID
	for n := r.count(minTopicBytes); n > 0 && r.err == nil; n-- {
		topic, indexes := r.uuid(), r.int32s()
		var epochs []int32
		r.tag(func(r *reader) { epochs = r.int32s() })
		for i, index := range indexes {
			p := partitionID{topic, index}
			list = append(list, p)
			switch {
			case since == nil:
			case len(epochs) == len(indexes):
				since[p] = epochs[i]
			default:
				since[p] = epoch
			}
		}
	}
	return setOf(list)
}
