package group

import (
	"bytes"
	"fmt"
	"time"
)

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
	since              map[partitionID]int32
}

// storedPattern is the value of keyPattern.
type storedPattern struct {
	topics   []string
	resolved time.Time
}

// readConsumerValue decodes the value of a key of a KIP-848 or share group. That of keyTarget is a
// partitionSet, and that of keyTopics is not read.
func readConsumerValue(kind int16, value []byte) (v any, err error) {
	r := reader{src: value, flexible: true}
	if version := r.int16(); version != 0 {
		return nil, fmt.Errorf("value has version %d, and only 0 is known", version)
	}
	switch kind {
	case keyShareMember, keyShareEpoch, keyShareCurrent, keyShareLedger:
		v = r.shareValue(kind)
	case keyEpoch, keyTargetEpoch, keyShareTargetEpoch:
		e := storedEpoch{epoch: r.int32()}
		r.tag(func(r *reader) { e.tagged = r.int64() })
		v = e
	case keyMember:
		v = r.consumer()
	case keyTarget, keyShareTarget:
		v = r.partitions(nil, 0)
		r.tags(nil)
	case keyCurrent:
		c := storedCurrent{epoch: r.int32(), previous: r.int32(), since: make(map[partitionID]int32)}
		if b := r.take(1); b != nil {
			c.progress = progress(b[0])
		}
		c.assigned, c.revoking = r.partitions(c.since, c.epoch), r.partitions(c.since, c.epoch)
		r.tags(nil)
		v = c
	case keyPattern:
		topics, _, at := r.strings(), r.int64(), r.int64()
		r.tags(nil)
		v = storedPattern{sortedNames(topics), time.UnixMilli(at)}
	}
	return v, r.err
}

func (r *reader) consumer() (x storedMember) {
	x.instance, x.rack, x.client.ID, x.client.Host = r.string(), r.string(), r.string(), r.string()
	x.names, x.regex = sortedNames(r.strings()), r.string()
	x.rebalanceTimeout, x.assignor = millis(r.int32()), r.string()
	r.tag(func(r *reader) {
		if present := r.take(1); present == nil || int8(present[0]) <= 0 {
			return
		}
		x.classic = &classicProfile{sessionTimeout: millis(r.int32())}
		n := r.count(3)
		if n == 0 {
			r.take(-1)
		}
		for ; n > 0 && r.err == nil; n-- {
			x.classic.protocols = append(x.classic.protocols, protocol{r.string(), bytes.Clone(r.bytes())})
			r.tags(nil)
		}
		r.tags(nil)
	})
	return x
}

// partitions also notes their epochs in since, unless that is nil. Those without one get epoch.
func (r *reader) partitions(since map[partitionID]int32, epoch int32) partitionSet {
	var list []partitionID
	for n := r.count(18); n > 0 && r.err == nil; n-- {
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
