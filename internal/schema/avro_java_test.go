//go:build differential

package schema

import (
	"bytes"
	"cmp"
	"encoding/json"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/raftsman/raftsman/internal/testkit/testseed"
)

// randomAvroType refers only to names whose declaration has begun. Now and then it makes a mistake.
func randomAvroType(d dice, depth int, names *[]string) any {
	kind := d.roll(12)
	if depth == 3 {
		kind = pick(d, 5, 9, 9, 9)
	} else if depth == 0 {
		kind %= 5
	}
	inner := func() any { return randomAvroType(d.fork(), depth-1, names) }
	named := func(kind string) object {
		name := pick(d, "a.", "a.", "b.") + strings.ToUpper(kind[:1]) + string(rune('a'+len(*names)%26)) + pick(d, "", "", "", "x")
		*names = append(*names, name)
		t := object{"type": kind, "name": name}
		if alias := pick(d, "", "", name[2:4], "b."+name[2:4], name[2:4]+"x"); alias != "" {
			t["aliases"] = []any{alias}
		}
		return t
	}
	var t object
	switch kind {
	case 0, 1:
		return pick(d, avroPrimitives...)
	case 2:
		return pick(d, object{"type": "int", "logicalType": "date"}, object{"type": "long", "logicalType": "timestamp-millis"},
			object{"type": "bytes", "logicalType": "decimal", "precision": 9, "scale": d.roll(3)})
	case 3:
		t = named("enum")
		t["symbols"] = pick(d, []any{"A"}, []any{"A", "B"}, []any{"C", "B", "A"})
		if d.roll(3) == 0 {
			t["default"] = pick(d, "A", "A", "A", "B")
		}
	case 4:
		if len(*names) > 0 && d.roll(3) > 0 {
			return pick(d, *names...)
		}
		t = named("fixed")
		t["size"] = 1 + d.roll(2)
	case 5, 6:
		branches := []any{"null"}[:d.roll(2)]
		for range 1 + d.roll(2) {
			if branch := inner(); kindOf(branch) != "array" || d.roll(10) == 0 {
				branches = append(branches, branch)
			} else {
				branches = append(branches, object{"type": "array", "items": branch})
			}
		}
		return branches
	case 7:
		t = object{"type": "array", "items": inner()}
	case 8:
		t = object{"type": "map", "values": inner()}
	default:
		t = named("record")
		t["fields"] = randomAvroFields(d, depth, names)
	}
	if d.roll(100) == 0 {
		t[pick(d, slices.Sorted(maps.Keys(t))...)] = pick[any](d, nil, 1, "1 x", []any{1}, object{})
	}
	return t
}

func randomAvroFields(d dice, depth int, names *[]string) []any {
	fields := []any{}
	for _, name := range []string{"a", "b", "c"} {
		d := d.fork()
		if d.roll(3) == 0 {
			continue
		}
		spellings := pick(d, []string{name, name + "2"}, []string{name, name + "2"}, []string{name + "2", name})
		field := object{"name": spellings[0], "type": randomAvroType(d.fork(), depth-1, names)}
		if d.roll(2) == 0 {
			field["default"] = pick[any](d, nil, 0, "1")
		}
		if n := d.roll(100); n < 40 {
			field["aliases"] = []any{spellings[1]}
		} else if n == 40 {
			field["aliases"] = []any{"a"}
		}
		fields = append(fields, field)
	}
	return fields
}

func randomAvroSchema(d dice) string {
	return string(must(json.Marshal(randomAvroType(d, 3, new([]string)))))
}

// TestAvroAgainstJava compares verdicts on validity and on compatibility with those of Apache's library.
func TestAvroAgainstJava(t *testing.T) {
	jars := os.Getenv("AVRO_JARS")
	if jars == "" {
		t.Fatal("set AVRO_JARS to the output of test/clients/java/jars.sh avro, or run make test-differential")
	}
	var pairs [][2]string
	for _, text := range avroUnusual {
		pairs = append(pairs, [2]string{text, `"int"`})
	}
	for _, r := range avroInvalid {
		pairs = append(pairs, [2]string{r.text, `"int"`})
	}
	for _, c := range avroChanges {
		pairs = append(pairs, [2]string{c.reader, c.writer})
	}
	for d := newDice(testseed.For(t)); len(pairs) < 20_000; {
		a, b := similar(d.Uint64(), randomAvroSchema)
		pairs = append(pairs, [2]string{a, b}, [2]string{b, a})
	}
	java := exec.CommandContext(t.Context(), "java", "-XX:+UseSerialGC", "-cp", filepath.Join(jars, "*"), "testdata/AvroVerdicts.java")
	java.Stdin, java.Stderr = bytes.NewReader(must(json.Marshal(pairs))), os.Stderr
	verdicts := strings.Fields(string(must(java.Output())))
	if len(verdicts) != len(pairs) {
		t.Fatalf("Java gave %d verdicts for %d pairs", len(verdicts), len(pairs))
	}
	counts := make(map[string]int)
	for i, pair := range pairs {
		reader, err := Parse(t.Context(), Avro, pair[0], nil)
		writer, err2 := Parse(t.Context(), Avro, pair[1], nil)
		got, why := "invalid", any(cmp.Or(err, err2))
		if err == nil && err2 == nil {
			found := reader.Conflicts(t.Context(), writer)
			if got, why = "compatible", found; len(found) > 0 {
				got = "incompatible"
			}
		}
		// Java throws if a field matches several by its aliases, even in a branch of a union that it does not need.
		if counts[verdicts[i]]++; got != verdicts[i] && (verdicts[i] != "ambiguous" || got == "invalid") {
			t.Errorf("reader %s\nwriter %s\ngot %s %q, and Java %s", pair[0], pair[1], got, why, verdicts[i])
		}
	}
	t.Logf("Java's verdicts: %v", counts)
	if min(counts["compatible"], counts["incompatible"]) < 2000 {
		t.Error("the generated changes test too little")
	}
}
