// Package tagged declares the tagged fields that raftsman adds to Kafka's requests and responses. They carry what its
// commands, backups, mirrors and gateways need, and the protocol has no field for. Kafka and earlier releases ignore
// the ones that they do not know, so a reader must expect each to be missing.
//
// table.go lists them all. To add one, add a line there and its golden bytes to table_test.go. A field's number and
// encoding never change, because nodes and commands of different releases meet.
//
// # Non-obvious
//
//   - franz-go drops the top-level tagged fields of a request that it splits or caches, such as DescribeConfigs and
//     Metadata. Wrap such a request in struct{ kmsg.Request }, or put the field on an element of the request.
//   - A value that Get returns may alias the message.
package tagged

import (
	"reflect"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// A Field is a tagged field with a value of type V, in the part M of a Kafka message.
type Field[M, V any] struct {
	Flag[M]
	codec codec[V]
}

// A Flag is a tagged field without a value, in the part M of a Kafka message.
type Flag[M any] struct {
	number uint32
	index  int // of UnknownTags among the fields of M
}

// A place is a number in a part of a message. No two fields may have the same.
type place struct {
	part   reflect.Type
	number uint32
}

// declared has the places of all fields, for the tests.
var declared []place

func flag[M any](number uint32) Flag[M] {
	part := reflect.TypeFor[M]()
	tags, ok := part.FieldByName("UnknownTags")
	if !ok {
		panic("BUG: " + part.Name() + " has no tagged fields")
	}
	declared = append(declared, place{part: part, number: number})
	return Flag[M]{number: number, index: tags.Index[0]}
}

func field[M, V any](number uint32, c codec[V]) Field[M, V] {
	return Field[M, V]{Flag: flag[M](number), codec: c}
}

func (f Flag[M]) tags(m *M) *kmsg.Tags {
	return reflect.ValueOf(m).Elem().Field(f.index).Addr().Interface().(*kmsg.Tags)
}

func (f Flag[M]) raw(m *M) (value []byte, found bool) {
	f.tags(m).Each(func(number uint32, b []byte) {
		if number == f.number {
			value = b
			found = true
		}
	})
	return value, found
}

// Mark adds the field with an empty value.
func (f Flag[M]) Mark(m *M) { f.tags(m).Set(f.number, nil) }

// In reports whether a message has the field, whatever its value is.
func (f Flag[M]) In(m *M) bool {
	_, found := f.raw(m)
	return found
}

// Set adds the field, or replaces its value.
func (f Field[M, V]) Set(m *M, value V) { f.tags(m).Set(f.number, f.codec.encode(value)) }

// Get returns the field's value. It returns the zero value and false if the field is missing or malformed.
func (f Field[M, V]) Get(m *M) (value V, ok bool) {
	encoded, found := f.raw(m)
	if found {
		value, ok = f.codec.decode(encoded)
	}
	if !ok {
		var zero V
		return zero, false
	}
	return value, true
}
