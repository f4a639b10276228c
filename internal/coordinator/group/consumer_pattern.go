package group

import (
	"fmt"
	"regexp"
	"regexp/syntax"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
)

// maxPatternSize bounds the program of a regular expression, which runs on every topic's name.
const maxPatternSize = 20_000

// pattern is a regular expression that members of a group subscribe to.
type pattern struct {
	text          string
	re            *regexp.Regexp // nil if the log has one that does not compile
	subscriptions int            // that have it
	size          int64          // estimated bytes of text and re

	topics   []string // the matches that its members may describe, sorted
	resolved time.Time
	matches  []string // in seen, sorted
	seen     *Topics  // nil until this machine has resolved it
}

// compilePattern reads RE2 syntax. The result matches whole names.
func compilePattern(text string) (*regexp.Regexp, error) {
	tree, err := syntax.Parse(text, syntax.Perl)
	if err != nil {
		return nil, err
	}
	if programSize(tree) > maxPatternSize {
		return nil, fmt.Errorf("it expands to more than %d elements", maxPatternSize)
	}
	return regexp.Compile(`^(?:` + tree.String() + `)$`)
}

// compileRequested is compilePattern for the expression in a heartbeat. It returns nil for "".
func compileRequested(text string) (*regexp.Regexp, *failure) {
	if text == "" {
		return nil, nil
	}
	compiled, err := compilePattern(text)
	if err != nil {
		return nil, fail(kerr.InvalidRegularExpression, "SubscribedTopicRegex `%.200s` is not a valid regular expression: %.300v.", text, err)
	}
	return compiled, nil
}

// patternSize estimates the memory of a compiled expression. It is 0 for none or an invalid one.
func patternSize(text string) int64 {
	if text == "" || len(text) > maxName {
		return 0
	}
	tree, err := syntax.Parse(text, syntax.Perl)
	if err != nil || programSize(tree) > maxPatternSize {
		return 0
	}
	return int64(len(text) + elementBytes*programSize(tree) + classSize(tree))
}

// classSize is the memory of an expression's character classes, as ranges and as text.
func classSize(re *syntax.Regexp) int {
	size := 12 * len(re.Rune)
	for _, sub := range re.Sub {
		size += classSize(sub)
	}
	return size
}

func programSize(re *syntax.Regexp) int {
	size := 1
	if re.Op == syntax.OpLiteral {
		size = len(re.Rune)
	}
	for _, sub := range re.Sub {
		size += programSize(sub)
	}
	if re.Op == syntax.OpRepeat {
		size *= max(re.Min, re.Max, 1)
	}
	return size
}

// resolve updates the topics of a pattern, which may be nil, after the cluster's topics have changed or
// RegexRefresh has passed. It keeps only the topics that sees allows. If they have changed, the group needs a new epoch.
func (g *consumerGroup) resolve(p *pattern, sees func(topic string) bool) {
	if p == nil || p.re == nil {
		return
	}
	if p.seen == g.m.topics && g.m.now.Sub(p.resolved) < g.m.cfg.Consumer.RegexRefresh {
		return
	}
	first := p.resolved.IsZero()
	p.match(g.m.topics)
	p.resolved = g.m.now
	visible := slices.DeleteFunc(slices.Clone(p.matches), func(name string) bool { return sees != nil && !sees(name) })
	if first || !slices.Equal(visible, p.topics) {
		p.topics = visible
		g.unsaved.patterns = append(g.unsaved.patterns, p.text)
		g.review = always
	}
}

// match runs the expression on the names that are new since the last time.
func (p *pattern) match(topics *Topics) {
	p.matches = slices.DeleteFunc(p.matches, func(name string) bool { return topics.byName[name] == nil })
	for name := range topics.byName {
		if (p.seen == nil || p.seen.byName[name] == nil) && p.re.MatchString(name) {
			p.matches = append(p.matches, name)
		}
	}
	slices.Sort(p.matches)
	p.seen = topics
}
