package dashboard

import (
	"math/big"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/raftsman/raftsman/internal/schema"
	"github.com/raftsman/raftsman/internal/testkit/testregistry"
)

// verdict is "yes", "no", or "unknown" for a record that makes the search partial.
func verdict(t *testing.T, in searchRequest, r *decodedRecord) string {
	t.Helper()
	if highlighted(t, in, r) != "-" {
		return "yes"
	}
	var g gaps
	if g.add(r); g.partial() && len(g.warnings()) > 0 {
		return "unknown"
	}
	return "no"
}

func TestComparisonByValue(t *testing.T) {
	long := strings.Repeat("9", 200)
	for _, tc := range [][3]string{
		{`"12.50"`, "=12.5", "yes"},
		{`"100.00"`, "!=100", "no"},
		{`"1.10"`, `="1.1"`, "no"},
		{`"7.00"`, ">100", "no"},
		{`7`, `>"100"`, "no"},
		{`"10115"`, `>="10" && a<"11"`, "yes"},
		{`"SW1"`, `<"11"`, "no"},
		{`"7"`, "=007", "no"},
		{`"+49"`, "=49", "no"},
		{`7`, "=007", "yes"},
		{`-0.0`, "=0", "yes"},
		{`"1.2e4"`, "=12000", "yes"},
		{`"12E+3"`, "=12000", "yes"},
		{`12e3`, "=12000", "yes"},
		{`"0e99"`, "=0e12", "no"},
		{`"-10"`, "<-9.5", "yes"},
		{long + "1", ">" + long + "0", "yes"},
		{`"Infinity"`, ">1e400", "yes"},
		{`"-Infinity"`, "<-1", "yes"},
		{`"NaN"`, ">1", "no"},
		{`null`, ">1", "no"},
		{`"2026-03-01T10:00:00.25Z"`, ">2026-03-01T10:00:00Z", "yes"},
		{`"2026-03-01T10:00:00.25Z"`, `="2026-03-01T11:00:00.250+01:00"`, "yes"},
		{`"2026-03-01T10:00:00"`, "=2026-03-01 10:00", "yes"},
		{`"2026-03-01T00:30:00+01:00"`, "<2026-03-01", "yes"},
		{`"2026-03-01T10:00:00Z"`, ">=2026-03", "yes"},
		{`"2026-04"`, ">2026-03-01", "yes"},
		{`"10:00:00.25"`, "=10:00:00.250", "yes"},
		{`"10:00:00"`, ">9:30", "yes"},
		{`"10.500s"`, ">9s", "yes"},
		{`"never"`, ">2026-03-01", "unknown"},
		{`1772359200000`, ">2026-03-01", "unknown"},
		{`"2026-03-01T10:00:00Z"`, "=1772359200000", "unknown"},
		{`"2026-03-01T10:00:00Z"`, ">yesterday", "unknown"},
		{`{"value":5}`, "=5", "unknown"},
		{`["x",5]`, ">1", "yes"},
		{`"x"`, "=1", "no"},
		{`"x"`, ">1 && missing", "no"},
		{`"x"`, ">1 && a", "unknown"},
		{`NaN`, ">1", "unknown"},
	} {
		if got := verdict(t, searchRequest{Field: "a" + tc[1]}, withValue(`{"a":`+tc[0]+`}`)); got != tc[2] {
			t.Errorf("%s %s: got %s, want %s", tc[0], tc[1], got, tc[2])
		}
	}
}

func TestProducedRecordsAreFoundByValue(t *testing.T) {
	registry := testregistry.Start(t)
	schemas, err := schema.New(schema.Config{URL: registry.URL})
	if err != nil {
		t.Fatal(err)
	}
	for _, tc := range []struct{ format, schema, value, field string }{
		{
			"AVRO", `{"type":"record","name":"R","fields":[{"name":"u","type":["long","double"]},
			{"name":"d","type":{"type":"bytes","logicalType":"decimal","precision":9,"scale":2}}]}`,
			`{"u":{"double":1.5},"d":100}`, "u>1 && u.double=1.5 && d=100",
		},
		{
			"PROTOBUF", `syntax = "proto3"; import "confluent/type/decimal.proto"; import "google/type/decimal.proto";
			import "google/type/money.proto"; import "google/type/date.proto";
			message R { confluent.type.Decimal c = 1; google.type.Decimal g = 2; google.type.Money m = 3; google.type.Date d = 4; uint64 n = 5; }`,
			`{"c":{"value":"BOI=","scale":2},"g":{"value":"2.50"},"m":{"units":-1,"nanos":-750000000},"d":{"year":2026,"month":3,"day":1},"n":18446744073709551615}`,
			"c=12.5 && g=2.5 && m=-1.75 && d=2026-03-01 && n>18446744073709551614",
		},
		{"JSON", `{"type":"object"}`, "{\n\"n\": 9007199254740993\n}", "n>9007199254740992"},
	} {
		registry.Add(tc.format, tc.format, tc.schema)
		r := kgo.StringRecord(tc.value)
		if err := (&schemaChoice{Subject: tc.format}).encode(t.Context(), schemas, r, schema.Value); err != nil {
			t.Fatal(err)
		}
		if got := verdict(t, searchRequest{Field: tc.field}, &decodedRecord{Record: r, schemas: schemas}); got != "yes" {
			t.Errorf("%s: %s", tc.format, got)
		}
		for _, in := range []searchRequest{{Field: tc.field}, {Value: "absent"}} {
			if got := verdict(t, in, &decodedRecord{Record: r}); got != "unknown" {
				t.Errorf("%s without a registry: %s", tc.format, got)
			}
		}
	}
}

func FuzzNumbers(f *testing.F) {
	f.Add("-0.0120", "-12e-3")
	f.Add("100", "99.9")
	f.Fuzz(func(t *testing.T, a, b string) {
		x, y := parseOperand(a), parseOperand(b)
		if x.kind != numberKind || y.kind != numberKind || max(x.exponent, -x.exponent, y.exponent, -y.exponent) > 1000 {
			return
		}
		p, _ := new(big.Rat).SetString(a)
		q, _ := new(big.Rat).SetString(b)
		if got, want := x.compare(y), p.Cmp(q); got != want {
			t.Errorf("%s against %s: got %d, want %d", a, b, got, want)
		}
	})
}
