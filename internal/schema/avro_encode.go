package schema

import (
	"cmp"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"
	"uuid"

	"golang.org/x/text/encoding/charmap"
)

func (t *avroType) encode(text []byte) ([]byte, error) {
	value, err := parseJSON(text)
	if err != nil {
		return nil, err
	}
	e := avroEncoder{out: make([]byte, 0, len(text)), steps: 1<<20 + 16*len(text)}
	switch err := e.value(t, value, 0); {
	case e.limit != nil:
		return nil, e.limit
	case err != nil:
		return nil, err
	case t.isRawBytes():
		_, n := binary.Varint(e.out)
		return e.out[n:], nil
	}
	return e.out, nil
}

// avroEncoder turns parsed JSON into data.
type avroEncoder struct {
	out       []byte
	inDefault bool  // the value is a schema's default, which writes bytes as Latin-1 text
	steps     int   // values left to try: nested unions multiply the attempts
	limit     error // the limit that was reached
}

func appendSized[B string | []byte](out []byte, b B) []byte {
	return append(binary.AppendVarint(out, int64(len(b))), b...)
}

func (e *avroEncoder) value(t *avroType, v any, depth int) error {
	switch e.steps--; {
	case depth > maxDepth:
		e.limit = errTooDeep
	case len(e.out) > maxBytes:
		e.limit = errTooLarge
	case e.steps < 0:
		e.limit = errors.New(`too many union branches had to be tried: name each branch, as in {"TYPE": value}`)
	}
	object, isObject := v.(map[string]any)
	list, isList := v.([]any)
	switch {
	case e.limit != nil:
		return e.limit
	case t.kind == "union":
		return e.union(t, v, depth)
	case t.kind == "record" && isObject:
		return e.record(t, object, depth)
	case t.kind == "map" && isObject:
		e.beginBlock(len(object))
		for _, key := range slices.Sorted(maps.Keys(object)) {
			e.out = appendSized(e.out, key)
			if err := e.value(t.items, object[key], depth+1); err != nil {
				return fmt.Errorf("key %.60q: %w", key, err)
			}
		}
		e.out = append(e.out, 0)
	case t.kind == "array" && isList:
		e.beginBlock(len(list))
		for i, item := range list {
			if err := e.value(t.items, item, depth+1); err != nil {
				return fmt.Errorf("item %d: %w", i, err)
			}
		}
		e.out = append(e.out, 0)
	case !e.scalar(t, v):
		return mismatch(t, v)
	}
	return nil
}

func (e *avroEncoder) beginBlock(count int) {
	if count > 0 {
		e.out = binary.AppendVarint(e.out, int64(count))
	}
}

// scalar reports whether v fits t. A number may be in quotes.
func (e *avroEncoder) scalar(t *avroType, v any) bool {
	text, isString := v.(string)
	if number, ok := v.(json.Number); ok {
		text = number.String()
	}
	switch t.kind {
	case "null":
		return v == nil
	case "boolean":
		var b byte
		if v == any(true) {
			b = 1
		}
		e.out = append(e.out, b)
		return kindOf(v) == "boolean"
	case "int", "long":
		n, ok := parseInteger(text)
		if isString && t.logical != "" {
			n, ok = timeTypes[t.logical].parse(text)
		}
		e.out = binary.AppendVarint(e.out, n)
		return ok && (t.kind == "long" || n == int64(int32(n)))
	case "float":
		f, err := strconv.ParseFloat(text, 32)
		e.out = binary.LittleEndian.AppendUint32(e.out, math.Float32bits(float32(f)))
		return err == nil
	case "double":
		f, err := strconv.ParseFloat(text, 64)
		bits := math.Float64bits(f)
		if math.IsNaN(f) {
			bits = 0x7ff8 << 48 // the NaN of Java and Python; Go's differs
		}
		e.out = binary.LittleEndian.AppendUint64(e.out, bits)
		return err == nil
	case "string":
		e.out = appendSized(e.out, text)
		return isString && (t.logical != "uuid" || e.inDefault || isUUID(text))
	case "enum":
		i := slices.Index(t.symbols, text)
		e.out = binary.AppendVarint(e.out, int64(i))
		return isString && i >= 0
	case "bytes", "fixed":
		return (isString || strings.HasSuffix(t.logical, "decimal") && !e.inDefault) && e.bytes(t, text)
	}
	return false
}

// isUUID accepts only the form with hyphens, as Avro does.
func isUUID(text string) bool {
	_, err := uuid.Parse(text)
	return err == nil && len(text) == 36
}

// parseInteger also takes whole numbers such as 2.0 and 1e3.
func parseInteger(text string) (int64, bool) {
	if n, err := strconv.ParseInt(text, 10, 64); err == nil {
		return n, true
	}
	if n, ok := unscaled(text, 0); ok {
		return n.Int64(), n.IsInt64()
	}
	return 0, false
}

