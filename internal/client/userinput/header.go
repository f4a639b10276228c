package userinput

import (
	"errors"
	"regexp"
	"strings"
)

var (
	// headerCondition is the text up to an && that is not in quotes.
	headerCondition = regexp.MustCompile(`^(?:"[^"]*"|[^&]|&[^&]|&$)*`)
	// secondHeader finds another condition in a header's value.
	secondHeader = regexp.MustCompile(`[\s,;&|][\w.-]+\s*!?=`)
)

// splitHeaders returns the conditions that && joins.
func splitHeaders(text string) (conditions []string) {
	for {
		first := headerCondition.FindString(text)
		rest, joined := strings.CutPrefix(text[len(first):], "&&")
		if !joined {
			return append(conditions, text)
		}
		conditions = append(conditions, strings.TrimRight(first, " "))
		text = strings.TrimLeft(rest, " ")
	}
}

// parseHeaderValue takes a value in double quotes as plain text. It refuses one that seems to be more than a substring.
func parseHeaderValue(value string) (*Pattern, error) {
	const orQuote = "; to find this very text, put it in double quotes"
	switch {
	case len(value) > 2 && value[0] == '"' && value[len(value)-1] == '"':
		value = "/" + regexp.QuoteMeta(value[1:len(value)-1]) + "/"
	case IsRegexp(value):
	case secondHeader.MatchString(value):
		return nil, errors.New("join conditions with &&" + orQuote)
	case strings.TrimSpace(value) != value:
		return nil, errors.New("remove the space around the value" + orQuote)
	case strings.Contains(value, "*"):
		return nil, errors.New("* is no wildcard: write a part of the value, or /REGEXP/" + orQuote)
	}
	return ParsePattern("the value", value)
}
