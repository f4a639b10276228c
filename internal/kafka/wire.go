package kafka

import (
	"github.com/twmb/franz-go/pkg/kbin"

	"github.com/raftsman/raftsman/internal/kafka/backend"
)

// encoder appends Kafka primitives for the responses that are written by
// hand. Its strings must not exceed MaxString.
type encoder struct {
	b        []byte
	flexible bool
}

func (e *encoder) i16(v int16) { e.b = kbin.AppendInt16(e.b, v) }
func (e *encoder) i32(v int32) { e.b = kbin.AppendInt32(e.b, v) }
func (e *encoder) i64(v int64) { e.b = kbin.AppendInt64(e.b, v) }

func (e *encoder) uuid(v [16]byte) { e.b = append(e.b, v[:]...) }

func (e *encoder) str(v string) {
	if e.flexible {
		e.b = kbin.AppendCompactString(e.b, v)
	} else {
		e.b = kbin.AppendString(e.b, v)
	}
}

func (e *encoder) nullableStr(v *string) {
	if e.flexible {
		e.b = kbin.AppendCompactNullableString(e.b, v)
	} else {
		e.b = kbin.AppendNullableString(e.b, v)
	}
}

// count starts an array of n elements; n < 0 is null.
func (e *encoder) count(n int) {
	if e.flexible {
		e.b = kbin.AppendUvarint(e.b, uint32(n+1))
	} else {
		e.i32(int32(n))
	}
}

// noTags ends a structure.
func (e *encoder) noTags() { e.tags(0) }

// tags starts the tags that end a structure.
func (e *encoder) tags(n int) {
	if e.flexible {
		e.b = kbin.AppendUvarint(e.b, uint32(n))
	}
}

// leaderHint is who leads now, for clients that asked somebody else.
type leaderHint struct{ leader, epoch int32 }

var noHint = leaderHint{-1, -1}

// currentLeader writes the tag of a leader hint.
func (e *encoder) currentLeader(tag uint32, h leaderHint) {
	e.b = append(kbin.AppendUvarint(e.b, tag), 9) // its size
	e.i32(h.leader)
	e.i32(h.epoch)
	e.noTags()
}

// endTags ends a response: tag 0 has the addresses of the hinted leaders.
func (e *encoder) endTags(nodes []backend.Broker) {
	if len(nodes) == 0 {
		e.noTags()
		return
	}
	in := encoder{flexible: true}
	in.brokers(nodes)
	e.tags(1)
	e.b = kbin.AppendUvarint(e.b, 0)
	e.b = kbin.AppendUvarint(e.b, uint32(len(in.b)))
	e.b = append(e.b, in.b...)
}

func (e *encoder) brokers(nodes []backend.Broker) {
	e.count(len(nodes))
	for _, n := range nodes {
		e.i32(n.ID)
		e.str(n.Host)
		e.i32(n.Port)
		e.nullableStr(rackOf(n))
		e.noTags()
	}
}

// failure writes an error code and its message.
func (e *encoder) failure(err error) {
	e.i16(codeOf(err))
	e.message(messageOf(err))
}

// message writes an error message, which may be too long.
func (e *encoder) message(v *string) { e.nullableStr(shortened(v)) }

func rackOf(b backend.Broker) *string {
	if b.Rack == "" {
		return nil
	}
	return &b.Rack
}
