package dashboard

import (
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"strings"
	"time"

	"github.com/raftsman/raftsman/internal/base/units"
	"github.com/raftsman/raftsman/internal/client/userinput"
)

const (
	maxConditions = 16
	doubleQuoted  = `"(?:\\.|[^"\\])*"`
)

var (
	conjunct        = regexp.MustCompile(`(?s)(?:` + doubleQuoted + `|.)+?(?:&&|$)`) // up to an && outside quotes
	conditionSyntax = regexp.MustCompile(`(?s)^([^=!<>]+?)\s*(?:(==?|!=|[<>]=?)\s*(.*))?$`)
	pathSpelling    = strings.NewReplacer("[]", "", "[*]", "", "[", ".", "]", "", `"`, "")

	// literalInPath finds the parts of a path in which any character is allowed.
	literalInPath = regexp.MustCompile(doubleQuoted + `|\[\*\]`)
	// operatorInPath finds what other languages use to join or compare.
	operatorInPath = regexp.MustCompile(`(?i)[&|,;()~*"]|\s(?:and|or|in|is|like|contains)\s|^not\s`)

	quotedValue = regexp.MustCompile(`(?s)^(?:` + doubleQuoted + `|'[^']*')$`)
	// operatorInValue finds the rest of an operator such as =>, a second condition, or a range. Base64 may end in =.
	operatorInValue = regexp.MustCompile(`(?i)[&|,;<>]|^[=~!]|=[^=]|\s(?:and|or)\s|^[-+.\d]*\d\.\.[-+.\d]+$`)
	// secondRegexp finds the end of one regular expression, and a condition with another.
	secondRegexp = regexp.MustCompile(`[^\\]/[\s&|,;]+[\w.\[\]$ ]+!?=\s*/`)
	dateLike     = regexp.MustCompile(`^\d{4}-\d\d?-\d\d?(?:[ T]\d.*)?$`)
	// unreadTime finds a relative time, and a date with slashes. As text, they would be ordered wrongly.
	unreadTime = regexp.MustCompile(`^@?[-+](?:\d+[smhdw])+$|^\d{1,4}/\d\d?/\d{1,4}\b`)

	errUnreadTime = errors.New("write a time as 2027-01-05 or 2027-01-05T07:30:00Z; to compare it as text, put it in quotes")
	errConditions = fmt.Errorf("write up to %d conditions such as customer.city=Paris && total>100", maxConditions)
	errOperators  = errors.New("compare with =, !=, <, <=, > or >=, join conditions with &&, and write alternatives as status=/paid|open/; if all this is one name or value, put it in quotes")
)

// parseConditions reads conditions that are joined by &&. It refuses a text that may have been meant otherwise.
func parseConditions(text string) (all []condition, _ error) {
	text = strings.TrimSpace(text)
	parts := conjunct.FindAllString(text, maxConditions+1)
	if len(parts) > maxConditions || strings.HasSuffix(text, "&&") {
		return nil, fmt.Errorf("field %.100q: %w", text, errConditions)
	}
	for _, part := range parts {
		typed := strings.TrimSpace(strings.TrimSuffix(part, "&&"))
		c, err := parseCondition(typed)
		if err != nil {
			return nil, fmt.Errorf("field %.100q: %w", typed, err)
		}
		all = append(all, c)
	}
	return all, nil
}

func parseCondition(typed string) (c condition, err error) {
	m := conditionSyntax.FindStringSubmatch(typed)
	if m == nil {
		return c, errConditions
	}
	name := m[1]
	operator := m[2]
	value := m[3]
	if operator == "" && strings.Contains(name, ":") {
		return c, errConditions
	}
	if operatorInPath.MatchString(literalInPath.ReplaceAllString(name, "")) {
		return c, errOperators
	}
	path := pathSpelling.Replace(strings.TrimPrefix(name, "$."))
	c = condition{name: name, path: "." + strings.TrimPrefix(path, "."), operator: operator, text: value}
	switch {
	case operator == "":
	case userinput.IsRegexp(value):
		c.pattern, err = parseFieldRegexp(operator, value)
	case quotedValue.MatchString(value):
		c.quoted = true
		c.text = unquote([]byte(value))
		if value[0] == '\'' {
			c.text = value[1 : len(value)-1]
		}
	case strings.ContainsAny(operator, "<>") && unreadTime.MatchString(value):
		err = errUnreadTime
	default:
		err = checkBareValue(value)
	}
	c.operand = parseOperand(c.text)
	return c, err
}

func parseFieldRegexp(operator, value string) (*userinput.Pattern, error) {
	if strings.ContainsAny(operator, "<>") {
		return nil, errors.New("a regular expression has no order: use = or !=, or put the text in quotes")
	}
	if secondRegexp.MatchString(value) {
		return nil, errOperators
	}
	return userinput.ParsePattern("the value", value)
}

// checkBareValue checks a value that is neither in quotes nor a regular expression.
func checkBareValue(value string) error {
	switch {
	case value == "":
		return errors.New(`the value is missing: write "" for an empty text, or only the name for a field that exists`)
	case value[0] == '{' && json.Valid([]byte(value)):
		return nil
	case operatorInValue.MatchString(value):
		return errOperators
	case value[0] == '"', value[0] == '\'':
		return errors.New("the quotes must enclose the whole value")
	case strings.Contains(value, "*"):
		return errors.New("* is no wildcard: write a regular expression such as /^Par/, or put the value in quotes")
	case dateLike.MatchString(value) && parseOperand(value).kind != dateKind:
		_, err := units.ParseTime(value, time.Unix(0, 0).UTC())
		return fmt.Errorf("%w; to compare it as text, put it in quotes", err)
	}
	_, err := userinput.ParsePattern("the value", value) // it refuses a regular expression with flags
	return err
}
