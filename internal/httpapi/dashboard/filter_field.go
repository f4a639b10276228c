package dashboard

import (
	"bytes"
	"cmp"
	"encoding/json"
	"regexp"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/raftsman/raftsman/internal/base/textio"
	"github.com/raftsman/raftsman/internal/client/userinput"
	"github.com/raftsman/raftsman/internal/schema"
)

// condition compares a field of a JSON value, such as customer.city=Paris or total>100.
type condition struct {
	name     string // as it was typed
	path     string // each name after a dot
	operator string // empty: the field exists
	text     string
	quoted   bool
	operand  operand            // the value of text
	pattern  *userinput.Pattern // text, if it is a regular expression
}

// yearFirst finds a part of a date, which is ordered as text.
var yearFirst = regexp.MustCompile(`^\d{4}(?:-|$)`)

// unquote returns the content of a JSON string, and anything else as it is.
func unquote(token []byte) string {
	if len(token) < 2 || token[0] != '"' || token[len(token)-1] != '"' {
		return string(token)
	}
	if bytes.IndexByte(token, '\\') >= 0 {
		var text string
		if json.Unmarshal(token, &text) == nil {
			return text
		}
	}
	return string(token[1 : len(token)-1])
}

// holds compares a JSON value. mismatch is true if the two sides have types that can't be compared by value.
func (c *condition) holds(value []byte) (met, mismatch bool) {
	if c.operator == "" {
		return true, false
	}
	text, isString := unquote(value), value[0] == '"'
	if c.pattern != nil {
		return c.pattern.Matches([]byte(text)) != (c.operator == "!="), false
	}
	if c.operator[0] == '=' || c.operator == "!=" {
		equal, mismatch := c.equals(text, isString)
		return equal != (c.operator == "!="), mismatch
	}
	field, order := parseOperand(text), strings.Compare(text, c.text)
	switch kind := c.operand.kind; {
	case kind == numberKind && c.quoted && isString: // the quotes ask for the order of text
		field.kind = kind
	case kind != textKind && kind == field.kind:
		order = field.compare(c.operand)
	case !isString, kind == numberKind, kind == dateKind && !yearFirst.MatchString(text):
		return false, !isBlank(text)
	}
	return strings.IndexByte(c.operator, "<=>"[order+1]) >= 0, field.kind != c.operand.kind && !isBlank(text)
}

// equals takes a string of digits for a number, because decimals and Protobuf's 64-bit integers are
// strings. But "007" does not equal 7, and a number in quotes equals only that text.
func (c *condition) equals(text string, isString bool) (equal, mismatch bool) {
	if text == c.text || c.operand.kind == textKind || c.operand.kind == numberKind && c.quoted {
		return text == c.text, false
	}
	field := parseOperand(text)
	if field.kind != c.operand.kind {
		return false, field.kind != textKind || !isString && text[0] == '{'
	}
	isCode := isString && (field.code || c.operand.code)
	return !isCode && field.compare(c.operand) == 0, false
}

// isBlank reports whether a field has no value that could be ordered.
func isBlank(text string) bool { return text == "" || text == "null" || text == "NaN" || text == "[]" }

// find returns the values in in.json that meet the condition, and why there may be others.
func (c *condition) find(in *content) ([]userinput.Span, gap) {
	w := fieldWalk{condition: c, document: in.json, decoded: in.decoded}
	if len(in.json) > 0 {
		w.value(c.path, true)
	} else if len(in.stored) > 0 && (!utf8.Valid(in.stored) || !json.Valid(in.stored)) {
		w.gap = gapNotJSON
	}
	return w.found, cmp.Or(in.gap(), w.gap)
}

// fieldWalk passes once over valid JSON without spaces.
type fieldWalk struct {
	*condition
	document []byte
	decoded  schema.Result
	at       int
	found    []userinput.Span
	gap      gap
}

// value passes the next value. If that is on the condition's path, rest is what remains of the path.
func (w *fieldWalk) value(rest string, onPath bool) {
	start := w.at
	switch w.document[start] {
	case '{':
		for w.next('}') {
			name := w.scalar()
			w.at++ // the colon
			if onPath {
				w.value(cutName(rest, textio.Unquote(name)))
			} else {
				w.value("", false)
			}
		}
	case '[':
		name, _, _ := strings.Cut(strings.TrimPrefix(rest, "."), ".")
		index, err := strconv.Atoi(name)
		for i := 0; w.next(']'); i++ {
			if err != nil { // without an index, any element may match
				w.value(rest, onPath)
			} else {
				w.value(rest[1+len(name):], onPath && i == index)
			}
		}
		if w.operator != "" && w.at-start > len("[]") {
			return
		}
	default:
		w.scalar()
	}
	if onPath && rest == "" && len(w.found) < maxMarks {
		w.check(start)
	}
}

// check compares the value that was just passed.
func (w *fieldWalk) check(start int) {
	value := w.document[start:w.at]
	if w.operand.kind != textKind {
		value = w.decoded.Scalar(value)
	}
	if met, mismatch := w.holds(value); met {
		w.found = append(w.found, userinput.Span{start, w.at})
	} else if mismatch {
		w.gap = gapUncompared
	}
}

// next passes an opening bracket or a comma, and reports whether a member follows. If none does,
// it passes the closing bracket.
func (w *fieldWalk) next(closing byte) bool {
	if w.document[w.at] != closing {
		w.at++
	}
	if w.document[w.at] != closing {
		return true
	}
	w.at++
	return false
}

// scalar passes a string, a number, true, false or null, and returns it.
func (w *fieldWalk) scalar() []byte {
	rest, size := w.document[w.at:], 1
	if rest[0] == '"' {
		for ; rest[size] != '"'; size++ {
			if rest[size] == '\\' {
				size++
			}
		}
		size++
	} else if size = bytes.IndexAny(rest, ",]}"); size < 0 {
		size = len(rest)
	}
	w.at += size
	return rest[:size]
}

// cutName removes a name, which may have dots itself, from the start of a path.
func cutName(path string, name []byte) (rest string, ok bool) {
	end := len(".") + len(name)
	if len(path) < end || path[len("."):end] != string(name) {
		return "", false
	}
	rest = path[end:]
	return rest, rest == "" || rest[0] == '.'
}
