package group

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// The records of committed offsets. A key begins with its version, which says what it is about.
const (
	keyOffsetOld = 0
	keyOffset    = 1 // group, topic, partition; value: a committed offset

	// Values are written in the oldest version that holds what they say, so
	// that tools of any age can read the topic.
	valueOffsetExpiring = 1 // with a time of expiry, as OffsetCommit 2-4 asks for
	valueOffset         = 3
	valueOffsetTopicID  = 4

	newestOffsetValue = 4
)

// records encodes many records into few allocations.
type records struct {
	buf  []byte
	ends []int // of key, value, key, value, ...; a value that is empty is a tombstone
}

func (b *records) grow(n, size int) {
	b.buf = slices.Grow(b.buf, size)
	b.ends = slices.Grow(b.ends, 2*n)
}

func (b *records) tombstone(group, topic string, partition int32) {
	k := kmsg.OffsetCommitKey{Version: keyOffset, Group: group, Topic: topic, Partition: partition}
	b.buf = encoded(k.AppendTo(b.buf))
	b.ends = append(b.ends, len(b.buf), len(b.buf))
}

func (b *records) offset(group, topic string, partition int32, c *committed) {
	b.tombstone(group, topic, partition)
	v := kmsg.OffsetCommitValue{Version: valueOffset, Offset: c.offset, LeaderEpoch: c.epoch,
		Metadata: *c.metadata, CommitTimestamp: c.at, ExpireTimestamp: c.expires, TopicID: c.topicID}
	switch {
	case c.expires >= 0:
		v.Version = valueOffsetExpiring
	case c.origin != 0:
		v.Version, v.UnknownTags = valueOffsetTopicID, c.origin.tags()
	case c.topicID != [16]byte{}:
		v.Version = valueOffsetTopicID
	}
	b.buf = encoded(v.AppendTo(b.buf))
	b.ends[len(b.ends)-1] = len(b.buf)
}

func (b *records) done() []Record {
	out := make([]Record, len(b.ends)/2)
	from := 0
	for i := range out {
		key, value := b.ends[2*i], b.ends[2*i+1]
		out[i].Key = b.buf[from:key:key]
		if value > key {
			out[i].Value = b.buf[key:value:value]
		}
		from = value
	}
	return out
}

// IsOffset reports whether r stores or deletes a committed offset.
func (r Record) IsOffset() bool { return len(r.Key) >= 2 && r.Key[0] == 0 && r.Key[1] <= keyOffset }
