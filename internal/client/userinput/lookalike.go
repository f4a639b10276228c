package userinput

import (
	"fmt"
	"regexp"
	"strings"
	"unicode"

	"github.com/raftsman/raftsman/internal/security/auth"
)

// ACLs and quotas compare names byte for byte. This file finds the names that were meant as something else.

// ifReal ends the refusal of a name that somebody may really have.
const ifReal = "; if it is the real name, use raftsman apply with force: true"

const subjectRemedy = "write one subject as GET /whoami shows it, such as CN=billing,O=Shop" + ifReal

// A lookalike is a way in which a name resembles something else.
type lookalike struct {
	shape *regexp.Regexp
	cause string
}

const (
	quotes   = `["'` + "`" + `\p{Pi}\p{Pf}„‚]`
	patterns = "patterns are not expanded: write each name in full"
)

var lookalikes = []lookalike{
	{regexp.MustCompile(`^` + quotes + `|` + quotes + `$`), "remove the quotes around it"},
	{regexp.MustCompile(`^\$[\w(]|\$\{|\{\{|^%\w+%$|^<.*>$`), "it looks like a variable or a placeholder: write the name that it stands for"},
	{regexp.MustCompile(`[,;]|^\[.*\]$`), "it looks like a list, but is one name: give each separately"},
	{regexp.MustCompile(`\?|^\^|^/.+/$|\.\+|%$|\[\w-\w[\w-]*\]|\(.*\|.*\)|\{\d+\.\.\d+\}|\\[dw]\+|\\\.`), patterns},
}

// checkName checks the name of a resource or a client.
func checkName(what, name, wildcardRemedy string) error {
	cause := flaw(name, wildcardRemedy)
	isRegexp := strings.Contains(name, "|") || strings.HasSuffix(name, "$")
	if cause == "" && isRegexp {
		cause = patterns + ifReal
	}
	return nameError(what, name, cause)
}

// checkIdentity checks the name of a user or of a group of users. Identity providers put | and $ into those, and
// a certificate's subject or an LDAP name has commas.
func checkIdentity(what, name, wildcardRemedy string) error {
	plain := name
	if wildcardHost.MatchString(name) {
		plain = strings.Replace(plain, auth.Wildcard, "_", 1)
	}
	if !subjectLike.MatchString(name) {
		return nameError(what, name, flaw(plain, wildcardRemedy))
	}
	plain = subjectSyntax.ReplaceAllString(plain, "_")
	if misspeltSubject.MatchString(name) || strings.Contains(plain, ",") {
		return nameError(what, name, subjectRemedy)
	}
	return nameError(what, name, flaw(plain, wildcardRemedy))
}

const attribute = `(?:[A-Za-z]+|\d+(?:\.\d+)+)`

var (
	// wildcardHost finds the subject of a wildcard certificate, such as CN=*.example.com. Its * is part of the name.
	wildcardHost = regexp.MustCompile(`^(?:[^*]*CN=)?\*\.[\w-]+\.\w`)

	subjectLike = regexp.MustCompile(`^/?` + attribute + ` ?=`)
	// subjectSyntax finds an escaped character, and the comma between two attributes.
	subjectSyntax = regexp.MustCompile(`\\.|,` + attribute + `=`)
	// misspeltSubject finds the spellings of OpenSSL and Windows.
	misspeltSubject = regexp.MustCompile(`^/|^\w+ =|^subject=|(?i:(?:^|,)(?:emailAddress|E)=)`)
)

// flaw says why a name would not match what it seems to name, or is empty.
func flaw(name, wildcardRemedy string) string {
	switch {
	case strings.TrimSpace(name) != name:
		return "remove the space at its start or end"
	case strings.ContainsFunc(name, isInvisible):
		return "it has an invisible character or an unusual space: type it again"
	case strings.Contains(name, auth.Wildcard):
		return "* is no wildcard here: " + wildcardRemedy
	}
	for _, l := range lookalikes {
		if l.shape.MatchString(name) {
			return l.cause + ifReal
		}
	}
	return ""
}

func nameError(what, name, cause string) error {
	if cause == "" {
		return nil
	}
	return fmt.Errorf("%s %.100q: %s", what, name, cause)
}

// isInvisible allows the zero-width joiners, because some scripts need them.
func isInvisible(r rune) bool { return !unicode.IsPrint(r) && !unicode.Is(unicode.Join_Control, r) }
