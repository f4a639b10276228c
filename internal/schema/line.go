package schema

import (
	"encoding/base64"
	"encoding/json/jsontext"
	"strconv"
	"time"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/raftsman/raftsman/internal/base/textio"
)

// LineSchema names the schema of a decoded key or value, so that produce can encode it again.
type LineSchema struct {
	Format  string `json:"format,omitempty"`
	ID      int32  `json:"id,omitempty"`
	GUID    string `json:"guid,omitempty"`
	Message string `json:"message,omitempty"`
}

// AppendLine appends a record and a newline, as consume --format json and the console's export write it. It takes
// the results of Decode by Part, and a zero Result leaves its part as stored.
//
// The members are topic, partition, offset, timestamp, key, value and, if there are any, headers. Bytes that are not
// UTF-8 are in key_base64 and value_base64, so that nothing is lost. A decoded key or value may be any JSON, and is
// followed by key_schema or value_schema. One that could not be decoded is followed by key_error or value_error.
func AppendLine(b []byte, r *kgo.Record, decoded [2]Result) []byte {
	start := len(b)
	b = appendQuoted(append(b, `{"topic":`...), r.Topic)
	b = strconv.AppendInt(append(b, `,"partition":`...), int64(r.Partition), 10)
	b = strconv.AppendInt(append(b, `,"offset":`...), r.Offset, 10)
	b = AppendTimestamp(append(b, `,"timestamp":"`...), r.Timestamp)
	b = appendPart(append(b, '"'), Key.String(), r.Key, &decoded[Key])
	b = appendPart(b, Value.String(), r.Value, &decoded[Value])
	if len(r.Headers) > 0 {
		b = AppendHeaders(append(b, `,"headers":`...), r.Headers)
	}
	b = append(b, '}')
	hasJSON := decoded[Key].JSON != nil || decoded[Value].JSON != nil
	b = textio.EscapeJSON(b, start, !hasJSON) // decoded JSON keeps its text
	return append(b, '\n')
}

// AppendTimestamp appends a time in UTC with milliseconds, as a line has it.
func AppendTimestamp(b []byte, t time.Time) []byte {
	b = t.UTC().AppendFormat(b, time.RFC3339) // several times as fast as any other layout
	millis := t.Nanosecond() / 1e6
	return append(b[:len(b)-len("Z")], '.', byte('0'+millis/100), byte('0'+millis/10%10), byte('0'+millis%10), 'Z')
}

// AppendHeaders appends the list of a line's headers.
func AppendHeaders(b []byte, headers []kgo.RecordHeader) []byte {
	b = append(b, '[')
	for i, h := range headers {
		if i > 0 {
			b = append(b, ',')
		}
		b = appendQuoted(append(b, `{"key":`...), h.Key)
		b = append(appendStored(b, "value", h.Value), '}')
	}
	return append(b, ']')
}

// appendPart appends the members that are about a key or value.
func appendPart(b []byte, name string, stored []byte, decoded *Result) []byte {
	if decoded.JSON != nil {
		b = append(appendName(b, name, ""), decoded.JSON...)
		return appendSchema(appendName(b, name, "_schema"), decoded)
	}
	b = appendStored(b, name, stored)
	if decoded.Err != nil {
		b = appendQuoted(appendName(b, name, "_error"), decoded.Err.Error())
	}
	return b
}

// appendSchema appends a LineSchema. What has been decoded always has a format.
func appendSchema(b []byte, decoded *Result) []byte {
	b = appendQuoted(append(b, `{"format":`...), decoded.Format)
	if decoded.ID != 0 {
		b = strconv.AppendInt(appendName(b, "id", ""), int64(decoded.ID), 10)
	}
	if decoded.GUID != "" {
		b = appendQuoted(appendName(b, "guid", ""), decoded.GUID)
	}
	if decoded.Message != "" {
		b = appendQuoted(appendName(b, "message", ""), decoded.Message)
	}
	return append(b, '}')
}

// appendStored appends a member with bytes as text. If they are none, it is null and another has them in base64.
func appendStored(b []byte, name string, stored []byte) []byte {
	b = appendName(b, name, "")
	switch {
	case stored == nil:
		return append(b, "null"...)
	case utf8.Valid(stored):
		return appendQuoted(b, stored)
	}
	b = appendName(append(b, "null"...), name, "_base64")
	return append(base64.StdEncoding.AppendEncode(append(b, '"'), stored), '"')
}

// appendName begins a member that is not its object's first.
func appendName(b []byte, name, suffix string) []byte {
	b = append(append(b, `,"`...), name...)
	return append(append(b, suffix...), `":`...)
}

// appendQuoted replaces bytes that are not UTF-8 with U+FFFD.
func appendQuoted[Text string | []byte](b []byte, text Text) []byte {
	b, _ = jsontext.AppendQuote(b, text) // it only reports what it has replaced
	return b
}
