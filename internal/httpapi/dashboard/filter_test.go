package dashboard

import (
	"cmp"
	"encoding/json"
	"fmt"
	"reflect"
	"strings"
	"testing"
	"unicode/utf16"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/raftsman/raftsman/internal/client/userinput"
	"github.com/raftsman/raftsman/internal/schema"
	"github.com/raftsman/raftsman/internal/testkit/testregistry"
)

// pythonOrder is spelt as by Python's json.dumps.
const pythonOrder = `{"note": "\ud83d\ude00 a\/b \"q\"", "status": "paid", "city": "M\u00fcnchen", "id": 9007199254740993, "zip": "007", ` +
	`"total": 12.50, "items": [{"sku": "a"}, {"sku": "b"}], "tags": ["x", "y"], "none": [], "a.b": {"c": null}}`

// highlighted returns what the page highlights in a value, or "-" if the search does not find it.
func highlighted(t *testing.T, in searchRequest, r *decodedRecord) string {
	t.Helper()
	f, err := newFilter(&in)
	if err != nil {
		t.Fatal(err)
	}
	if !f.wants(t.Context(), r) {
		return "-"
	}
	value := brief.record(t.Context(), r, &f).Value
	value = cmp.Or(value.JSON, value)
	var parts []string
	for _, m := range value.Marks {
		parts = append(parts, string(utf16.Decode(utf16.Encode([]rune(value.Text))[m[0]:m[1]])))
	}
	return strings.Join(parts, "|")
}

func withValue(value string) *decodedRecord { return &decodedRecord{Record: kgo.StringRecord(value)} }

func TestSearchFindsWhatIsShownOrStored(t *testing.T) {
	for _, tc := range []struct{ stored, search, want string }{
		{pythonOrder, `"status":"paid"`, `"status":"paid"`},
		{pythonOrder, `"city": "München"`, `"city":"München"`},
		{pythonOrder, `M\u00fcnchen`, ""},
		{pythonOrder, `😀 a/b \"q`, `😀 a/b \"q`},
		{pythonOrder, `/M.nchen|9\d+3/`, "München|9007199254740993"},
		{pythonOrder, `/", "city/`, ""},
		{pythonOrder, `"paid", "city": "München"`, `"paid","city":"München"`},
		{pythonOrder, "unpaid", "-"},
		{"\xff\x01\x02", "01 02", "0102"},
		{"\xff\x01\x02", "0xff01", "ff01"},
		{`said "a":b`, `"a": b`, "-"},
		{"AB", "41 42", "-"},
		{"a\u202eb", "<U+202E>b", "\u202eb"},
	} {
		if got := highlighted(t, searchRequest{Value: tc.search}, withValue(tc.stored)); got != tc.want {
			t.Errorf("%s: got %q, want %q", tc.search, got, tc.want)
		}
	}
}

func TestSearchByKeyAndHeader(t *testing.T) {
	r := withValue("v")
	r.Key, r.Headers = []byte(`{"id": 1}`), []kgo.RecordHeader{{Key: "trace", Value: []byte("abc")}, {Key: "null"}}
	for search, want := range map[[2]string]bool{
		{`"id":1`, "trace"}: true, {"", "trace=b"}: true, {"", "null="}: true, {"", "null=/^$/"}: true,
		{"2", "trace"}: false, {"", "trace=x"}: false, {"", "other"}: false,
	} {
		if got := highlighted(t, searchRequest{Key: search[0], Header: search[1]}, r) != "-"; got != want {
			t.Errorf("%q: found is %v", search, got)
		}
	}
}

func TestFieldConditions(t *testing.T) {
	for field, want := range map[string]string{
		"status=paid": `"paid"`, `.status == "paid"`: `"paid"`, "$.status='paid'": `"paid"`, "status=pai": "-", "status!=paid": "-",
		"city=/^Mü/": `"München"`, "city!=/^Mü/": "-", "city>Berlin": `"München"`, "city>5": "-",
		"id=9007199254740993": "9007199254740993", "id=9007199254740992": "-", "id>9007199254740992": "9007199254740993",
		"total=12.5": "12.50", "total<=12.5": "12.50", "total<9": "-", "zip=7": "-", "zip=007": `"007"`, "zip>6": `"007"`,
		"items.sku=b": `"b"`, "items[1].sku=b": `"b"`, "items.0.sku=b": "-", "sku=b": "-", "tags=y": `"y"`, "none=[]": "[]",
		`status!="salt and pepper"`: `"paid"`, `status!="a or b=c"`: `"paid"`, "status!='=a||b'": `"paid"`, "status=/x||paid/": `"paid"`,
		`status!="a, b & c"`: `"paid"`, "status!=YQ==": `"paid"`, "items[*].sku=a": `"a"`, `status!="2027-02-30"`: `"paid"`, `a.b={"c":null}`: `{"c":null}`,
		"a.b.c=null": "null", "a.b": `{"c":null}`, "missing": "-", "missing!=1": "-",
		"status=paid && total>10": `"paid"|12.50`, "status=paid && total>20": "-", "status=paid&&total>10": `"paid"|12.50`, `status!="a&&b"`: `"paid"`,
	} {
		if got := highlighted(t, searchRequest{Field: field}, withValue(pythonOrder)); got != want {
			t.Errorf("%s: got %s, want %s", field, got, want)
		}
	}
	for _, field := range []string{
		"=x", "a!b", "a=/(/", `"status":"paid"`, "a=1 AND b=2", `a="x" or b>2`, "a=1 || b=2", "a=>1", "a<>1", "a===1", "a=~/x/",
		"a=1 & b>2", "a=1, b>2", "a=1; b=2", "a=1 b=2", "a=1 | b", "a=1 and b", "a, b", "a & b", "a and b", "not a", "a=1 &&", "&& a=1", "a=1 &&& b=2",
		"a=", `a="x`, `a="x" & b="y"`, "a=/x/ & b=/y/", "a=/x/, b=/y/", "a=/x/i", "a>/x/", "a~x", "a in (1,2)", "(a=1)", "a>1,000", "1<a<5",
		"a=paid|open", "a=Par*", "a.*=1", "a>2027-02-30", "a>2027-1-5", "a>2027-01-05 25:00",
	} {
		if _, err := parseConditions(field); err == nil {
			t.Errorf("%s is accepted", field)
		}
	}
}

