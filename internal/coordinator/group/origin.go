package group

import (
	"math"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// originTag is raftsman's own tagged field in the value of an offset. It has the origin, unless that is 0.
const originTag = 10_000

// An origin says who last set a group's position in a topic: a mirror, or a client while the topic was
// mirrored in that generation. In all other cases it is 0. Only the low bits of a generation are kept.
type origin int16

const copied origin = -1

func (o origin) tags() (tags kmsg.Tags) {
	tags.Set(originTag, kbin.AppendInt16(nil, int16(o)))
	return tags
}

// clientOrigin returns the origin of what a client sets now.
func (m *Machine) clientOrigin(topic string) origin {
	if m.cfg.Generation == nil {
		return 0
	}
	return origin(m.cfg.Generation(topic) & math.MaxInt16)
}

// KeepOrigin, as the leader epoch of a committed offset, marks a correction by raftsman mirror recopy.
// That does not make the offset a client's own, so the mirror still replaces or removes it.
const KeepOrigin = math.MinInt32

// ownOffset reports whether a client has committed an offset since the topic began to be mirrored. The
// record of an offset with a time of expiry cannot have an origin, so it counts as a client's.
func (m *Machine) ownOffset(topic string, o *offset) bool {
	return o != nil && o.known && (o.expires >= 0 || o.origin == m.clientOrigin(topic))
}

// own is ownOffset for a share group's state in a topic.
func (l *ledger) own(topic [16]byte) bool {
	t := l.topics[topic]
	return t != nil && t.origin == l.m.clientOrigin(t.name)
}

func (l *ledger) setOrigin(topic [16]byte, o origin) {
	if t := l.topics[topic]; t != nil && t.origin != o {
		t.origin, l.unsaved = o, true
	}
}

// claim records that a client uses the state in some topics.
func (l *ledger) claim(topics ...string) {
	for _, name := range topics {
		if t := l.m.topics.byName[name]; t != nil {
			l.setOrigin(t.ID, l.m.clientOrigin(name))
		}
	}
}
