package textio

import (
	"bytes"
	"fmt"
	"io"
	"os"
	"strings"
	"unicode/utf8"
)

var lineEnds = strings.NewReplacer("\r\r\n", "\n", "\r\n", "\n", "\r", "\n")

// Decode returns a whole text in UTF-8, with LF after each line. With an error, which names the
// first invalid line, the text still has all lines, and the invalid ones as they were.
func Decode(data []byte) ([]byte, error) { return Encoding{}.decode(data) }

func (e Encoding) decode(data []byte) (text []byte, err error) {
	e = e.orMarked(data)
	data, _ = io.ReadAll(e.convert(bytes.NewReader(data))) // check finds what is invalid
	number := 0
	for line := range bytes.Lines([]byte(lineEnds.Replace(string(data)))) {
		if string(line) == dosEnd {
			break
		}
		number++
		line = trimText(bytes.TrimSuffix(line, []byte("\n")))
		if invalid := e.check(line); invalid != nil && err == nil {
			err = fmt.Errorf("line %d: %w; save it as UTF-8", number, invalid)
		}
		text = append(append(text, line...), '\n')
	}
	return text, err
}

// needsDecoding reports whether decode could refuse data, or do more to it than end its last line.
func needsDecoding(data []byte) bool {
	for _, special := range []string{"\x00", "\r", dosEnd, byteOrderMark} {
		if bytes.Contains(data, []byte(special)) {
			return true
		}
	}
	return !utf8.Valid(data)
}

// Lenient is Decode for readers that skip what they do not understand, such as those of PEM.
func Lenient(data []byte) []byte {
	text, _ := Decode(data)
	return text
}

// ReadSecret reads a password or a token from a file, without the line ends after it. Its errors quote no byte of it.
func ReadSecret(name string) (string, error) {
	data, err := os.ReadFile(name)
	if err != nil {
		return "", err
	}
	text, err := Decode(data)
	if err != nil {
		return "", fmt.Errorf("%s is neither UTF-8, nor UTF-16 with a byte order mark: save it as UTF-8", name)
	}
	return strings.TrimRight(string(text), "\n"), nil
}
