package kafkacmd

import (
	"fmt"
	"path"
	"regexp"
	"strings"

	"github.com/raftsman/raftsman/internal/base/exitcode"
	"github.com/raftsman/raftsman/internal/base/textio"
)

func hasWildcard(arg string) bool { return strings.ContainsAny(arg, "*?[") }

// nameMatcher returns a test of whole names for a shell's pattern or a regular expression.
func nameMatcher(pattern string, regex bool) (matches func(string) bool, err error) {
	if regex {
		matches, err = regexMatcher(pattern)
	} else {
		matches, err = globMatcher(pattern)
	}
	if err != nil {
		return nil, exitcode.With(exitcode.Usage, fmt.Errorf("pattern %q: %w", pattern, err))
	}
	return matches, nil
}

func regexMatcher(pattern string) (func(string) bool, error) {
	if _, err := regexp.Compile(pattern); err != nil {
		return nil, err
	}
	re, err := regexp.Compile("^(?:" + pattern + ")$")
	if err != nil {
		return nil, err
	}
	return re.MatchString, nil
}

// globMatcher hides slashes from path.Match, for which they end a *. It also takes the shell's [!...], which
// path.Match would read as the opposite.
func globMatcher(pattern string) (func(string) bool, error) {
	hide := strings.NewReplacer("/", "\uffff").Replace
	pattern = strings.NewReplacer(`\\`, `\\`, `\[`, `\[`, "[!", "[^").Replace(hide(pattern))
	_, err := path.Match(pattern, "")
	return func(name string) bool {
		ok, _ := path.Match(pattern, hide(name))
		return ok
	}, err
}

// namesText names topics or groups in a question.
func namesText(kind string, names []string) string {
	const most = 20
	text := textio.Printable(strings.Join(names[:min(len(names), most)], ", "))
	switch {
	case len(names) == 1:
		return kind + " " + text
	case len(names) > most:
		text += ", ..."
	}
	return fmt.Sprintf("%d %ss (%s)", len(names), kind, text)
}
