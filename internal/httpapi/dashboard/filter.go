package dashboard

import (
	"bytes"
	"cmp"
	"context"
	"encoding/hex"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/raftsman/raftsman/internal/schema"
)

// maxMarks bounds the matches of one pattern or condition that are highlighted in a text.
const maxMarks = 32

// span is the start and the end of a match.
type span [2]int

// pattern is a /regular expression/, or a substring in each of the forms in which it may be stored.
type pattern struct {
	re        *regexp.Regexp
	spellings [][]byte
	compact   []byte // the substring without jsonSpaces, to be found in objects and arrays
	binary    []byte // the substring read as hex, to be found in binary data
}

// How the page shows binary data, and characters that would hide or reorder text.
var (
	shownHex     = regexp.MustCompile(`^(?:0x(?:[[:xdigit:]]{2})+|[[:xdigit:]]{2}(?: [[:xdigit:]]{2})+)$`)
	shownControl = regexp.MustCompile(`<U\+[[:xdigit:]]{4}>`)
)

// jsonSpaces removes the spaces that unfolded JSON and many encoders put around a member's name.
var jsonSpaces = strings.NewReplacer(`": `, `":`, `, "`, `,"`)

func isRegexp(text string) bool { return len(text) > 1 && text[0] == '/' && text[len(text)-1] == '/' }

// parsePattern returns nil for an empty text.
func parsePattern(name, text string) (*pattern, error) {
	if text == "" {
		return nil, nil
	}
	if isRegexp(text) {
		re, err := regexp.Compile(text[1 : len(text)-1])
		if err != nil {
			return nil, fmt.Errorf("%s %q: %w", name, text, err)
		}
		return &pattern{re: re}, nil
	}
	controls := shownControl.ReplaceAllStringFunc(text, func(code string) string {
		n, _ := strconv.ParseUint(code[3:7], 16, 16)
		return string(rune(n))
	})
	p := &pattern{spellings: slices.CompactFunc([][]byte{[]byte(text), []byte(controls)}, bytes.Equal)}
	if compact := jsonSpaces.Replace(controls); compact != controls {
		p.compact = []byte(compact)
	}
	if shownHex.MatchString(text) {
		p.binary, _ = hex.DecodeString(strings.ReplaceAll(strings.TrimPrefix(text, "0x"), " ", ""))
	}
	return p, nil
}

// find returns up to limit matches. Missing data has none.
func (p *pattern) find(data []byte, limit int) (found []span) {
	if p == nil || data == nil {
		return nil
	}
	if p.re != nil {
		for _, at := range p.re.FindAllIndex(data, limit) {
			found = append(found, span(at))
		}
		return found
	}
	spellings := p.spellings
	if p.compact != nil && len(data) > 0 && (data[0] == '{' || data[0] == '[') {
		spellings = append(slices.Clip(spellings), p.compact)
	}
	if p.binary != nil && isBinary(data) {
		spellings = append(slices.Clip(spellings), p.binary)
	}
	for _, s := range spellings {
		for end := 0; len(found) < limit; {
			i := bytes.Index(data[end:], s)
			if i < 0 {
				break
			}
			end += i + len(s)
			found = append(found, span{end - len(s), end})
		}
	}
	return found
}

func (p *pattern) matches(data []byte) bool { return len(p.find(data, 1)) > 0 }

// isBinary reports whether the page shows a value in hex.
func isBinary(data []byte) bool {
	return !utf8.Valid(data) || slices.ContainsFunc(data, func(b byte) bool { return b < '\t' })
}

// filter chooses the records that meet all its parts, in their stored bytes or in what the page
// shows of them. The zero filter chooses all.
type filter struct {
	key, value, header *pattern
	headerName         string
	fields             []condition
}

func newFilter(in *searchRequest) (f filter, err error) {
	name, value, _ := strings.Cut(in.Header, "=")
	if f.headerName = name; name == "" && in.Header != "" {
		return f, fmt.Errorf("header %q: it must be NAME or NAME=VALUE", in.Header)
	}
	var errs [4]error
	f.key, errs[0] = parsePattern("key", in.Key)
	f.value, errs[1] = parsePattern("value", in.Value)
	f.header, errs[2] = parsePattern("header", value)
	f.fields, errs[3] = parseConditions(in.Field)
	return f, cmp.Or(errs[:]...)
}

// wants sets r.gap if it rejects a record only for what it could not check.
func (f *filter) wants(ctx context.Context, r *decodedRecord) bool {
	var doubt gap
	lacks := func(p *pattern, part schema.Part) bool {
		if p == nil || p.matches(*part.Of(r.Record)) || p.matches(r.content(ctx, part).json) {
			return false
		}
		doubt = r.content(ctx, part).gap()
		return doubt == noGap
	}
	unmet := func(c condition) bool {
		found, why := c.find(r.content(ctx, schema.Value))
		if len(found) > 0 {
			return false
		}
		doubt = why
		return doubt == noGap
	}
	if f.headerName != "" && !slices.ContainsFunc(r.Headers, f.wantsHeader) ||
		lacks(f.key, schema.Key) || lacks(f.value, schema.Value) || slices.ContainsFunc(f.fields, unmet) {
		return false
	}
	r.gap = doubt
	return doubt == noGap
}

func (f *filter) wantsHeader(h kgo.RecordHeader) bool {
	if h.Value == nil {
		h.Value = []byte{} // /^$/ finds it
	}
	return h.Key == f.headerName && (f.header == nil || f.header.matches(h.Value))
}
