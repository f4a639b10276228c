package kafkacmd

import (
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"
	"testing/iotest"
	"time"

	"github.com/raftsman/raftsman/internal/base/textio"
)

// readJSON describes the records, errors and warnings of an input.
func readJSON(t *testing.T, text string, fromLine int64) string {
	t.Helper()
	var got strings.Builder
	p := produceFlags{format: "json", encoding: "auto", compression: "none", fromLine: fromLine, warnings: inputWarnings{out: &got}}
	in, err := p.input("t")
	if err != nil {
		t.Fatal(err)
	}
	in.limit.bytes = MaxLine
	if err := in.each(t.Context(), strings.NewReader(text), fromLine, func(l inputLine) error {
		if r := l.record; r != nil {
			fmt.Fprintf(&got, "%d:%s=%s", l.number, r.Key, r.Value)
			if !r.Timestamp.IsZero() {
				fmt.Fprintf(&got, " %d %s", r.Timestamp.UnixMilli(), r.Headers)
			}
			got.WriteString(";")
		} else if l.invalid != nil {
			fmt.Fprintf(&got, "%v;", l.invalid)
		}
		return nil
	}); err != nil {
		t.Fatal(err)
	}
	return got.String()
}

func TestJSONInputs(t *testing.T) {
	stored := func(text, want string) {
		t.Helper()
		if got := readJSON(t, text, 1); got != want {
			t.Errorf("%s: got %q, want %q", text, got, want)
		}
	}
	stored(`[]`, "")
	stored(`[{"value":"a\"]}"}, {"value":[1, 2]}]`, `1:=a"]};2:=[1, 2];`)
	stored("\ufeff[\r\n {\r\n  \"value\": {\r\n \"a\": 1}\r\n },\r\n\r\n {\"value\":2}\r\n]\r\n", `2:={"a":1};7:=2;`)
	stored(`{"topic":"t","partition":0,"offset":1,"tstype":"create","ts":1798629657577,"broker":1,"headers":["a","b","c",null],"key":"k","payload":"é`+"\xff"+`\u0000"}`,
		"1:k=é\xff\x00 1798629657577 [{a b} {c }];")
	stored(`{"topic":"t","partition":0,"offset":1,"tstype":"create","payload":[1,`+"\r2]}\n", "1:=[1,\r2];")
	stored(`{"KEY":"a","key":"b","payload":1,"payl\u006fad":2}`, "1:b=2;")
	const rpk = `{
  "topic": "t",
  "value": "v",
  "headers": [
    {
      "key": "a",
      "value": "b"
    }
  ],
  "timestamp": 1798629657577,
  "partition": 0,
  "offset": 0
}
`
	stored(rpk+rpk, "1:=v 1798629657577 [{a b}];14:=v 1798629657577 [{a b}];")
	stored(`{"key":"k","value":null}`, "1:k=;")
	for _, stamp := range []string{"2026-03-01T10:00:00+0100", "2026-03-01 10:00:00+01", "2026-03-01 10:00:00.000 +0100 CET", "2026-03-01 09:00:00 UTC",
		"2026-03-01t09:00z", "20260301T090000Z", "2026-03-01T10:00+01:00[Europe/Paris]", "Sun, 01 Mar 2026 09:00:00 GMT", "1772355600000.25"} {
		stored(`{"value":1,"timestamp":"`+stamp+`"}`, "1:=1 1772355600000 [];")
	}

	says := func(text string, wants ...string) {
		t.Helper()
		for _, want := range wants {
			if got := readJSON(t, text, 1); strings.Count(got, want) != 1 {
				t.Errorf("%s: got %q, want %q once", text, got, want)
			}
		}
	}
	says(`[{"key":"a"},{"key":"b","value":null}]`, `line 1: it has no "value"`, "2:b=;")
	says(`{"key":"a","value_base64":null}`, `it has no "value"`)
	says(`{"value":1,"value_error":2}`, "column 26: value_error must be text")
	says(`{}`, `it has no "value"`)
	says(`[{"value":1,"id":1},{"value":2}]`, `line 1: unknown field "id", which would not be stored`, "2:=2;")
	says(`{"value":1,"timestamp":"2026-03-01 10:00:00"}`, "time zone", fmt.Sprint(time.Date(2026, 3, 1, 10, 0, 0, 0, time.Local).UnixMilli()))
	says(`{"value":1,"timestamp":"2026-03-01 10:00:00 CST"}`, "it must be")
	says(`{"kye":"k","value":1}`, `did you mean "key"`)
	says(`{"value":null,"valueBase64":"eA=="}`, `did you mean "value_base64"`)
	says(`{"value":null,"payload":"x"}`, "keep one")
	says(`{"key":"k","body":"x"}`, `no "value"`)
	says(`{"payload":null,"payload_error":"x"}`, "export the record again")
	says(`{"value":1,"headers":["a"]}`, "headers:")
	says(`[{"value":1},7,{"value":3}`, "1:=1;line 2: it is not", "3:=3;", "closing ] is missing")
	says("{\"value\":\n{\"value\":2}\n[INFO] x\n{\"value\":4}", "line 1:", "2:=2;line 3:", "4:=4;")
	says("{\"value\":1\n {\"value\":2}\n {\"value\":3}", "line 1:", "2:=2;3:=3;")
	says("{\"headers\":[\n {}\n {\"value\":3}\n]}\n{\"value\":5}", "line 1:", ":=", "5:=5;")
	says("[\n{\"value\":\"a},\n{\"value\":3},\n{\"value\":4}\n]", "line 2:", "3:=3;4:=4;")
	says("[{\"value\":\"\xfc\"},{\"value\":2}]\n", "not UTF-8", "2:=2;")
	stored("[\n{\"value\":[\n{},\n{}]},\n{\"value\":5},\n\n{\"value\":7}]", "2:=[{},{}];5:=5;7:=7;")

	if got := readJSON(t, `[{"value":1},{"value":2}]`, 2) + readJSON(t, rpk+`{"value":3}`, 2); got != "2:=2;14:=3;" {
		t.Errorf("resumed: %q", got)
	}
}

func TestJSONArrayMayExceedTheLongestLine(t *testing.T) {
	const record, records = `{"value":"},{"}`, 100
	array := "\ufeff[" + strings.Repeat(record+", ", records-1) + record + "]\n"
	s := newJSONSplitter(iotest.OneByteReader(strings.NewReader(array)), textio.Options{MaxLine: 2 * len(record)})
	for n := int64(1); n <= records; n++ {
		if got, err := s.Next(); err != nil || got.Number != n || strings.TrimSpace(string(got.Text)) != record {
			t.Fatalf("record %d: got %d, %q, %v", n, got.Number, got.Text, err)
		}
	}
	if _, err := s.Next(); !errors.Is(err, io.EOF) {
		t.Errorf("after the last record: %v", err)
	}
}

func FuzzJSONInput(f *testing.F) {
	f.Add("[{\"value\":\n[1]},\n2]\n{\n\"payload\":\"\\\"\",\"headers\":[\"a\",null]}")
	f.Fuzz(func(t *testing.T, text string) {
		const record = `{"value":"intact"}` + "\n"
		readJSON(t, text, 1)
		if got := readJSON(t, record+strings.ReplaceAll(text, "\x00", "")+"\n"+record, 1); !strings.HasSuffix(got, "=intact;") {
			t.Fatalf("%q spoils the next line: %s", text, got)
		}
	})
}
