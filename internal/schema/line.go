package schema

import (
	"bytes"
	"encoding/json"
	"fmt"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/raftsman/raftsman/internal/textio"
)

// Line is a record as consume --format json and the console's export write it.
// Bytes that are not UTF-8 are in the base64 fields, so that nothing
// is lost. Key and Value are strings or null, or any JSON if they have a schema.
type Line struct {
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

// NewLine takes a record with the results of Decode, by Part. A zero Result leaves its part as stored.
func NewLine(r *kgo.Record, decoded [2]Result) Line {
	j := Line{
		Topic: r.Topic, Partition: r.Partition, Offset: r.Offset,
		Timestamp: r.Timestamp.UTC().Format("2006-01-02T15:04:05.000Z07:00"),
	}
	j.Key, j.KeyBase64, j.KeySchema, j.KeyError = lineFields(r.Key, decoded[Key])
	j.Value, j.ValueBase64, j.ValueSchema, j.ValueError = lineFields(r.Value, decoded[Value])
	for _, h := range r.Headers {
		value, raw := textOrBinary(h.Value)
		j.Headers = append(j.Headers, LineHeader{h.Key, value, raw})
	}
	return j
}

// Append appends the line and a newline.
func (j Line) Append(b []byte) []byte {
	var line bytes.Buffer
	enc := json.NewEncoder(&line)
	enc.SetEscapeHTML(j.KeySchema == nil && j.ValueSchema == nil) // decoded JSON keeps its text
	if err := enc.Encode(j); err != nil {
		panic(fmt.Sprintf("BUG: encode record: %v", err)) // numbers, strings and valid JSON
	}
	b = append(b, textio.PrintableJSON(bytes.TrimSpace(line.Bytes()))...)
	return append(b, '\n')
}

// lineFields returns what a Line says about a key or value.
func lineFields(stored []byte, d Result) (content any, binary []byte, s *LineSchema, reason string) {
	switch {
	case d.JSON != nil:
		return json.RawMessage(d.JSON), nil, &LineSchema{d.Format, int32(d.ID), d.GUID, d.Message}, ""
	case d.Err != nil:
		reason = d.Err.Error()
	}
	content, binary = textOrBinary(stored)
	return content, binary, nil, reason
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
