package schema

import (
	"bytes"
	"encoding/json"
	"errors"
	"reflect"
	"testing"
	"time"
	"unicode/utf8"

	"github.com/santhosh-tekuri/jsonschema/v6"
	"github.com/twmb/franz-go/pkg/kgo"
)

func TestLine(t *testing.T) {
	is := func(r kgo.Record, key, value Result, want string) {
		t.Helper()
		r.Topic, r.Partition, r.Offset, r.Timestamp = "t", 1, 2, time.UnixMilli(1772355600007)
		want = `<earlier>{"topic":"t","partition":1,"offset":2,"timestamp":"2026-03-01T09:00:00.007Z",` + want + "}\n"
		if got := string(AppendLine([]byte("<earlier>"), &r, [2]Result{Key: key, Value: value})); got != want {
			t.Errorf("got %swant %s", got, want)
		}
	}
	var stored Result
	is(kgo.Record{}, stored, stored, `"key":null,"value":null`)
	is(kgo.Record{Key: []byte{}, Value: []byte("\xff")}, stored, stored, `"key":"","value":null,"value_base64":"/w=="`)
	is(kgo.Record{Value: []byte("<é&\n\x1b\x7f\u009b\u202e\u2028>")}, stored, stored, `"key":null,"value":"\u003cé\u0026\n\u001b\u007f\u009b\u202e\u2028\u003e"`)
	is(kgo.Record{Headers: []kgo.RecordHeader{{Key: "a\xff"}, {Key: "b", Value: []byte("\xff")}, {Value: []byte("c")}}}, stored, stored,
		`"key":null,"value":null,"headers":[{"key":"a`+"\ufffd"+`","value":null},{"key":"b","value":null,"value_base64":"/w=="},{"key":"","value":"c"}]`)
	is(kgo.Record{Key: []byte("<")}, stored, Result{JSON: []byte("{\"a\":\"&\u202e\"}"), Format: Avro, ID: 7},
		`"key":"<","value":{"a":"&\u202e"},"value_schema":{"format":"avro","id":7}`)
	is(kgo.Record{Value: []byte("\xff")}, Result{JSON: []byte("1"), Format: Protobuf, GUID: "g", Message: "m"}, Result{Err: errors.New("why")},
		`"key":1,"key_schema":{"format":"protobuf","guid":"g","message":"m"},"value":null,"value_base64":"/w==","value_error":"why"`)
}

func FuzzTimestamp(f *testing.F) {
	for _, millis := range []int64{-1, 0, 1772355600070, 1 << 60, -1 << 60} {
		f.Add(millis)
	}
	f.Fuzz(func(t *testing.T, millis int64) {
		at := time.UnixMilli(millis)
		if got, want := string(AppendTimestamp(nil, at)), at.UTC().Format("2006-01-02T15:04:05.000Z07:00"); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	})
}

// parseJSON must build what the validator's own reader does.
func FuzzParseJSON(f *testing.F) {
	for _, text := range []string{"", " null ", "1e400", `{"a":[],"a":{"b":[true,-0.0,"\ud800\n"]}}`, "[1,]", "[1}", `{"a"`, "{1:2}", "{} {}", "]", "1 x", "truefalse"} {
		f.Add([]byte(text))
	}
	f.Fuzz(func(t *testing.T, text []byte) {
		got, err := parseJSON(text)
		want, _ := jsonschema.UnmarshalJSON(bytes.NewReader(text))
		if valid := json.Valid(text) && utf8.Valid(text); valid != (err == nil) || valid && !reflect.DeepEqual(got, want) {
			t.Errorf("%q: got %#v, %v; want %#v", text, got, err, want)
		}
	})
}
