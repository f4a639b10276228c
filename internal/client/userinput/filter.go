package userinput

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"
)

// Filter chooses the records that meet all its parts. The zero Filter chooses all.
type Filter struct {
	Key, Value *Pattern // nil: any
	Headers    []Header
}

// Header asks for a header by its name, and optionally by its value.
type Header struct {
	Name  string
	Value *Pattern // nil: any
}

// NewFilter takes the texts of patterns, and headers as NAME or NAME=PATTERN, which && may join. An error begins with
// "key", "value" or "header".
func NewFilter(key, value string, headers []string) (Filter, error) {
	var f Filter
	var keyErr, valueErr error
	f.Key, keyErr = ParsePattern("key", key)
	f.Value, valueErr = ParsePattern("value", value)
	for _, text := range headers {
		for _, condition := range splitHeaders(text) {
			h, err := parseHeader(condition)
			if err != nil {
				return f, err
			}
			f.Headers = append(f.Headers, h)
		}
	}
	return f, cmp.Or(keyErr, valueErr)
}

func parseHeader(text string) (Header, error) {
	name, value, _ := strings.Cut(text, "=")
	otherOperator := strings.TrimRight(name, "!<>~") != name || strings.HasPrefix(value, "=")
	var remedy string
	switch {
	case name == "":
		remedy = "it must be NAME or NAME=VALUE"
	case otherOperator:
		remedy = "the only operator is =: write NAME=TEXT or NAME=/REGEXP/"
	case strings.TrimSpace(name) != name, strings.Contains(name, ": "):
		remedy = "write NAME=VALUE, without spaces around the name"
	case IsRegexp(name):
		remedy = "only the value can be a regular expression: write NAME=/REGEXP/"
	default:
		pattern, err := parseHeaderValue(value)
		if err == nil {
			return Header{Name: name, Value: pattern}, nil
		}
		remedy = err.Error()
	}
	return Header{}, fmt.Errorf("header %q: %s", text, remedy)
}

// Wants searches a key or value as it is stored, and as readable JSON. One that is missing matches nothing.
func (f *Filter) Wants(r *kgo.Record) bool {
	has := func(p *Pattern, data []byte) bool { return p == nil || p.Matches(data) || p.MatchesReadable(data) }
	return f.WantsHeaders(r) && has(f.Key, r.Key) && has(f.Value, r.Value)
}

// WantsHeaders is the part of Wants that looks at the headers.
func (f *Filter) WantsHeaders(r *kgo.Record) bool {
	for _, wanted := range f.Headers {
		if !slices.ContainsFunc(r.Headers, wanted.Matches) {
			return false
		}
	}
	return true
}

// Matches takes a header without a value for an empty one.
func (wanted Header) Matches(h kgo.RecordHeader) bool {
	if h.Value == nil {
		h.Value = []byte{}
	}
	return h.Key == wanted.Name && (wanted.Value == nil || wanted.Value.Matches(h.Value))
}
