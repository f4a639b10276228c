// Package suggest helps an error message say what was probably meant, and what to type.
package suggest

import (
	"regexp"
	"strings"
)

// maxName bounds the work that a name from outside causes.
const maxName = 300

// Nearest returns the name that is fewest edits away, or "" if none is near. It suits a fixed
// vocabulary, such as flags.
func Nearest(name string, names []string) string {
	best, least := "", max(2, len(name)/3)+1
	for _, n := range names {
		if len(name) > maxName || max(len(n)-len(name), len(name)-len(n)) >= least {
			continue
		}
		if d := edits(name, n); d < least {
			best, least = n, d
		}
	}
	return best
}

// NearestName is Nearest for names that people choose, of which more than half must be right.
func NearestName(name string, names []string) string {
	if near := Nearest(name, names); near != "" && edits(name, near)*2 < len(name) {
		return near
	}
	return ""
}

var word = regexp.MustCompile(`[A-Za-z]+|[^A-Za-z]+`)

// Misspelt returns the name of which name is almost certainly a misspelling, or "". Exactly one
// word of five or more letters differs, by one edit. Names of one family, such as orders-2,
// orders-eu or ordersB, are no misspellings of each other.
func Misspelt(name string, names []string) string {
	typed := word.FindAllString(name, -1)
	for _, n := range names {
		if len(name) > maxName || max(len(n)-len(name), len(name)-len(n)) > 1 || edits(name, n) != 1 {
			continue
		}
		words := word.FindAllString(n, -1)
		for i, w := range words {
			if len(words) == len(typed) && w != typed[i] && len(w) >= 5 && misspeltWord(typed[i], w) {
				return n
			}
		}
	}
	return ""
}

func misspeltWord(typed, meant string) bool {
	if !strings.ContainsFunc(meant, func(r rune) bool { return r >= 'a' && r <= 'z' }) {
		return false
	}
	longest := max(len(typed), len(meant))
	stem := longest - 1
	return typed[:min(stem, len(typed))] != meant[:min(stem, len(meant))] || typed+"s" == meant // else the last letter is a suffix
}

// edits counts insertions, deletions, substitutions and swaps of neighbours.
func edits(a, b string) int {
	older, last, row := make([]int, len(b)+1), make([]int, len(b)+1), make([]int, len(b)+1)
	for j := range row {
		row[j] = j
	}
	for i := 1; i <= len(a); i++ {
		older, last, row = last, row, older
		row[0] = i
		for j := 1; j <= len(b); j++ {
			if row[j] = 1 + min(last[j-1], last[j], row[j-1]); a[i-1] == b[j-1] {
				row[j] = last[j-1]
			} else if i > 1 && j > 1 && a[i-1] == b[j-2] && a[i-2] == b[j-1] {
				row[j] = min(row[j], older[j-2]+1)
			}
		}
	}
	return row[len(b)]
}
