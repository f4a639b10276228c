package textio

import (
	"encoding/json"
	"strings"
	"testing"
	"unicode/utf8"
)

type operation struct {
	Partition int32    `json:"partition"`
	Topic     string   `json:"topic"`
	Replicas  []int32  `json:"replicas"`
	Force     bool     `json:"force"`
	Next      *partial `json:"next"`
}

type partial struct {
	Node int32 `json:"node"`
}

func TestJSONErrors(t *testing.T) {
	f := func(text, want string) {
		t.Helper()
		if err := UnmarshalStrict([]byte(text), new(operation)); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "Go ") {
			t.Errorf("got %v", err)
		}
	}
	f(`{"partition":2,}`, "column 16: it is not valid JSON")
	f("{\r\n \"replicas\":[1,2,\r\n]}", "line 3, column 1: it is not valid JSON")
	f(`{"topic":"é",“partition”:2}`, "column 14: it is not valid JSON: invalid character '“'")
	f(`{"topic":"a`, "unexpected end")
	f(`{} {}`, "column 4")
	f(" \n", "unexpected end")
	f(`{"partition":"2"}`, `column 16: partition must be a whole number, not string`)
	f(`{"next":{"node":2.5}}`, "next.node must be a whole number, not number 2.5")
	f(`{"replicas":1}`, "must be a list")
	f(`[]`, "the value must be an object")
	f(`{"topic":"a","partiton":2}`, `unknown field "partiton"`)
	f("{\"topic\":\"caf\xe9\"}", "line 1: column 14 has the byte 0xE9")
}

// TestStoredValuesOpen has the forms that releases have accepted in etcd. Each must keep its meaning.
func TestStoredValuesOpen(t *testing.T) {
	f := func(value, topic string) {
		t.Helper()
		for _, read := range []func([]byte, any) error{Unmarshal, UnmarshalStrict} {
			var op operation
			if err := read([]byte(value), &op); err != nil || op.Topic != topic || op.Next == nil || op.Next.Node != 2 {
				t.Errorf("%q: got %+v, %v", value, op, err)
			}
		}
	}
	for _, end := range []string{"\n", "\r\n", "\r", "\r\r\n"} {
		for _, last := range []string{"", end, end + dosEnd} {
			text := `{"topic":"é\ufffd` + "\ufffd\"," + end + `"next":{"node":2}}` + last
			for _, mark := range []string{"", byteOrderMark, byteOrderMark + byteOrderMark} {
				for _, value := range []string{mark + text, encode(mark+text, utf16LE), encode(mark+text, utf16BE)} {
					f(value, "é\ufffd\ufffd")
				}
			}
			f(encode(byteOrderMark+text, utf32LE), "é\ufffd\ufffd")
			f(encode(byteOrderMark+text, utf32BE), "é\ufffd\ufffd")
		}
	}
	f(`{"TOPIC":"a","Next":{"nOde":2}}`, "a")
	f(`{"topic":"a","topic":"b","next":{"node":2},"next":{}}`, "b")
	f(`{"topic":"a","Topic":null,"next":{"node":2}}`, "a")
	f(`{"topic":"\ud800","next":{"node":2}}`, "\ufffd")
}

func TestPrintableJSON(t *testing.T) {
	if got := string(PrintableJSON([]byte("{\n\"é\":\"\u009b\u202e\x7f\"}"))); got != "{\n\"é\":\"\\u009b\\u202e\\u007f\"}" {
		t.Errorf("got %s", got)
	}
}

func FuzzUnmarshal(f *testing.F) {
	for _, seed := range []string{`{"partition":2,}`, `{"topic":1}`, `{"x":[`, "\xff\xfe{\x00}\x00"} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		_ = UnmarshalStrict(data, new(operation)) // it must not panic
		if err := Unmarshal(data, new(operation)); utf8.Valid(data) && err != nil && json.Unmarshal(data, new(operation)) == nil {
			t.Errorf("valid JSON is refused: %v", err)
		}
	})
}
