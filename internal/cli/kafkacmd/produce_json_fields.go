package kafkacmd

import (
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/raftsman/raftsman/internal/base/suggest"
	"github.com/raftsman/raftsman/internal/base/textio"
	"github.com/raftsman/raftsman/internal/cli/output"
)

// kcatRecord matches a line of kcat -J. Its strings hold a record's bytes, which need not be UTF-8.
var kcatRecord = regexp.MustCompile(`^\{"topic":"[^"]*","partition":\d+,"offset":\d+,"tstype":"`)

// decodeRecord reads a JSON object, also with kcat's names. It refuses a field whose content would not be stored.
func decodeRecord(line []byte) (j typedRecord, err error) {
	unmarshal := textio.Unmarshal
	if kcatRecord.Match(line) && json.Valid(line) {
		unmarshal = json.Unmarshal
	} else if textio.UnmarshalStrict(line, &j) == nil {
		return j, nil
	}
	var fields map[string]json.RawMessage
	for _, into := range []any{&j, &fields} {
		if err := unmarshal(line, into); err != nil {
			return j, err
		}
	}
	known := map[string]*json.RawMessage{
		"key": &j.Key, "key_base64": &j.KeyBase64, "value": &j.Value, "value_base64": &j.ValueBase64,
		"headers": &j.Headers, "timestamp": &j.Timestamp, "partition": &j.Partition,
	}
	var unknown []string
	for _, name := range slices.Sorted(maps.Keys(fields)) {
		switch lower := strings.ToLower(name); {
		case known[lower] != nil, slices.Contains([]string{"topic", "offset", "tstype", "broker", "key_schema_id", "value_schema_id"}, lower):
		case lower == "payload" && j.Value != nil && isNull(j.Value) && !isNull(fields[name]):
			return j, fmt.Errorf(`it has both "value":null, which is a tombstone, and %q: keep one`, name)
		case lower == "payload" && isNull(j.Value):
			j.Value = fields[name]
		case lower == "ts" && j.Timestamp == nil:
			j.Timestamp = fields[name]
		case lower == "payload_error" && isNull(j.Value), lower == "key_error" && isNull(j.Key) && isNull(j.KeyBase64):
			return j, fmt.Errorf("it has %q in place of the data; export the record again without decoding it", name)
		case slices.Contains([]string{"key_schema", "key_error", "value_schema", "value_error"}, lower): // from consume --decode
		default:
			unknown = append(unknown, name)
		}
	}
	for _, name := range unknown {
		if meant := suggest.NearestName(strings.ToLower(name), slices.Sorted(maps.Keys(known))); meant != "" && *known[meant] == nil {
			return j, fmt.Errorf("unknown field %q; did you mean %q?", name, meant)
		}
	}
	switch {
	case len(unknown) == 0:
		return j, nil
	case j.lacksValue():
		return j, fmt.Errorf(`unknown field %.60q, and no "value"; a record has key, value, headers and timestamp; to store whole lines, leave out --format json`, unknown[0])
	default:
		return j, fmt.Errorf(`unknown field %.60q, which would not be stored; a record has key, value, headers and timestamp; remove the field, or leave out --format json to store whole lines`, unknown[0])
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
