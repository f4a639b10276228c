package kafkacmd

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"

	"github.com/raftsman/raftsman/internal/base/suggest"
	"github.com/raftsman/raftsman/internal/base/textio"
	"github.com/raftsman/raftsman/internal/cli/output"
	"github.com/raftsman/raftsman/internal/schema"
)

// typedRecord is a line of --format json: what schema.AppendLine writes, or what people write in its place.
// Its raw fields are parts of the line.
type typedRecord struct {
	Partition, Timestamp, Headers json.RawMessage
	Key, KeyBase64                json.RawMessage
	Value, ValueBase64            json.RawMessage
	decodeNotes
}

// decodeNotes are what consume --decode adds to a line.
type decodeNotes struct {
	KeySchema   *schema.LineSchema `json:"key_schema"`
	KeyError    string             `json:"key_error"`
	ValueSchema *schema.LineSchema `json:"value_schema"`
	ValueError  string             `json:"value_error"`
}

// storedNames are the names for which stored has a field, in order.
var storedNames = []string{"headers", "key", "key_base64", "partition", "timestamp", "value", "value_base64"}

// stored returns the field with a name in lower case, or nil.
func (j *typedRecord) stored(name string) *json.RawMessage {
	switch name {
	case "headers":
		return &j.Headers
	case "key":
		return &j.Key
	case "key_base64":
		return &j.KeyBase64
	case "partition":
		return &j.Partition
	case "timestamp":
		return &j.Timestamp
	case "value":
		return &j.Value
	case "value_base64":
		return &j.ValueBase64
	}
	return nil
}

// note returns the field of decodeNotes with a name in lower case, or nil.
func (n *decodeNotes) note(name string) any {
	switch name {
	case "key_schema":
		return &n.KeySchema
	case "key_error":
		return &n.KeyError
	case "value_schema":
		return &n.ValueSchema
	case "value_error":
		return &n.ValueError
	}
	return nil
}

// member is a name and a value of a JSON object.
type member struct{ name, value []byte }

// kcatRecord matches a line of kcat -J. Its strings hold a record's bytes, which need not be UTF-8.
var kcatRecord = regexp.MustCompile(`^\{"topic":"[^"]*","partition":\d+,"offset":\d+,"tstype":"`)

// decodeRecord reads a JSON object, also with kcat's names. It refuses a field whose content would not be stored.
// Names match in any case, and the last of equal ones counts.
func decodeRecord(line []byte) (*typedRecord, error) {
	text, err := textio.JSONText(line)
	unchanged := err == nil && bytes.HasPrefix(line, text)
	if !unchanged && kcatRecord.Match(line) && json.Valid(line) {
		text = line
	} else if err != nil {
		return nil, err
	}
	j := new(typedRecord)
	others := make([]member, 0, 8)
	foreign := false // a name is none that consume writes
	err = textio.EachMember(text, func(name, value []byte) error {
		lower := strings.ToLower(string(name))
		if field := j.stored(lower); field != nil {
			*field = value
			return nil
		}
		if lower == "topic" || lower == "offset" {
			return nil
		}
		others = append(others, member{name: name, value: value})
		if note := j.note(lower); note != nil {
			return json.Unmarshal(value, note)
		}
		foreign = true
		return nil
	})
	switch {
	case err != nil:
		return nil, cmp.Or(textio.Unmarshal(line, new(decodeNotes)), err) // which says where and why
	case foreign:
		return j, j.adopt(others)
	}
	return j, nil
}

// adopt takes the members that other programs write in place of ours.
func (j *typedRecord) adopt(others []member) error {
	slices.Reverse(others)
	slices.SortStableFunc(others, func(a, b member) int { return bytes.Compare(a.name, b.name) })
	others = slices.CompactFunc(others, func(a, b member) bool { return bytes.Equal(a.name, b.name) })
	var unknown []string
	for _, m := range others {
		switch lower := strings.ToLower(string(m.name)); {
		case slices.Contains([]string{"tstype", "broker", "key_schema_id", "value_schema_id"}, lower):
		case lower == "payload" && j.Value != nil && isNull(j.Value) && !isNull(m.value):
			return fmt.Errorf(`it has both "value":null, which is a tombstone, and %q: keep one`, m.name)
		case lower == "payload" && isNull(j.Value):
			j.Value = m.value
		case lower == "ts" && j.Timestamp == nil:
			j.Timestamp = m.value
		case lower == "payload_error" && isNull(j.Value), lower == "key_error" && isNull(j.Key) && isNull(j.KeyBase64):
			return fmt.Errorf("it has %q in place of the data; export the record again without decoding it", m.name)
		case j.note(lower) == nil:
			unknown = append(unknown, string(m.name))
		}
	}
	return j.refuseUnknown(unknown)
}

func (j *typedRecord) refuseUnknown(names []string) error {
	for _, name := range names {
		if meant := suggest.NearestName(strings.ToLower(name), storedNames); meant != "" && *j.stored(meant) == nil {
			return fmt.Errorf("unknown field %q; did you mean %q?", name, meant)
		}
	}
	switch {
	case len(names) == 0:
		return nil
	case j.lacksValue():
		return fmt.Errorf(`unknown field %.60q, and no "value"; a record has key, value, headers and timestamp; to store whole lines, leave out --format json`, names[0])
	default:
		return fmt.Errorf(`unknown field %.60q, which would not be stored; a record has key, value, headers and timestamp; remove the field, or leave out --format json to store whole lines`, names[0])
	}
}

func (j *typedRecord) lacksValue() bool { return j.Value == nil && isNull(j.ValueBase64) }

// inputWarnings prints each warning once, with the first line that causes it.
type inputWarnings struct {
	out     io.Writer // nil discards them
	line    int64     // being parsed
	printed []string
}

func (w *inputWarnings) add(text string) {
	if w.out == nil || slices.Contains(w.printed, text) {
		return
	}
	output.Warnf(w.out, "line %d: %s", w.line, text)
	w.printed = append(w.printed, text)
}
