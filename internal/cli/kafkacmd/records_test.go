package kafkacmd

import (
	"bytes"
	"math"
	"math/rand/v2"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/raftsman/raftsman/internal/client/clientutil"
	"github.com/raftsman/raftsman/internal/testkit/testseed"
)

func TestParseTopicConfig(t *testing.T) {
	got, err := ParseTopicConfig([]string{"a=1", "b=x=y", "c="})
	if err != nil || *got["a"] != "1" || *got["b"] != "x=y" || *got["c"] != "" {
		t.Errorf("got %v, %v", got, err)
	}
	for _, bad := range []string{"a", "=1", ""} {
		if _, err := ParseTopicConfig([]string{bad}); err == nil {
			t.Errorf("%q passes", bad)
		}
	}
}

func TestTopicChanges(t *testing.T) {
	got, err := topicChanges([]string{"b=2", "a=1"}, []string{"retention.ms"})
	want := map[string]*string{"a": new("1"), "b": new("2"), "retention.ms": nil}
	if err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, %v", got, err)
	}
	for _, bad := range [][2]string{{"a=1", "a"}, {"a=1", ""}, {"a=1", "b=2"}, {"a", "b"}, {"a=1", "retention.mss"}} {
		if _, err := topicChanges([]string{bad[0]}, []string{bad[1]}); err == nil {
			t.Errorf("%v passes", bad)
		}
	}
}

func TestSplitKey(t *testing.T) {
	for _, tc := range []struct {
		line, separator, key, value string
		ok                          bool
	}{
		{"k:v", "", "", "k:v", true},
		{"k:v:w", ":", "k", "v:w", true},
		{":v", ":", "", "v", true},
		{"k:", ":", "k", "", true},
		{"k=>v", "=>", "k", "v", true},
		{"v", ":", "", "", false},
	} {
		key, value, ok := splitKey([]byte(tc.line), []byte(tc.separator))
		if ok != tc.ok || ok && (string(key) != tc.key || string(value) != tc.value || value == nil) {
			t.Errorf("%q at %q: got %q, %q, %v", tc.line, tc.separator, key, value, ok)
		}
	}
	if _, value, _ := splitKey(nil, nil); value == nil {
		t.Error("an empty line is a missing value")
	}
}

func TestConsumeSpans(t *testing.T) {
	listed := func(offset int64) kadm.ListedOffsets {
		if offset < 0 { // no record is late enough, so kadm returns the end
			return kadm.ListedOffsets{"t": {0: {Topic: "t", Offset: 20, Timestamp: -1}}}
		}
		return kadm.ListedOffsets{"t": {0: {Topic: "t", Offset: offset}}}
	}
	const forever = math.MaxInt64
	for _, tc := range []struct {
		offset, until string
		follow        bool
		time          int64 // what the time is at
		start, end    int64 // start -1: an error
	}{
		{"start", "", false, 0, 10, 20},
		{"beginning", "", true, 0, 10, forever},
		{"end", "", false, 0, 20, 20},
		{"latest", "", true, 0, 20, forever},
		{"5", "", false, 0, 10, 20},
		{"15", "", true, 0, 15, forever},
		{"25", "", false, 0, 20, 20},
		{"25", "", true, 0, -1, 0},
		{"-3", "", false, 0, 17, 20},
		{"-99", "15", false, 0, 10, 15},
		{"@1700000000000", "", false, 12, 12, 20},
		{"@1700000000000", "", false, -1, 20, 20},
		{"start", "@1700000000000", false, 12, 10, 12},
		{"start", "@1700000000000", true, -1, 10, 20},
		{"start", "@2200-01-01T00:00:00Z", true, -1, 10, forever},
		{"start", "@1700000000000", true, 12, 10, 12},
		{"start", "-5", false, 0, 10, 15},
		{"start", "30", false, 0, 10, 20},
		{"start", "30", true, 0, 10, 30},
		{"start", "end", true, 0, 10, 20},
	} {
		c := ConsumeFlags{offset: tc.offset, until: tc.until, follow: tc.follow, format: "value", Timeout: 1, isolation: readUncommitted}
		if err := c.parse(); err != nil {
			t.Fatal(err)
		}
		l := clientutil.Limits{Starts: listed(10), Ends: listed(20), Times: listed(tc.time)}
		got, err := c.span(l, l, "t", 0)
		if (err != nil) != (tc.start < 0) || err == nil && got != (span{start: tc.start, End: tc.end}) {
			t.Errorf("%+v: got %+v, %v", tc, got, err)
		}
	}
	all := Spans{0: {start: 10, End: 20}, 1: {start: 20, End: 20}, 2: {start: 25, End: 20}}
	all.DropEmpty()
	if _, ok := all[0]; !ok || len(all) != 1 {
		t.Errorf("left %v", all)
	}
}

