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
	f(`{"partition":2,}`, "column 15: a trailing comma")
	f("{\r\n \"replicas\":[1,2,\r\n]}", "line 2, column 17: a trailing comma")
	f(`{"partition":"2"}`, `column 2: field "partition" must be a whole number, not text: remove the quotes`)
	f(`{"topic":2}`, "put it in double quotes")
	f(`{"partition":2.5}`, "not 2.5")
	f(`{"replicas":1}`, "must be a list")
	f(`{"topic":"a","partiton":2}`, `column 14: unknown field "partiton"; did you mean "partition"?`)
	f(`{"next":{"nod":2}}`, `did you mean "node"?`)
	f(`{partition:2}`, "a field name needs double quotes")
	f(`{'partition':2}`, "wrong kind of quote")
	f(`{“partition”:2}`, "“ is the wrong kind of quote")
	f(`{"force":True}`, "lower case")
	f(`{"partition":2 "topic":"a"}`, "a comma")
	f(`{"partition":2} // two`, "no comments")
	f(`{"topic":"C:\data"}`, "backslash")
	f(`{"topic":"a`, "ends too early")
	f("{\u00a0}", "U+00A0")
	f(`{} {}`, "follows")
	f(`[]`, "must be an object")
	f(" \n", "empty")
	f("{\"topic\":\"caf\xe9\"}", "line 1: column 14 has the byte 0xE9")
}

func TestJSONInOtherEncodings(t *testing.T) {
	for _, text := range []string{"\ufeff{\"topic\":\"é\"}\r\n", encode("\ufeff{\"topic\":\"é\"}", utf16LE)} {
		var op operation
		if err := Unmarshal([]byte(text), &op); err != nil || op.Topic != "é" {
			t.Errorf("%q: got %+v, %v", text, op, err)
		}
	}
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
