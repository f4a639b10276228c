package group

import (
	"math"

	"github.com/twmb/franz-go/pkg/kbin"
)

// Requests are refused if their strings do not fit into a record (maxName). storable and encoded stop
// one that was overlooked: kbin would leave it out, and kmsg's nil would be stored as a tombstone.
const bugLongString = "BUG: a string is too long for a record of a group"

func storable(s string) string {
	if len(s) > math.MaxInt16 {
		panic(bugLongString)
	}
	return s
}

func encoded(b []byte) []byte {
	if b == nil {
		panic(bugLongString)
	}
	return b
}

// recordKey encodes a key: its kind, the group, and any further names.
func recordKey(kind int16, group string, names ...string) []byte {
	key := kbin.AppendString(kbin.AppendInt16(nil, kind), storable(group))
	for _, name := range names {
		key = kbin.AppendString(key, storable(name))
	}
	return key
}

// recordList collects records of one group.
type recordList struct {
	group   string
	records []Record
}

// put adds a record. kind and names are as for recordKey.
func (l *recordList) put(value []byte, kind int16, names ...string) {
	l.records = append(l.records, Record{Key: recordKey(kind, l.group, names...), Value: value})
}

// delete adds a tombstone.
func (l *recordList) delete(kind int16, names ...string) { l.put(nil, kind, names...) }

// newValue begins a value of version 0, which is flexible.
func newValue() []byte { return make([]byte, 2, 64) }

// endStruct ends a structure without tagged fields.
func endStruct(b []byte) []byte { return append(b, 0) }

// endTagged ends a structure with the tagged field 0.
func endTagged(b, field []byte) []byte {
	return append(kbin.AppendUvarint(append(b, 1, 0), uint32(len(field))), field...)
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
