package textio

import (
	"bytes"
	"cmp"
	"encoding"
	jsonv1 "encoding/json"
	"encoding/json/v2"
	"errors"
	"fmt"
	"reflect"
	"strings"
	"unicode/utf8"
)

// JSONError says where a JSON text is wrong, and why.
type JSONError struct {
	Line, Column int // from 1
	Cause        string
}

func (e *JSONError) Error() string {
	if e.Line == 1 {
		return fmt.Sprintf("column %d: %s", e.Column, e.Cause)
	}
	return fmt.Sprintf("line %d, column %d: %s", e.Line, e.Column, e.Cause)
}

// Unmarshal reads JSON that a person may have written, in any form that Decode takes. Values in etcd
// pass through it, so it keeps the rules of encoding/json: names match in any case, and may repeat.
func Unmarshal(data []byte, into any) error { return unmarshal(data, into, false) }

// UnmarshalStrict is Unmarshal that refuses unknown fields, which may be misspelt ones.
func UnmarshalStrict(data []byte, into any) error { return unmarshal(data, into, true) }

func unmarshal(data []byte, into any, strict bool) error {
	text, err := JSONText(data)
	if err != nil {
		return err
	}
	err = json.Unmarshal(text, into, jsonv1.DefaultOptionsV1(), json.RejectUnknownMembers(strict))
	if syntax, ok := errors.AsType[*jsonv1.SyntaxError](err); ok {
		return errorAt(text, syntax.Offset, "it is not valid JSON: "+syntax.Error())
	}
	if wrong, ok := errors.AsType[*jsonv1.UnmarshalTypeError](err); ok {
		return errorAt(text, wrong.Offset, fmt.Sprintf("%s must be %s, not %s", cmp.Or(wrong.Field, "the value"), jsonKind(wrong.Type), wrong.Value))
	}
	if err != nil {
		return errors.New(strings.TrimPrefix(err.Error(), "json: "))
	}
	return nil
}

// JSONText returns the text that Unmarshal parses. It is a part of data if there is nothing to convert.
func JSONText(data []byte) (text []byte, err error) {
	text = data
	if needsDecoding(data) {
		text, err = jsonEncoding(data).decode(data)
	}
	return bytes.TrimRight(text, "\n"), err
}

// jsonEncoding opens values that etcd holds in UTF-16 without a mark. JSON begins with an ASCII
// character and has no zero byte of its own, so one among the first two gives the byte order.
func jsonEncoding(data []byte) Encoding {
	switch bytes.IndexByte(data[:min(len(data), 2)], 0) {
	case 0:
		return utf16BE
	case 1:
		return utf16LE
	}
	return Encoding{}
}

// errorAt places a cause at the last of the first n bytes.
func errorAt(text []byte, n int64, cause string) error {
	read := text[:min(int(n), len(text))]
	line := read[bytes.LastIndexByte(read, '\n')+1:]
	return &JSONError{Line: bytes.Count(read, []byte("\n")) + 1, Column: max(utf8.RuneCount(line), 1), Cause: cause}
}

func jsonKind(t reflect.Type) string {
	switch kind := t.Kind(); {
	case kind == reflect.Pointer:
		return jsonKind(t.Elem())
	case kind == reflect.String, reflect.PointerTo(t).Implements(reflect.TypeFor[encoding.TextUnmarshaler]()):
		return "text"
	case kind == reflect.Bool:
		return "true or false"
	case t == reflect.TypeFor[[]byte]():
		return "text in base64"
	case kind == reflect.Slice, kind == reflect.Array:
		return "a list"
	case kind == reflect.Struct, kind == reflect.Map:
		return "an object"
	case kind == reflect.Float32, kind == reflect.Float64:
		return "a number"
	}
	return "a whole number"
}