func TestPrinters(t *testing.T) {
	r := &kgo.Record{
		Topic: "t", Partition: 3, Offset: 7, Key: []byte("k"), Value: []byte("a\xff\r"), Timestamp: time.UnixMilli(1500).UTC(),
		Headers: []kgo.RecordHeader{{Key: "h", Value: []byte("1")}},
	}
	for _, tc := range []struct {
		output      string
		key, offset bool
		want        string
	}{
		{"value", false, false, "a\xff\r\n"},
		{"value", true, false, "k\ta\xff\r\n"},
		{"value", true, true, "3\t7\tk\ta\xff\r\n"},
		{`%p %o %d %k\n`, false, false, "3 7 1500 k\n"},
		{"raw", false, false, "a\xff\r"},
		{"hex", false, false, "3\t7\t6b\t61ff0d\n"},
		{"yaml", false, false, "---\ntopic: t\npartition: 3\noffset: 7\ntimestamp: \"1970-01-01T00:00:01.500Z\"\nkey: k\nvalue: null\nvalue_base64: Yf8N\nheaders:\n  - key: h\n    value: \"1\"\n"},
		{`{{.Topic}}/{{.Partition}} {{.Offset}} {{.Timestamp.Unix}} {{json .Key}} {{hex .Value}} {{range .Headers}}{{.Key}}={{base64 .Value}}{{end}}`, false, false, "t/3 7 1 \"k\" 61ff0d h=MQ==\n"},
	} {
		print, err := newPrinter(tc.output, tc.key, tc.offset)
		if err != nil {
			t.Fatal(err)
		}
		if got := string(print(nil, shownRecord{Record: r})); got != tc.want {
			t.Errorf("%s: got %q, want %q", tc.output, got, tc.want)
		}
	}
	for _, bad := range []string{"", "xml", "%q{", "%", "{{.Nothing}}", "{{", "{{nothing .Key}}"} {
		if _, err := newPrinter(bad, false, false); err == nil {
			t.Errorf("--format %q passes", bad)
		}
	}
}

// TestJSONRoundTrips: whatever the bytes are, produce reads back what consume has
// written.
func TestJSONRoundTrips(t *testing.T) {
	rnd := rand.New(rand.NewPCG(testseed.For(t), 2))
	values := [][]byte{nil, {}, []byte("text"), []byte("<\u2028>"), {0xff}, {0}}
	for range 200 {
		v := make([]byte, rnd.IntN(20))
		for i := range v {
			v[i] = byte(rnd.Uint32())
		}
		values = append(values, v)
	}
	same := func(a, b []byte) bool { return bytes.Equal(a, b) && (a == nil) == (b == nil) }
	p := produceFlags{format: "json", partition: -1, keepPartitions: true}
	parse, err := p.parser()
	if err != nil {
		t.Fatal(err)
	}
	for i, v := range values {
		want := &kgo.Record{Topic: "t", Partition: int32(i), Key: values[len(values)-1-i], Value: v, Timestamp: time.UnixMilli(int64(i)).UTC(), Headers: []kgo.RecordHeader{{Key: "h", Value: v}}}
		line := appendJSON(nil, shownRecord{Record: want})
		if bytes.Count(line, []byte("\n")) != 1 {
			t.Fatalf("%q is not one line", line)
		}
		got, err := parse(line)
		if err != nil {
			t.Fatal(err)
		}
		if !same(got.Key, want.Key) || !same(got.Value, v) || got.Partition != want.Partition || !got.Timestamp.Equal(want.Timestamp) ||
			len(got.Headers) != 1 || got.Headers[0].Key != "h" || !same(got.Headers[0].Value, v) {
			t.Errorf("got %+v of %s", got, line)
		}
	}
}

func TestWrongLines(t *testing.T) {
	for _, tc := range []struct {
		flags produceFlags
		line  string
		want  string
	}{
		{produceFlags{format: "lines", keySeparator: ":"}, "v", "no key"},
		{produceFlags{format: "json"}, "", "not a JSON object"},
		{produceFlags{format: "json"}, "null", "not a JSON object"},
		{produceFlags{format: "json"}, `{"vaule":"x"}`, "vaule"},
		{produceFlags{format: "json"}, `{"value":"\ud800"}`, "surrogate"},
		{produceFlags{format: "json"}, `{"value":"y","value_base64":"eA=="}`, "both"},
		{produceFlags{format: "json"}, `{"value":1,"timestamp":1700000000}`, "seconds"},
		{produceFlags{format: "json"}, `{"value":1,"headers":7}`, "headers"},
		{produceFlags{format: "json"}, `{"value":"x"} {}`, "column 15"},
		{produceFlags{format: "json"}, `{"value":1,"timestamp":"today"}`, "today"},
		{produceFlags{format: "json"}, `{"value_base64":"!"}`, "base64"},
		{produceFlags{format: "json", keepPartitions: true}, `{"partition":-1}`, "must not be negative"},
	} {
		parse, err := tc.flags.parser()
		if err != nil {
			t.Fatal(err)
		}
		if _, err := parse([]byte(tc.line)); err == nil || !strings.Contains(err.Error(), tc.want) {
			t.Errorf("%s: got %v", tc.line, err)
		}
	}
	p := produceFlags{format: "lines", key: "k", headers: []string{"a=1", "b="}, partition: 4}
	parse, err := p.parser()
	if err != nil {
		t.Fatal(err)
	}
	if r, err := parse([]byte("v")); err != nil || string(r.Key) != "k" || string(r.Value) != "v" || r.Partition != 4 || len(r.Headers) != 2 || string(r.Headers[0].Value) != "1" {
		t.Errorf("got %+v, %v", r, err)
	}
}

func FuzzParseJSON(f *testing.F) {
	f.Add([]byte(`{"key":7,"value":{"a":"\ud83d\ude00"},"timestamp":1700000000000,"headers":{"a":null}}`))
	f.Add([]byte(`{"value_base64":"/w==","headers":[{"key":"a","value":"\\ud800"}]}`))
	p := produceFlags{format: "json"}
	f.Fuzz(func(t *testing.T, line []byte) {
		r, err := p.parseJSON(line)
		if err != nil {
			return
		}
		r.Timestamp = time.UnixMilli(0)
		again, err := p.parseJSON(appendJSON(nil, shownRecord{Record: r}))
		if err != nil || !bytes.Equal(again.Key, r.Key) || !bytes.Equal(again.Value, r.Value) || len(again.Headers) != len(r.Headers) {
			t.Fatalf("%q does not survive a round trip: %v", line, err)
		}
	})
}
