package cluster

import (
	"bytes"
	"slices"
	"strconv"
	"sync"
)

// The controller writes the assignments of a shard's partitions as
//
//	{"topic_id":"ID",PLACEMENT,"slot":N}
//
// with the same few texts for PLACEMENT. So a node decodes each of those once, and the assignments share
// the result. Any other value takes the usual way.

const (
	beforeTopicID, beforeSlot = `{"topic_id":"`, `,"slot":`
	// maxRemembered bounds each map of remembered. A full one is emptied.
	maxRemembered = 8192
)

var remembered = struct {
	sync.Mutex
	placements map[string]Assignment // without TopicID and Slot
	names      map[string]string
}{placements: map[string]Assignment{}, names: map[string]string{}}

// decodeInShard returns a valid assignment that has the controller's form, which is compact JSON.
func decodeInShard(value []byte) (a Assignment, ok bool) {
	rest, begins := bytes.CutPrefix(value, []byte(beforeTopicID))
	id, rest, _ := bytes.Cut(rest, []byte(`",`))
	at := bytes.LastIndex(rest, []byte(beforeSlot))
	if !begins || at < 0 || len(id) == 0 || !isPlain(id) || len(value) > maxValue {
		return a, false
	}
	slot, end, isNumber := cutNumber(rest[at+len(beforeSlot):])
	if !isNumber || slot == 0 || slot != int64(uint32(slot)) || string(end) != "}" {
		return a, false
	}
	remembered.Lock()
	defer remembered.Unlock()
	if a, ok = remembered.placements[string(rest[:at])]; !ok {
		var err error
		if a, err = decode(value, (*Assignment).check); err != nil {
			return a, false
		}
		if again, _ := Encode(a); !bytes.Equal(again, value) { // so PLACEMENT has no other id or slot
			return a, false
		}
		a.Replicas, a.Initial, a.Former = slices.Clip(a.Replicas), slices.Clip(a.Initial), slices.Clip(a.Former)
		remember(remembered.placements, string(rest[:at]), a)
	}
	a.TopicID, a.Slot = sharedLocked(id), uint32(slot)
	return a, true
}

// sharedName returns one copy of equal names. A pass over all partitions then touches far less memory.
func sharedName(name string) string {
	remembered.Lock()
	defer remembered.Unlock()
	return sharedLocked([]byte(name))
}

func sharedLocked(text []byte) string {
	name, ok := remembered.names[string(text)]
	if !ok {
		name = string(text)
		remember(remembered.names, name, name)
	}
	return name
}

func remember[V any](m map[string]V, key string, v V) {
	if len(m) >= maxRemembered {
		clear(m)
	}
	m[key] = v
}

// isPlain reports whether a text is its own JSON encoding.
func isPlain[T string | []byte](text T) bool {
	for i := range len(text) {
		if c := text[i]; c < ' ' || c > '~' || c == '"' || c == '\\' {
			return false
		}
	}
	return true
}

// cutNumber reads a JSON integer that is not negative.
func cutNumber(text []byte) (n int64, rest []byte, ok bool) {
	rest = bytes.TrimLeft(text, "0123456789")
	digits := text[:len(text)-len(rest)]
	n, err := strconv.ParseInt(string(digits), 10, 64)
	return n, rest, err == nil && (digits[0] != '0' || len(digits) == 1)
}

// decodeAssignment is decode for the value of an assignment's key.
func decodeAssignment(it item) (a Assignment, err error) {
	a, ok := decodeInShard(it.value)
	if !ok {
		a, err = decode(it.value, (*Assignment).check)
		a.TopicID = sharedName(a.TopicID)
	}
	a.ModRevision = it.modRevision
	return a, err
}
