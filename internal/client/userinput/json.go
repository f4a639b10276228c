package userinput

import (
	"bytes"
	"encoding/json"
	"strconv"
	"strings"
	"unicode/utf16"
	"unicode/utf8"
)

// StoredJSON is ReadableJSON for a key or value that is an object, an array or a string, and otherwise nil.
func StoredJSON(stored []byte) []byte {
	start := bytes.TrimSpace(stored)
	if len(start) == 0 || strings.IndexByte(`{["`, start[0]) < 0 {
		return nil
	}
	return ReadableJSON(stored)
}

// ReadableJSON removes the spaces between tokens, and the escapes that JSON does not require.
// Numbers and the order of members stay as they are. It returns nil for what is not JSON.
func ReadableJSON(data []byte) []byte {
	var compact bytes.Buffer
	if !utf8.Valid(data) || json.Compact(&compact, data) != nil {
		return nil
	}
	rest := compact.Bytes()
	out := rest[:0] // no character is longer than its escape
	for {
		i := bytes.IndexByte(rest, '\\')
		if i < 0 {
			return append(out, rest...)
		}
		out, rest = append(out, rest[:i]...), rest[i:]
		r, size := escapedRune(rest)
		needsEscape := r < ' ' || r == '"' || r == '\\'
		if needsEscape || utf16.IsSurrogate(r) {
			out = append(out, rest[:size]...)
		} else {
			out = utf8.AppendRune(out, r)
		}
		rest = rest[size:]
	}
}

// escapedRune reads the valid escape at the start of text. For one such as \n it returns 0.
func escapedRune(text []byte) (r rune, size int) {
	unit := func(digits []byte) rune {
		n, _ := strconv.ParseUint(string(digits[:4]), 16, 16)
		return rune(n)
	}
	switch text[1] {
	case '/':
		return '/', 2
	case 'u':
		r = unit(text[2:])
		if bytes.HasPrefix(text[6:], []byte(`\u`)) {
			if pair := utf16.DecodeRune(r, unit(text[8:])); pair != utf8.RuneError {
				return pair, 12
			}
		}
		return r, 6
	}
	return 0, 2
}
