package suggest

import (
	"fmt"
	"strings"
	"unicode"
	"unicode/utf8"
)

const plainCharacters = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_@%+=:,./-"

// Quote makes one shell word of a text, for a command that people copy. Text with unprintable
// characters is written as $'...', which bash and zsh read.
func Quote(text string) string {
	if text != "" && strings.Trim(text, plainCharacters) == "" && text[0] != '=' {
		return text
	}
	if utf8.ValidString(text) && !strings.ContainsFunc(text, func(r rune) bool { return !unicode.IsPrint(r) }) {
		return "'" + strings.ReplaceAll(text, "'", `'\''`) + "'"
	}
	var b strings.Builder
	for _, c := range []byte(text) {
		if c < ' ' || c > '~' || strings.IndexByte(`'\!`, c) >= 0 {
			fmt.Fprintf(&b, `\x%02x`, c)
		} else {
			b.WriteByte(c)
		}
	}
	return "$'" + b.String() + "'"
}

// Operand is Quote for a command's last argument, which must not be taken for a flag.
func Operand(text string) string {
	if strings.HasPrefix(text, "-") {
		return "-- " + Quote(text)
	}
	return Quote(text)
}
