package textio

import (
	"fmt"
	"strings"
	"unicode"
	"unicode/utf8"
)

// Unsafe reports whether a character controls a terminal, or reorders or breaks the text beside it.
func Unsafe(r rune) bool {
	return unicode.IsControl(r) || r >= 0x61c && (unicode.Is(unicode.Bidi_Control, r) || r == '\u2028' || r == '\u2029')
}

// Printable writes unsafe characters and invalid bytes as escapes, so that the text stays on one line.
func Printable(text string) string { return escape(text, "") }

// PrintableLines is Printable that keeps newlines and tabs.
func PrintableLines(text string) string { return escape(text, "\n\t") }

func escape(text, keep string) string {
	var b strings.Builder
	done := 0
	for i := 0; i < len(text); {
		r, size := utf8.DecodeRuneInString(text[i:])
		if invalid := r == utf8.RuneError && size == 1; invalid || Unsafe(r) && !strings.ContainsRune(keep, r) {
			b.WriteString(text[done:i])
			if done = i + size; size == 1 {
				fmt.Fprintf(&b, `\x%02x`, text[i])
			} else {
				fmt.Fprintf(&b, `\u%04x`, r)
			}
		}
		i += size
	}
	if done == 0 {
		return text
	}
	return b.String() + text[done:]
}

// PrintableJSON escapes the unsafe characters that encoding/json leaves. The value stays the same.
func PrintableJSON(text []byte) []byte {
	var out []byte
	done := 0
	for i, r := range string(text) {
		if r >= 0x7f && Unsafe(r) {
			out = fmt.Appendf(append(out, text[done:i]...), `\u%04x`, r)
			done = i + utf8.RuneLen(r)
		}
	}
	if done == 0 {
		return text
	}
	return append(out, text[done:]...)
}
