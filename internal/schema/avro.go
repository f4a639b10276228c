package schema

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// avroType is a node of an Avro schema. A recursive schema is a cycle of nodes.
//
// Avro is converted straight to JSON and back, without Go values between. That keeps the order of
// fields and the branch of each union, and lets decoding stop at the size limit.
type avroType struct {
	kind     string // a primitive type, or record, enum, fixed, array, map or union
	name     string // the full name of a record, enum or fixed
	fields   []avroField
	symbols  []string
	items    *avroType // of an array or map
	branches []*avroType
	plain    map[string]int // the results of plainBranch
	size     int            // of a fixed

	aliases    []any // as they are spelled
	hasDefault bool  // of an enum

	logical          string // empty unless it is known and fits kind
	precision, scale int
}

type avroField struct {
	name         string
	aliases      []any
	typ          *avroType
	defaultValue any
	hasDefault   bool
}

// label names a type as a branch of a union.
func (t *avroType) label() string { return cmp.Or(t.name, t.kind) }

// jsonKind is the JSON type that values of t usually have.
func (t *avroType) jsonKind() string {
	if t.logical != "" {
		return "string"
	}
	switch t.kind {
	case "int", "long", "float", "double":
		return "number"
	case "bytes", "fixed", "enum":
		return "string"
	case "record", "map":
		return "object"
	}
	return t.kind
}

// plainBranch is the branch of a union that a JSON value of this kind means if it has no label,
// or -1. Values of any other branch are written as {"LABEL": value}.
func (t *avroType) plainBranch(kind string) int {
	notNull := func(b *avroType) bool { return b.kind != "null" }
	if first := slices.IndexFunc(t.branches, notNull); kind != "null" && !slices.ContainsFunc(t.branches[first+1:], notNull) {
		return first
	}
	if kind == "object" { // it could be mistaken for a label
		return -1
	}
	// Many words are valid base64, so a string takes precedence over bytes.
	hasString := slices.ContainsFunc(t.branches, func(b *avroType) bool { return b.kind == "string" })
	return slices.IndexFunc(t.branches, func(b *avroType) bool {
		isBase64 := b.logical == "" && (b.kind == "bytes" || b.kind == "fixed")
		return b.jsonKind() == kind && !(isBase64 && hasString)
	})
}

func parseAvro(text string, refs []reference) (t *avroType, err error) {
	names := make(avroNames)
	for _, s := range append(slices.Clip(refs), reference{text: text}) {
		doc, err := parseJSON([]byte(s.text))
		if err != nil {
			return nil, err
		}
		if t, err = names.parse(doc, ""); err != nil {
			return nil, err
		}
	}
	return t, nil
}

// avroNames holds the named types that have been declared, by full name.
type avroNames map[string]*avroType

var avroPrimitives = []string{"null", "boolean", "int", "long", "float", "double", "bytes", "string"}

func (names avroNames) parse(doc any, namespace string) (*avroType, error) {
	if len(namespace) > maxNameBytes {
		return nil, errLongName
	}
	switch doc := doc.(type) {
	case string:
		if slices.Contains(avroPrimitives, doc) {
			return &avroType{kind: doc}, nil
		}
		if t := cmp.Or(names[fullName(namespace, doc)], names[doc]); t != nil {
			return t, nil
		}
		return nil, fmt.Errorf("type %q is neither declared nor among the registered references", doc)
	case []any:
		union := &avroType{kind: "union"}
		for _, item := range doc {
			branch, err := names.parse(item, namespace)
			if err != nil {
				return nil, err
			}
			if branch.kind == "union" {
				return nil, errors.New("a union contains a union")
			}
			union.branches = append(union.branches, branch)
		}
		union.plain = make(map[string]int)
		for _, kind := range []string{"null", "boolean", "number", "string", "array", "object"} {
			union.plain[kind] = union.plainBranch(kind)
		}
		return union, nil
	case map[string]any:
		return names.parseObject(doc, namespace)
	}
	return nil, errors.New("a type is missing")
}

func (names avroNames) parseObject(doc map[string]any, namespace string) (t *avroType, err error) {
	t = &avroType{kind: attribute[string](doc, "type")}
	switch t.kind {
	case "array":
		t.items, err = names.parse(doc["items"], namespace)
	case "map":
		t.items, err = names.parse(doc["values"], namespace)
	case "record", "error":
		t.kind, namespace = "record", names.declare(t, doc, namespace)
		for _, item := range attribute[[]any](doc, "fields") {
			field, _ := item.(map[string]any)
			f := avroField{name: attribute[string](field, "name"), aliases: attribute[[]any](field, "aliases")}
			f.defaultValue, f.hasDefault = field["default"]
			if f.typ, err = names.parse(field["type"], namespace); err != nil {
				return nil, err
			}
			t.fields = append(t.fields, f)
		}
	case "enum":
		names.declare(t, doc, namespace)
		_, t.hasDefault = doc["default"].(string)
		for _, symbol := range attribute[[]any](doc, "symbols") {
			t.symbols = append(t.symbols, fmt.Sprint(symbol))
		}
	case "fixed":
		names.declare(t, doc, namespace)
		if t.size = intAttribute(doc, "size"); t.size < 0 || t.size > maxBytes {
			return nil, fmt.Errorf("%s has the size %d", t.name, t.size)
		}
	default:
		if !slices.Contains(avroPrimitives, t.kind) {
			return names.parse(doc["type"], namespace)
		}
	}
	t.setLogical(doc)
	return t, err
}

// declare names a type, and returns the namespace of the types inside it.
func (names avroNames) declare(t *avroType, doc map[string]any, namespace string) string {
	if own, ok := doc["namespace"].(string); ok {
		namespace = own
	}
	t.name = fullName(namespace, attribute[string](doc, "name"))
	t.aliases = attribute[[]any](doc, "aliases")
	names[t.name] = t
	return t.name[:max(strings.LastIndex(t.name, "."), 0)]
}

func fullName(namespace, name string) string {
	if namespace == "" || strings.Contains(name, ".") {
		return strings.TrimPrefix(name, ".")
	}
	return namespace + "." + name
}

// attribute is zero if it is missing or has another type. The registry has validated the schema.
func attribute[T any](doc map[string]any, name string) T {
	value, _ := doc[name].(T)
	return value
}

func intAttribute(doc map[string]any, name string) int {
	n, _ := strconv.Atoi(cmp.Or(attribute[json.Number](doc, name).String(), attribute[string](doc, name)))
	return n
}