func TestAbsentFieldsAndHeaders(t *testing.T) {
	f, err := newFilter(&searchRequest{Key: "none", Header: "trace=x", Field: "a>1 && a<5 && b.c=2 && d"})
	if err != nil {
		t.Fatal(err)
	}
	a := newAbsences(&f)
	after := func(r *decodedRecord, want string) {
		t.Helper()
		a.add(t.Context(), r)
		if got := strings.Join(a.names(), ", "); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
	after(withValue("no JSON"), "the header trace")
	after(withValue(`{"b":{"c":1}}`), "the field a, the field d, the header trace")
	last := withValue(`{"a":"x","d":null}`)
	last.Headers = []kgo.RecordHeader{{Key: "trace"}}
	after(last, "")
}

func TestHeadersAreShownOrCounted(t *testing.T) {
	r := withValue("v")
	for i := range 100 {
		r.Headers = append(r.Headers, kgo.RecordHeader{Key: fmt.Sprint("h", i)})
	}
	r.Headers = append(r.Headers, kgo.RecordHeader{Key: "__dlq.errors.offset"})
	f, err := newFilter(&searchRequest{Header: "h70"})
	if err != nil {
		t.Fatal(err)
	}
	if got := brief.record(t.Context(), r, &f); len(got.Headers) != 18 || got.MoreHeaders != 83 || got.Headers[16].Key.Text != "h70" {
		t.Errorf("in a list: %+v", got)
	}
	if got := alone.record(t.Context(), r, &f); len(got.Headers) != 101 || got.MoreHeaders != 0 {
		t.Errorf("alone: %d headers, and %d more", len(got.Headers), got.MoreHeaders)
	}
}

func TestDecodedRecords(t *testing.T) {
	registry := testregistry.Start(t)
	id := registry.Add("orders-value", "AVRO", `{"type":"record","name":"Order","fields":[{"name":"id","type":"long"}]}`)
	schemas, err := schema.New(schema.Config{URL: registry.URL})
	if err != nil {
		t.Fatal(err)
	}
	r := &decodedRecord{Record: kgo.SliceRecord(testregistry.Frame(id, []byte{42})), schemas: schemas}
	if got := highlighted(t, searchRequest{Field: "id=21", Value: `"id"`}, r); got != `"id"|21` {
		t.Errorf("highlighted: %s", got)
	}
	r = &decodedRecord{Record: kgo.SliceRecord(testregistry.Frame(99, []byte{0xff})), schemas: schemas}
	if got := brief.record(t.Context(), r, new(filter)).Value; got.Text != "0000000063ff" || got.JSON != nil || !strings.Contains(got.Error, "99") || r.failure() == nil {
		t.Errorf("with an unknown schema: %+v", got)
	}
}

func FuzzFields(f *testing.F) {
	f.Add(pythonOrder, "items.0.sku>a")
	f.Add(`[[],{},[[1]],"\ud800\u0041\u0022\\u0041",{"":{}}]`, "2.0<1e999999999")
	f.Add(`{"a":[{"value":"BOI=","precision":4,"scale":2},{"long":"10:00:00"}]}`, "a>=12.5")
	f.Fuzz(func(t *testing.T, document, field string) {
		readable := userinput.ReadableJSON([]byte(document))
		var before, after any
		if readable != nil && json.Unmarshal([]byte(document), &before) == nil && (json.Unmarshal(readable, &after) != nil || !reflect.DeepEqual(before, after)) {
			t.Fatalf("%s became %s", document, readable)
		}
		conditions, _ := parseConditions(field)
		for _, c := range conditions {
			found, _ := c.find(&content{json: readable, decoded: schema.Result{Format: schema.Protobuf}})
			for _, s := range found {
				if !json.Valid(readable[s[0]:s[1]]) {
					t.Errorf("%v is no value of %s", s, readable)
				}
			}
		}
	})
}
