package textio

import (
	"bytes"
	"encoding/json"
	"reflect"
	"testing"
)

// EachMember must take the same objects as encoding/json, and find the same members.
func FuzzEachMember(f *testing.F) {
	for _, text := range []string{"", "{}", "[]", "null", ` { "a" : [1, {"b":2}] , "\u0061":"` + "\xff" + `", "\ud800":null } `, `{"a":1,}`, `{"a":1}x`, `{"a"}`, `{"a":1`, `{1:2}`} {
		f.Add([]byte(text))
	}
	f.Fuzz(func(t *testing.T, text []byte) {
		original := bytes.Clone(text)
		got := make(map[string]json.RawMessage)
		err := EachMember(text, func(name, value []byte) error {
			got[string(name)] = value
			return nil
		})
		var want map[string]json.RawMessage
		isObject := json.Unmarshal(original, &want) == nil && want != nil
		if isObject != (err == nil) || isObject && !reflect.DeepEqual(got, want) {
			t.Errorf("%q: got %q, %v; want %q", original, got, err, want)
		}
		if !bytes.Equal(text, original) {
			t.Errorf("%q has become %q", original, text)
		}
	})
}

// JSONText must not skip a conversion that would change something.
func FuzzJSONText(f *testing.F) {
	for _, text := range []string{"{}\n\n", "{\r}", "{\n\ufeff}", "{}\n\x1a", "{\x00}\x00", "\xff\xfe{\x00", "\xfc"} {
		f.Add([]byte(text))
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		got, err := JSONText(data)
		want, wantErr := jsonEncoding(data).decode(data)
		if !bytes.Equal(got, bytes.TrimRight(want, "\n")) || (err == nil) != (wantErr == nil) {
			t.Errorf("%q: got %q, %v; want %q, %v", data, got, err, want, wantErr)
		}
	})
}
