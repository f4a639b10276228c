package pki

import (
	"errors"
	"fmt"
	"regexp"
	"strconv"
	"strings"

	"golang.org/x/text/cases"
	"golang.org/x/text/language"
)

// MappingRules turn a distinguished name into a user name, like Kafka's ssl.principal.mapping.rules.
// Without rules a name stays as it is.
type MappingRules []mappingRule

// mappingRule is DEFAULT if it has no pattern.
type mappingRule struct {
	pattern      *regexp.Regexp
	whole, atEnd *regexp.Regexp // pattern, anchored to the whole name and to its end
	template     string         // for Regexp.Expand
	letterCase   string         // "L", "U" or ""
}

var (
	ruleSyntax = regexp.MustCompile(`^(?:DEFAULT|(RULE):((?:\\.|[^\\/])*)/((?:\\.|[^\\/])*)/([LU]?))\s*(?:,|$)`)
	// nestedClass finds Java's unions and intersections of character classes, which Go would misread.
	nestedClass = regexp.MustCompile(`^(?:\\.|[^\\])*?\[(?:\\.|[^\\\]])*(?:\[|&&)`)
	// replacementSyntax finds what is not literal in a Java replacement string.
	replacementSyntax = regexp.MustCompile(`\\.|\$(?:\d+|\{\w+\})?`)
)

// ParseMappingRules reads a list of RULE:PATTERN/REPLACEMENT/[LU] and DEFAULT, separated by commas.
func ParseMappingRules(text string) (rules MappingRules, err error) {
	for {
		if text = strings.TrimLeft(text, ", \t\r\n"); text == "" {
			return rules, nil
		}
		m := ruleSyntax.FindStringSubmatch(text)
		if m == nil {
			return nil, fmt.Errorf(`rule %d: use DEFAULT, or RULE:PATTERN/REPLACEMENT/ with an optional L or U; write other slashes as \/`, len(rules)+1)
		}
		rule := mappingRule{letterCase: m[4]}
		if m[1] != "" {
			if err := rule.compile(m[2], m[3]); err != nil {
				return nil, fmt.Errorf("rule %d: %w", len(rules)+1, err)
			}
		}
		rules, text = append(rules, rule), text[len(m[0]):]
	}
}

func (r *mappingRule) compile(pattern, replacement string) (err error) {
	if nestedClass.MatchString(pattern) {
		return errors.New(`nested character classes are not supported: list the characters in one class, and write a bracket as \[`)
	}
	if r.pattern, err = regexp.Compile(pattern); err == nil {
		r.whole, err = regexp.Compile(`\A(?:` + pattern + `)\z`)
	}
	if err == nil {
		r.atEnd, err = regexp.Compile(`\z(?:` + pattern + `)`)
	}
	if err != nil {
		return fmt.Errorf("%w; use RE2 syntax, which has no lookaround, backreferences or possessive quantifiers", err)
	}
	r.template = replacementSyntax.ReplaceAllStringFunc(replacement, func(token string) string {
		translated, ok := r.translate(token)
		if !ok {
			err = fmt.Errorf(`%s in the replacement names no group of the pattern; write a dollar sign as \$`, token)
		}
		return translated
	})
	return err
}

// translate turns a match of replacementSyntax into the syntax of Regexp.Expand.
func (r *mappingRule) translate(token string) (_ string, ok bool) {
	rest := token[1:]
	switch {
	case token[0] == '\\':
		return strings.ReplaceAll(rest, "$", "$$"), true
	case rest == "":
		return "", false
	case rest[0] == '{':
		return token, r.pattern.SubexpIndex(strings.Trim(rest, "{}")) > 0
	}
	for digits := len(rest); digits > 0; digits-- { // the longest number that is a group's
		if group, err := strconv.Atoi(rest[:digits]); err == nil && group <= r.pattern.NumSubexp() {
			return fmt.Sprintf("${%d}%s", group, rest[digits:]), true
		}
	}
	return "$" + token, r.pattern.NumSubexp() > 0 // Kafka keeps it as text, if the pattern has any group
}

// Apply returns the result of the first rule that matches the whole name, or false if none does.
func (rules MappingRules) Apply(name string) (string, bool) {
	for _, r := range rules {
		if r.pattern == nil {
			return name, true
		}
		if r.whole.MatchString(name) {
			return r.replace(name), true
		}
	}
	return name, len(rules) == 0
}

func (r *mappingRule) replace(name string) string {
	user := r.pattern.ReplaceAllString(name, r.template)
	// Unlike Go, Java also replaces an empty match directly after the last one.
	matches := r.pattern.FindAllStringIndex(name, -1)
	if last, empty := matches[len(matches)-1], r.atEnd.FindStringSubmatchIndex(name); empty != nil && last[0] < len(name) {
		user += string(r.atEnd.ExpandString(nil, r.template, name, empty))
	}
	switch r.letterCase {
	case "L":
		return cases.Lower(language.English).String(user)
	case "U":
		return cases.Upper(language.English).String(user)
	}
	return user
}