func (e *avroEncoder) bytes(t *avroType, text string) bool {
	b, ok := t.parseBytes(text)
	if e.inDefault {
		latin1, err := charmap.ISO8859_1.NewEncoder().Bytes([]byte(text))
		b, ok = latin1, err == nil
	}
	if t.kind == "bytes" {
		e.out = appendSized(e.out, b)
		return ok
	}
	e.out = append(e.out, b...)
	return ok && len(b) == t.size
}

func (e *avroEncoder) record(t *avroType, object map[string]any, depth int) error {
	var unknown []string
	for name := range object {
		if !slices.ContainsFunc(t.fields, func(f avroField) bool { return f.name == name }) {
			unknown = append(unknown, name)
		}
	}
	if len(unknown) > 0 {
		return fmt.Errorf("%s has no field %.60q", t.name, slices.Min(unknown))
	}
	outer := e.inDefault
	defer func() { e.inDefault = outer }()
	for _, f := range t.fields {
		v, given := object[f.name]
		if e.inDefault = outer || !given; !given {
			v = f.defaultValue // without a default it is null, which an optional field takes
		}
		switch err := e.value(f.typ, v, depth+1); {
		case err != nil && !given && !f.hasDefault:
			return fmt.Errorf("field %s is missing and has no default", f.name)
		case err != nil:
			return fmt.Errorf("field %s: %w", f.name, err)
		}
	}
	return nil
}

// union tries the plain branch, then one that v names, then those of v's JSON kind, then the rest.
// A number goes to the first branch that does not round it, if there is one.
func (e *avroEncoder) union(t *avroType, v any, depth int) error {
	start, kind := len(e.out), kindOf(v)
	var first error
	fits := func(i int, v any) bool {
		e.out = binary.AppendVarint(e.out[:start], int64(i))
		err := e.value(t.branches[i], v, depth)
		first = cmp.Or(first, err)
		return err == nil
	}
	plain := t.plain[kind]
	if e.inDefault && len(t.branches) > 0 {
		plain = 0
	} else if number, ok := v.(json.Number); ok {
		for i, b := range t.branches {
			if b.jsonKind() == kind && !b.rounds(number) && fits(i, v) {
				return nil
			}
		}
	}
	if plain >= 0 && fits(plain, v) {
		return nil
	}
	if object, _ := v.(map[string]any); len(object) == 1 {
		for i, b := range t.branches {
			if inner, ok := object[b.label()]; ok {
				first = nil // the named branch explains a failure best
				if fits(i, inner) {
					return nil
				}
			}
		}
	}
	for _, sameKind := range []bool{true, false} {
		if !sameKind && first == nil {
			first = mismatch(t, v)
		}
		for i, b := range t.branches {
			if i != plain && (b.jsonKind() == kind) == sameKind && fits(i, v) {
				return nil
			}
		}
	}
	if object, _ := v.(map[string]any); len(object) == 1 {
		for _, b := range t.branches {
			if _, ok := object[b.name[strings.LastIndex(b.name, ".")+1:]]; ok && strings.Contains(b.name, ".") {
				return fmt.Errorf("%w; to name a branch, use its full name %s", first, b.name)
			}
		}
	}
	return first
}

// rounds reports whether t is a float or double that loses digits which a double or long would keep.
func (t *avroType) rounds(number json.Number) bool {
	bits := 64
	if t.kind == "float" {
		bits = 32
	} else if t.kind != "double" {
		return false
	}
	f, _ := strconv.ParseFloat(number.String(), bits)
	stored := strconv.FormatFloat(f, 'f', -1, bits)
	if _, err := number.Int64(); err == nil {
		return stored != number.String()
	}
	f, _ = number.Float64()
	return stored != strconv.FormatFloat(f, 'f', -1, 64)
}

func kindOf(v any) string {
	switch v.(type) {
	case nil:
		return "null"
	case bool:
		return "boolean"
	case json.Number:
		return "number"
	case string:
		return "string"
	case []any:
		return "array"
	}
	return "object"
}

func mismatch(t *avroType, v any) error {
	got := kindOf(v)
	switch got {
	case "string":
		got = fmt.Sprintf("%.60q", v)
	case "number":
		got = fmt.Sprintf("%.60s", v)
	}
	return fmt.Errorf("expected %.300s, got %s", t.expected(), got)
}

// expected describes the JSON that t takes.
func (t *avroType) expected() string {
	switch layout := timeTypes[t.logical].layout; {
	case layout != "":
		return t.logical + " such as " + time.Date(2026, 3, 1, 10, 0, 0, 0, time.UTC).Format(layout)
	case t.logical == "decimal":
		return fmt.Sprintf("a decimal with at most %d digits before the point and %d after it", t.precision-t.scale, t.scale)
	case t.logical == "duration":
		return "a duration such as P1M2DT3.000S"
	case t.logical != "":
		return t.logical
	case t.kind == "enum":
		return "one of " + strings.Join(t.symbols, ", ")
	case t.kind == "bytes":
		return "bytes in base64"
	case t.kind == "fixed":
		return fmt.Sprintf("%d bytes in base64", t.size)
	case t.kind == "union":
		var labels []string
		for _, b := range t.branches {
			labels = append(labels, b.label())
		}
		return strings.Join(labels, " or ")
	}
	return t.label()
}
