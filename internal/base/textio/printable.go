package textio

import (
	"bytes"
	"encoding/hex"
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
func PrintableJSON(text []byte) []byte { return EscapeJSON(bytes.Clone(text), 0, false) }

// EscapeJSON is PrintableJSON for b[start:], in place. With html it also escapes <, > and &.
func EscapeJSON(b []byte, start int, html bool) []byte {
	at, _ := nextToEscape(b[start:], html)
	if at < 0 {
		return b
	}
	rest := bytes.Clone(b[start+at:])
	b = b[:start+at]
	for {
		at, r := nextToEscape(rest, html)
		if at < 0 {
			return append(b, rest...)
		}
		b = append(append(b, rest[:at]...), `\u`...)
		b = hex.AppendEncode(b, []byte{byte(r >> 8), byte(r)}) // no unsafe character needs a surrogate pair
		rest = rest[at+utf8.RuneLen(r):]
	}
}

// mayNeedEscape has the first bytes of the characters that nextToEscape looks at.
var mayNeedEscape = func() (table [256]bool) {
	for c := range table {
		table[c] = c >= 0x7f || c == '<' || c == '>' || c == '&'
	}
	return table
}()

// nextToEscape returns the position -1 if there is no such character.
func nextToEscape(text []byte, html bool) (at int, _ rune) {
	for i := 0; i < len(text); i++ {
		if !mayNeedEscape[text[i]] {
			continue
		}
		r, size := utf8.DecodeRune(text[i:])
		if html && r < 0x7f || Unsafe(r) {
			return i, r
		}
		i += size - 1
	}
	return -1, 0
}
