package dashboard

import (
	"bytes"
	"encoding/json"
	"fmt"
	"math/big"
	"regexp"
	"strconv"
	"strings"
)

const maxConditions = 16

// condition compares a field of a JSON value, such as customer.city=Paris or total>100.
type condition struct {
	path     string // each name after a dot
	operator string // empty: the field exists
	text     string
	number   *big.Float // text, if it is a number
	pattern  *pattern   // text, if it is a regular expression
}

var (
	conjunct        = regexp.MustCompile(`(?s)(?:"(?:\\.|[^"\\])*"|.)+?(?:&&|$)`) // up to an && outside quotes
	conditionSyntax = regexp.MustCompile(`(?s)^([^=!<>]+?)\s*(?:(==?|!=|[<>]=?)\s*(.*))?$`)
	// otherSyntax finds, outside a value's quotes, the rest of an operator such as => or a second condition.
	otherSyntax  = regexp.MustCompile(`(?i)^(?:[=>]|~\s*/.*/$)|^(?:"(?:\\.|[^"\\])*"|'[^']*'|[^"']*)(?:\s*\|\||\s+(?:and|or)\s.*[=<>])`)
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
		c := condition{path: "." + strings.TrimPrefix(path, "."), operator: m[2], text: m[3], number: parseNumber(m[3])}
		if isRegexp(c.text) && !strings.ContainsAny(c.operator, "<>") {
			if c.pattern, err = parsePattern("field", c.text); err != nil {
				return nil, err
			}
		} else if len(c.text) > 1 && c.text[0] == '\'' && strings.HasSuffix(c.text, "'") {
			c.text = c.text[1 : len(c.text)-1]
		} else {
			c.text = unquote([]byte(c.text))
		}
		all = append(all, c)
	}
	return all, nil
}

// parseNumber returns nil for what is no number. Its precision tells all that it takes apart.
func parseNumber(text string) *big.Float {
	if len(text) > 100 {
		return nil
	}
	n, _, err := big.ParseFloat(text, 10, 384, big.ToNearestEven)
	if err != nil {
		return nil
	}
	return n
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

// holds compares a JSON value. Strings of digits are ordered as numbers, because Protobuf's
// 64-bit integers are strings, but "007" does not equal 7.
func (c *condition) holds(value []byte) bool {
	if c.operator == "" {
		return true
	}
	text, ordered := unquote(value), strings.ContainsAny(c.operator, "<>")
	if c.pattern != nil {
		return c.pattern.matches([]byte(text)) != (c.operator == "!=")
	}
	order, quoted := strings.Compare(text, c.text), value[0] == '"'
	if n := parseNumber(text); n != nil && c.number != nil && (ordered || !quoted) {
		order = n.Cmp(c.number)
	} else if ordered && (c.number != nil || !quoted) {
		return false
	}
	if c.operator == "!=" {
		return order != 0
	}
	return strings.IndexByte(c.operator, "<=>"[order+1]) >= 0
}

// find returns the values that meet the condition in a result of readableJSON.
func (c *condition) find(document []byte) []span {
	w := fieldWalk{condition: c, document: document}
	if len(document) > 0 {
		w.value(c.path, true)
	}
	return w.found
}

// fieldWalk passes once over valid JSON without spaces.
type fieldWalk struct {
	*condition
	document []byte
	at       int
	found    []span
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
	if onPath && rest == "" && len(w.found) < maxMarks && w.holds(w.document[start:w.at]) {
		w.found = append(w.found, span{start, w.at})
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
