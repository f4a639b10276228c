package peers

import (
	"bytes"
	"encoding/json"
	"slices"
	"strconv"

	"github.com/raftsman/raftsman/internal/raftnet/peercall"
)

// A node's failure sends every peer a record for each of its partitions. encoding/json would take most of
// the time until they know the new leaders, so messages in the form that json.Marshal writes bypass it.
var leadersCodec = peercall.Codec[leaderMessage]{Encode: peercall.JSON[leaderMessage]().Encode, Decode: decodeLeaders}

// decodeLeaders is json.Unmarshal. Neighbouring records may share their TopicID and InSync.
func decodeLeaders(msg []byte) (m leaderMessage, err error) {
	if m, ok := decodeAsEncoded(msg); ok {
		return m, nil
	}
	err = json.Unmarshal(msg, &m)
	return m, err
}

func decodeAsEncoded(msg []byte) (m leaderMessage, ok bool) {
	s := scanner{rest: msg}
	m.From = int32(s.number(`{"from":`, 31))
	var last leaderRecord
	var inSync []int32
	for more := s.cut(`,"leads":[`); more && !s.failed; more = s.cut(",") {
		rec := leaderRecord{subject: subject{TopicID: s.text(`{"topic_id":"`, last.TopicID)}}
		rec.Index, rec.Term = int32(s.number(`","partition":`, 31)), s.number(`,"term":`, 64)
		if rec.Leading = s.cut(`,"leading":true`); !rec.Leading {
			s.expect(`,"leading":false`)
		}
		if s.cut(`,"in_sync":[`) {
			for inSync = inSync[:0]; len(inSync) == 0 || s.cut(","); {
				inSync = append(inSync, int32(s.number("", 31)))
			}
			if rec.InSync = last.InSync; !slices.Equal(inSync, last.InSync) {
				rec.InSync = slices.Clone(inSync)
			}
			s.expect("]")
		}
		s.expect("}")
		m.Leads, last = append(m.Leads, rec), rec
	}
	return m, !s.failed && len(m.Leads) > 0 && string(s.rest) == "]}"
}

// A scanner reads compact JSON whose fields come in a known order.
type scanner struct {
	rest   []byte
	failed bool
}

func (s *scanner) cut(prefix string) bool {
	found := len(s.rest) >= len(prefix) && string(s.rest[:len(prefix)]) == prefix
	if found {
		s.rest = s.rest[len(prefix):]
	}
	return found
}

func (s *scanner) expect(prefix string) { s.failed = !s.cut(prefix) || s.failed }

// run reads a prefix, and then the bytes that belong to a value.
func (s *scanner) run(prefix string, belongs func(byte) bool) []byte {
	s.expect(prefix)
	n := 0
	for n < len(s.rest) && belongs(s.rest[n]) {
		n++
	}
	value := s.rest[:n]
	s.rest = s.rest[n:]
	return value
}

// number reads a prefix and an integer that is not negative.
func (s *scanner) number(prefix string, bits int) uint64 {
	digits := s.run(prefix, func(c byte) bool { return c >= '0' && c <= '9' })
	n, err := strconv.ParseUint(string(digits), 10, bits)
	s.failed = s.failed || err != nil || len(digits) > 1 && bytes.HasPrefix(digits, []byte("0"))
	return n
}

// text reads a prefix and a string without escapes. It returns same instead of an equal copy.
func (s *scanner) text(prefix, same string) string {
	value := s.run(prefix, func(c byte) bool { return c >= ' ' && c <= '~' && c != '"' && c != '\\' })
	if string(value) == same {
		return same
	}
	return string(value)
}
