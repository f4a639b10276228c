package clusterfile

import (
	"maps"
	"slices"
	"strings"

	"go.yaml.in/yaml/v4"

	"github.com/raftsman/raftsman/internal/base/suggest"
	"github.com/raftsman/raftsman/internal/base/units"
)

// field is a value with its key. The zero value is a key that is absent.
type field struct {
	key   string
	line  int
	value *yaml.Node // never an alias
}

func newField(key string, line int, value *yaml.Node) field {
	if value.Kind == yaml.AliasNode {
		value = value.Alias
	}
	return field{key, line, value}
}

func (f field) absent() bool { return f.value == nil }
func (f field) blank() bool  { return f.absent() || f.value.Tag == "!!null" }

// reader takes YAML apart. It notes what is wrong and continues, so that one run reports all errors.
type reader struct{ Problems }

// mapping returns the keys of a map, including those that << merges into it.
func (r *reader) mapping(f field) map[string]field {
	if f.blank() {
		return nil
	}
	if strings.Contains(f.value.Value, ":\u00a0") {
		r.addf(f.value.Line, "a no-break space (U+00A0) follows a colon: replace it with a plain space")
		return nil
	}
	if f.value.Kind != yaml.MappingNode {
		r.addf(f.line, `%s: want lines of the form "key: value"`, f.key)
		return nil
	}
	own, all := map[string]field{}, map[string]field{}
	for pair := range slices.Chunk(f.value.Content, 2) {
		inner := newField(newField("", 0, pair[0]).value.Value, pair[0].Line, pair[1])
		if pair[0].Tag != "!!merge" {
			own[inner.key] = inner
			continue
		}
		for _, merged := range slices.Backward(oneOrMore(inner)) {
			maps.Copy(all, r.mapping(merged))
		}
	}
	maps.Copy(all, own)
	return all
}

// object is mapping for fixed keys.
func (r *reader) object(f field, keys ...string) map[string]field {
	fields := r.mapping(f)
	for _, key := range slices.Sorted(maps.Keys(fields)) {
		switch line := fields[key].line; {
		case slices.Contains(keys, key):
		case suggest.NearestName(key, keys) != "" && key != "password":
			r.addf(line, "unknown key %q in %s; did you mean %s?", key, f.key, suggest.NearestName(key, keys))
		default:
			r.addf(line, "unknown key %q in %s; use %s", key, f.key, strings.Join(keys, ", "))
		}
	}
	return fields
}

func oneOrMore(f field) (items []field) {
	if f.absent() {
		return nil
	}
	if f.value.Kind != yaml.SequenceNode {
		return []field{f}
	}
	for _, item := range f.value.Content {
		items = append(items, newField(f.key, item.Line, item))
	}
	return items
}

// section passes each entry of the lists to add. The result is nil if no document has such a list.
func section[K comparable, V any](r *reader, lists []field, add func(into map[K]V, entry field)) (entries map[K]V) {
	for _, f := range lists {
		if f.blank() {
			continue
		}
		if f.value.Kind != yaml.SequenceNode {
			r.addf(f.line, `%s: want a list, in which each entry begins with "- "`, f.key)
			continue
		}
		if entries == nil {
			entries = map[K]V{}
		}
		for _, entry := range oneOrMore(f) {
			add(entries, entry)
		}
	}
	return entries
}

// scalar returns a value as it was typed. A blank one is an error, because a template may have lost it.
func (r *reader) scalar(f field) (text string, ok bool) {
	switch {
	case f.absent():
	case f.blank():
		r.addf(f.line, "%s has no value: give one, or remove the line", f.key)
	case f.value.Kind != yaml.ScalarNode:
		r.addf(f.line, "%s: want a single value", f.key)
	default:
		return f.value.Value, true
	}
	return "", false
}

// text is "" only for a value that is absent or wrong.
func (r *reader) text(f field) string {
	text, ok := r.scalar(f)
	if ok && text == "" {
		r.addf(f.line, "%s is empty: give a value, or remove the line", f.key)
	}
	return text
}

func (r *reader) texts(f field) (texts []string) {
	items := oneOrMore(f)
	if len(items) == 0 && !f.absent() {
		r.addf(f.line, "%s is an empty list: give a value, or remove the line", f.key)
	}
	for _, item := range items {
		if text := r.text(item); text != "" {
			texts = append(texts, text)
		}
	}
	return texts
}

func (r *reader) count(f field, most int64) int {
	text := r.text(f)
	n, err := units.ParseInt(text)
	if text != "" && (err != nil || n < 1 || n > most) {
		r.addf(f.line, "%s %q: use a whole number from 1 to %d", f.key, text, most)
	}
	return int(n)
}

func (r *reader) flag(f field) bool {
	text := r.text(f)
	on, err := units.ParseBool(text)
	if text != "" && err != nil {
		r.addf(f.line, "%s %q: use true or false", f.key, text)
	}
	return on
}

// check notes an error about a value, if there is one.
func (r *reader) check(f field, err error) bool {
	if err != nil {
		r.addf(f.line, "%s: %w", f.key, err)
	}
	return err == nil
}
