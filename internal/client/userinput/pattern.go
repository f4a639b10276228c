package userinput

import (
	"bytes"
	"encoding/hex"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"
)

// Span is the start and the end of a match.
type Span [2]int

// Pattern is a /regular expression/, or a substring in each of the forms in which it may be stored.
type Pattern struct {
	re        *regexp.Regexp
	spellings [][]byte
	compact   []byte // the substring without jsonSpaces, to be found in objects and arrays
	binary    []byte // the substring read as hex, to be found in binary data
	// withinToken is set for a substring without JSON's punctuation, which therefore cannot span two tokens.
	withinToken bool
}

// How the console shows binary data, and characters that would hide or reorder text.
var (
	shownHex     = regexp.MustCompile(`^(?:0x(?:[[:xdigit:]]{2})+|[[:xdigit:]]{2}(?: [[:xdigit:]]{2})+)$`)
	shownControl = regexp.MustCompile(`<U\+[[:xdigit:]]{4}>`)
)

var regexpWithFlags = regexp.MustCompile(`^/(.+)/(?:i|g|gi|ig)$`)

// jsonSpaces removes the spaces that unfolded JSON and many encoders put around a member's name.
var jsonSpaces = strings.NewReplacer(`": `, `":`, `, "`, `,"`)

// IsRegexp reports whether a text is a /regular expression/.
func IsRegexp(text string) bool { return len(text) > 1 && text[0] == '/' && text[len(text)-1] == '/' }

// ParsePattern returns nil for an empty text. An error begins with name.
func ParsePattern(name, text string) (*Pattern, error) {
	if text == "" {
		return nil, nil
	}
	if IsRegexp(text) {
		re, err := regexp.Compile(text[1 : len(text)-1])
		if err != nil {
			return nil, fmt.Errorf("%s %q: %w", name, text, err)
		}
		return &Pattern{re: re}, nil
	}
	if m := regexpWithFlags.FindStringSubmatch(text); m != nil {
		return nil, fmt.Errorf("%s %q: a regular expression takes no flags after it: write /(?i)%s/ to ignore case, or /%s/ for this very text", name, text, m[1], regexp.QuoteMeta(text))
	}
	controls := shownControl.ReplaceAllStringFunc(text, func(code string) string {
		n, _ := strconv.ParseUint(code[3:7], 16, 16)
		return string(rune(n))
	})
	p := &Pattern{spellings: slices.CompactFunc([][]byte{[]byte(text), []byte(controls)}, bytes.Equal)}
	p.withinToken = !strings.ContainsAny(controls, "{}[]:,")
	if compact := jsonSpaces.Replace(controls); compact != controls {
		p.compact = []byte(compact)
	}
	if shownHex.MatchString(text) {
		p.binary, _ = hex.DecodeString(strings.ReplaceAll(strings.TrimPrefix(text, "0x"), " ", ""))
	}
	return p, nil
}

// Find returns up to limit matches. Missing data has none.
func (p *Pattern) Find(data []byte, limit int) (found []Span) {
	if p == nil || data == nil {
		return nil
	}
	if p.re != nil {
		for _, at := range p.re.FindAllIndex(data, limit) {
			found = append(found, Span(at))
		}
		return found
	}
	spellings := p.spellings
	hasMembers := len(data) > 0 && (data[0] == '{' || data[0] == '[')
	if p.compact != nil && hasMembers {
		spellings = append(slices.Clip(spellings), p.compact)
	}
	if p.binary != nil && IsBinary(data) {
		spellings = append(slices.Clip(spellings), p.binary)
	}
	for _, s := range spellings {
		for end := 0; len(found) < limit; {
			i := bytes.Index(data[end:], s)
			if i < 0 {
				break
			}
			end += i + len(s)
			found = append(found, Span{end - len(s), end})
		}
	}
	return found
}

// Matches reports whether the data has a match.
func (p *Pattern) Matches(data []byte) bool { return len(p.Find(data, 1)) > 0 }

// MatchesReadable reports whether the StoredJSON of data has a match, given that data itself has none.
func (p *Pattern) MatchesReadable(data []byte) bool {
	if p.withinToken && bytes.IndexByte(data, '\\') < 0 { // only spaces between tokens could go
		return false
	}
	readable := StoredJSON(data)
	return !bytes.Equal(readable, data) && p.Matches(readable)
}

// IsBinary reports whether the console shows a value in hex.
func IsBinary(data []byte) bool {
	return !utf8.Valid(data) || slices.ContainsFunc(data, func(b byte) bool { return b < '\t' })
}
