package dashboard

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/raftsman/raftsman/internal/schema"
)

const maxConditions = 16

// condition compares a field of a JSON value, such as customer.city=Paris or total>100.
type condition struct {
	path     string // each name after a dot
	operator string // empty: the field exists
	text     string
	quoted   bool
	operand  operand  // the value of text
	pattern  *pattern // text, if it is a regular expression
}

var (
	conjunct        = regexp.MustCompile(`(?s)(?:"(?:\\.|[^"\\])*"|.)+?(?:&&|$)`) // up to an && outside quotes
	conditionSyntax = regexp.MustCompile(`(?s)^([^=!<>]+?)\s*(?:(==?|!=|[<>]=?)\s*(.*))?$`)
	// otherSyntax finds, outside a value's quotes, the rest of an operator such as => or a second condition.
	otherSyntax  = regexp.MustCompile(`(?i)^(?:[=>]|~\s*/.*/$)|^(?:"(?:\\.|[^"\\])*"|'[^']*'|[^"']*)(?:\s*\|\||\s+(?:and|or)\s.*[=<>])`)
	yearFirst    = regexp.MustCompile(`^\d{4}(?:-|$)`) // a part of a date, which is ordered as text
	pathSpelling = strings.NewReplacer("[]", "", "[*]", "", "[", ".", "]", "", `"`, "")
)

// parseConditions reads conditions that are joined by &&.
func parseConditions(text string) (all []condition, err error) {
	if strings.TrimSpace(text) == "" {
		return nil, nil
	}
	for _, part := range conjunct.FindAllString(text, maxConditions+1) {
		m := conditionSyntax.FindStringSubmatch(strings.TrimSpace(strings.TrimSuffix(part, "&&")))
		if m == nil || m[2] == "" && strings.Contains(m[1], ":") || len(all) == maxConditions {
			return nil, fmt.Errorf("field %.100q: write up to %d conditions such as customer.city=Paris && total>100", part, maxConditions)
		}
		if !isRegexp(m[3]) && otherSyntax.MatchString(m[3]) {
			return nil, fmt.Errorf("field %.100q: compare with =, !=, <, <=, > or >=, join conditions with &&, and write alternatives as status=/paid|open/; if all this is one value, put it in quotes", part)
		}
		path := pathSpelling.Replace(strings.TrimPrefix(m[1], "$."))
		c := condition{path: "." + strings.TrimPrefix(path, "."), operator: m[2], text: m[3]}
		if isRegexp(c.text) && !strings.ContainsAny(c.operator, "<>") {
			if c.pattern, err = parsePattern("field", c.text); err != nil {
				return nil, err
			}
		} else if len(c.text) > 1 && c.text[0] == '\'' && strings.HasSuffix(c.text, "'") {
			c.text = c.text[1 : len(c.text)-1]
		} else {
			c.text = unquote([]byte(c.text))
		}
		c.quoted, c.operand = c.text != m[3], parseOperand(c.text)
		all = append(all, c)
	}
	return all, nil
}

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
		return c.pattern.matches([]byte(text)) != (c.operator == "!="), false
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
func (c *condition) find(in *content) ([]span, gap) {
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
	found    []span
	gap      gap
}

// value passes the next value. If that is on the condition's path, rest is what remains of the path.
func (w *fieldWalk) value(rest string, onPath bool) {
	start := w.at
	switch w.document[start] {
	case '{':
		for w.next('}') {
			inner, named := cutName(rest, unquote(w.scalar()))
			w.at++ // the colon
			w.value(inner, onPath && named)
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
		w.found = append(w.found, span{start, w.at})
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
func cutName(path, name string) (rest string, ok bool) {
	if rest, ok = strings.CutPrefix(path, "."+name); ok && (rest == "" || rest[0] == '.') {
		return rest, true
	}
	return "", false
}
