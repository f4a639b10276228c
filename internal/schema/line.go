package schema

import (
	"bytes"
	"encoding/json"
	"fmt"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/raftsman/raftsman/internal/base/textio"
)

// Line is a record as consume --format json and the console's export write it.
// Bytes that are not UTF-8 are in the base64 fields, so that nothing is lost.
type Line struct {
	Topic       string       `json:"topic"`
	Partition   int32        `json:"partition"`
	Offset      int64        `json:"offset"`
	Timestamp   string       `json:"timestamp"`
	Key         *string      `json:"key"`
	KeyBase64   []byte       `json:"key_base64,omitempty"`
	Value       *string      `json:"value"`
	ValueBase64 []byte       `json:"value_base64,omitempty"`
	Headers     []LineHeader `json:"headers,omitempty"`
}

// decodedLine is a Line whose key or value has a schema, and so may be any JSON.
type decodedLine struct {
	Topic       string       `json:"topic"`
	Partition   int32        `json:"partition"`
	Offset      int64        `json:"offset"`
	Timestamp   string       `json:"timestamp"`
	Key         any          `json:"key"`
	KeyBase64   []byte       `json:"key_base64,omitempty"`
	KeySchema   *LineSchema  `json:"key_schema,omitempty"`
	KeyError    string       `json:"key_error,omitempty"`
	Value       any          `json:"value"`
	ValueBase64 []byte       `json:"value_base64,omitempty"`
	ValueSchema *LineSchema  `json:"value_schema,omitempty"`
	ValueError  string       `json:"value_error,omitempty"`
	Headers     []LineHeader `json:"headers,omitempty"`
}

// LineHeader is a header in a Line.
type LineHeader struct {
	Key         string  `json:"key"`
	Value       *string `json:"value"`
	ValueBase64 []byte  `json:"value_base64,omitempty"`
}

// LineSchema names the schema of a decoded key or value, so that produce can encode it again.
type LineSchema struct {
	Format  string `json:"format,omitempty"`
	ID      int32  `json:"id,omitempty"`
	GUID    string `json:"guid,omitempty"`
	Message string `json:"message,omitempty"`
}

// NewLine returns a record as it is stored.
func NewLine(r *kgo.Record) Line {
	j := Line{
		Topic: r.Topic, Partition: r.Partition, Offset: r.Offset,
		Timestamp: r.Timestamp.UTC().Format("2006-01-02T15:04:05.000Z07:00"),
	}
	j.Key, j.KeyBase64 = textOrBinary(r.Key)
	j.Value, j.ValueBase64 = textOrBinary(r.Value)
	for _, h := range r.Headers {
		value, raw := textOrBinary(h.Value)
		j.Headers = append(j.Headers, LineHeader{h.Key, value, raw})
	}
	return j
}

// Append appends the line and a newline. It takes the results of Decode by Part, and a zero Result
// leaves its part as stored.
func (j Line) Append(b []byte, decoded [2]Result) []byte {
	var object any = j
	d := decodedLine{Topic: j.Topic, Partition: j.Partition, Offset: j.Offset, Timestamp: j.Timestamp, Headers: j.Headers}
	d.Key, d.KeyBase64, d.KeySchema, d.KeyError = lineFields(j.Key, j.KeyBase64, decoded[Key])
	d.Value, d.ValueBase64, d.ValueSchema, d.ValueError = lineFields(j.Value, j.ValueBase64, decoded[Value])
	hasJSON := d.KeySchema != nil || d.ValueSchema != nil
	if hasJSON || d.KeyError != "" || d.ValueError != "" {
		object = d
	}
	var line bytes.Buffer
	enc := json.NewEncoder(&line)
	enc.SetEscapeHTML(!hasJSON) // decoded JSON keeps its text
	if err := enc.Encode(object); err != nil {
		panic(fmt.Sprintf("BUG: encode record: %v", err)) // numbers, strings and valid JSON
	}
	b = append(b, textio.PrintableJSON(bytes.TrimSpace(line.Bytes()))...)
	return append(b, '\n')
}

// lineFields returns what a decodedLine says about a key or value.
func lineFields(text *string, stored []byte, d Result) (content any, binary []byte, s *LineSchema, reason string) {
	switch {
	case d.JSON != nil:
		return json.RawMessage(d.JSON), nil, &LineSchema{d.Format, int32(d.ID), d.GUID, d.Message}, ""
	case d.Err != nil:
		reason = d.Err.Error()
	}
	return text, stored, nil, reason
}

// textOrBinary gives bytes as a string, or as they are if they are none; neither when
// there are no bytes at all.
func textOrBinary(b []byte) (*string, []byte) {
	switch {
	case b == nil:
		return nil, nil
	case !utf8.Valid(b):
		return nil, b
	}
	s := string(b)
	return &s, nil
}
