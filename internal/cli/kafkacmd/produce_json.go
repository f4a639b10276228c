package kafkacmd

import (
	"bytes"
	"cmp"
	"encoding/json"
	"encoding/json/jsontext"
	"errors"
	"fmt"
	"math"
	"regexp"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/raftsman/raftsman/internal/base/textio"
	"github.com/raftsman/raftsman/internal/base/units"
)

type typedHeader struct {
	Key         string          `json:"key"`
	Value       json.RawMessage `json:"value"`
	ValueBase64 json.RawMessage `json:"value_base64"`
}

// parseJSON reads what appendJSON writes, and the records that kcat and rpk print.
func (p *produceFlags) parseJSON(line []byte) (*kgo.Record, error) {
	if !bytes.HasPrefix(bytes.TrimSpace(line), []byte("{")) {
		return nil, errors.New("it is not a JSON object")
	}
	j, err := decodeRecord(line)
	if syntax, ok := errors.AsType[*textio.JSONError](err); ok && syntax.Line > 1 {
		return nil, fmt.Errorf("in this record's %w", err)
	} else if err != nil {
		return nil, err
	}
	r := &kgo.Record{Partition: max(p.partition, 0)}
	if p.keepPartitions && !isNull(j.Partition) {
		n, err := units.ParseInt(strings.Trim(string(j.Partition), `"`))
		if r.Partition = int32(n); err != nil || n < 0 || n > math.MaxInt32 {
			return nil, fmt.Errorf("partition %.60s: it must be a partition's number, and must not be negative", j.Partition)
		}
	}
	if j.lacksValue() {
		return nil, errors.New(`it has no "value"; write "value":null for a tombstone, which deletes its key from a compacted topic`)
	}
	var errs [4]error
	r.Key, errs[0] = fieldBytes("key", j.Key, j.KeyBase64)
	r.Value, errs[1] = fieldBytes("value", j.Value, j.ValueBase64)
	r.Timestamp, errs[2] = timestamp(j.Timestamp, &p.warnings)
	r.Headers, errs[3] = headersOf(j.Headers)
	return r, cmp.Or(errs[:]...)
}

func isNull(raw json.RawMessage) bool { return len(raw) == 0 || string(raw) == "null" }

// escapes finds each escape of a JSON string, and captures half of a surrogate pair.
var escapes = regexp.MustCompile(`(?i)\\(?:ud[89ab]..\\ud[c-f]..|(ud[89a-f]..)|.)`)

// fieldBytes returns the content of a field or of its base64 form. If both have one, they must agree.
func fieldBytes(name string, raw, encoded json.RawMessage) ([]byte, error) {
	plain, err := plainBytes(name, raw)
	if err != nil || isNull(encoded) {
		return plain, err
	}
	var decoded []byte
	switch err := textio.Unmarshal(encoded, &decoded); {
	case err != nil:
		return nil, fmt.Errorf("%s_base64: %w", name, err)
	case isNull(raw):
		return decoded, nil
	case len(decoded) > 0 && !bytes.Equal(plain, decoded):
		return nil, fmt.Errorf("it has both %s and %[1]s_base64, and they differ: keep one", name)
	}
	return plain, nil
}

// plainBytes returns a copy of a string's content, and of the JSON text of anything else.
func plainBytes(name string, raw json.RawMessage) ([]byte, error) {
	switch {
	case isNull(raw):
		return nil, nil
	case raw[0] != '"':
		return bytes.Clone(raw), nil
	}
	text, err := jsontext.AppendUnquote(nil, raw)
	switch {
	case err == nil:
		return text, nil
	case !utf8.Valid(raw):
		return binaryString(raw), nil
	}
	for _, m := range escapes.FindAllSubmatch(raw, -1) {
		if m[1] != nil {
			return nil, fmt.Errorf("%s has %s, half of a surrogate pair, which is no character; put binary data in %[1]s_base64", name, m[0])
		}
	}
	return nil, err
}

// binaryString returns the content of a well-formed JSON string, and keeps bytes that are not UTF-8.
func binaryString(raw json.RawMessage) []byte {
	return anyEscape.ReplaceAllFunc(raw[1:len(raw)-1], func(escape []byte) []byte {
		return textio.Unquote(slices.Concat([]byte(`"`), escape, []byte(`"`)))
	})
}

var (
	anyEscape        = regexp.MustCompile(`(?:\\u....)+|\\.`)
	fractionalMillis = regexp.MustCompile(`^(\d{10,})\.\d+$`)
)

func timestamp(raw json.RawMessage, warnings *inputWarnings) (time.Time, error) {
	text := strings.Trim(string(raw), `"`)
	if isNull(raw) || text == "" || text == "-1" { // Kafka's "no timestamp"
		return time.Time{}, nil
	}
	if raw[0] == '"' {
		text = string(textio.Unquote(raw))
		if t, hasOffset, ok := units.ParseDate(text, time.Local); ok {
			if !hasOffset {
				warnings.add("a timestamp without a time zone is read as local time; add Z or an offset, or set TZ")
			}
			return t, nil
		}
	}
	whole := text
	if strings.Contains(text, ".") {
		whole = fractionalMillis.ReplaceAllString(text, "$1")
	}
	switch ms, err := units.ParseInt(whole); {
	case err != nil || ms < 0:
		return time.Time{}, fmt.Errorf("timestamp %.60q: it must be milliseconds since 1970, or have the form 2026-11-21T08:00:00.000Z", text)
	case ms >= 1e9 && ms < 1e10, ms >= 1e13: // retention would delete the record at once, or never
		return time.Time{}, fmt.Errorf("timestamp %d looks like seconds, microseconds or nanoseconds: write milliseconds, or the form 2026-11-21T08:00:00.000Z", ms)
	default:
		return time.UnixMilli(ms), nil
	}
}

// headersOf takes a list of objects with key and value, kcat's list of alternating names and values,
// or one object, whose order it keeps.
func headersOf(raw json.RawMessage) (headers []kgo.RecordHeader, err error) {
	var typed []typedHeader
	switch {
	case isNull(raw):
	case raw[0] == '{':
		err = textio.EachMember(raw, func(name, value []byte) error {
			typed = append(typed, typedHeader{Key: string(name), Value: value})
			return nil
		})
	case raw[0] == '[' && bytes.TrimSpace(raw[1:])[0] == '"':
		typed, err = alternatingHeaders(raw)
	default:
		err = textio.UnmarshalStrict(raw, &typed)
	}
	for i := 0; i < len(typed) && err == nil; i++ {
		headers = append(headers, kgo.RecordHeader{Key: typed[i].Key})
		headers[i].Value, err = fieldBytes("value", typed[i].Value, typed[i].ValueBase64)
	}
	if err != nil {
		return nil, fmt.Errorf("headers: %w", err)
	}
	return headers, nil
}

func alternatingHeaders(raw json.RawMessage) (headers []typedHeader, err error) {
	var items []json.RawMessage
	if err := json.Unmarshal(raw, &items); err != nil {
		return nil, err
	}
	for ; len(items) > 0; items = items[2:] {
		if len(items) == 1 || items[0][0] != '"' {
			return nil, errors.New(`names and values must alternate, as in ["source","import"]`)
		}
		headers = append(headers, typedHeader{Key: string(binaryString(items[0])), Value: items[1]})
	}
	return headers, nil
}
