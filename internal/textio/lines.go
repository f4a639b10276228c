package textio

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
)

// Options configure Lines.
type Options struct {
	Encoding Encoding
	// Raw decodes nothing and ends lines at LF alone, so that they keep every other byte.
	Raw bool
	// MaybeBinary is for input that need not be text. A detected UTF-16 or UTF-32 must be
	// confirmed by the first lines, and a CR in binary data is no line end.
	MaybeBinary bool
	// MaxLine is the longest line in bytes.
	MaxLine int
	// Cut, if set, returns the length of a leading part of the unread text, or 0. Next returns that part
	// without waiting for the end of its line, and MaxLine applies to each part.
	Cut func(unread []byte) int
}

// Line is one line without its end.
type Line struct {
	Number int64  // from 1
	Text   []byte // valid until the next call of Next
	// Invalid is an *EncodingError if the line is not text. Later lines can still be read.
	Invalid error
	// Converted says that the input is in another encoding than Text.
	Converted bool
}

// Lines reads lines as they arrive.
type Lines struct {
	opts    Options
	in      io.Reader
	scanner *bufio.Scanner
	number  int64
	ends    string // the bytes that end a line; empty until the first line has ended
	afterCR bool   // an LF that comes next belongs to the last line's end
	crlf    bool   // the last line of text ended with CRLF
	unended bool   // the last line has no line end
	cut     bool   // Options.Cut has ended the last Line, so the next has the same number
}

// NewLines reads nothing yet.
func NewLines(in io.Reader, opts Options) *Lines { return &Lines{opts: opts, in: in} }

// Next returns io.EOF after the last line.
func (l *Lines) Next() (Line, error) {
	if l.scanner == nil {
		if err := l.start(); err != nil {
			return Line{}, err
		}
	}
	if l.cut {
		l.number, l.cut = l.number-1, false
	}
	if !l.scanner.Scan() {
		switch err := l.scanner.Err(); {
		case errors.Is(err, bufio.ErrTooLong):
			return Line{}, &LongLineError{l.number + 1, l.opts.MaxLine}
		case err != nil:
			return Line{}, err
		}
		return Line{}, io.EOF
	}
	l.number++
	line := Line{Number: l.number, Text: l.scanner.Bytes(), Converted: l.opts.Encoding.converts()}
	if l.opts.Raw {
		return line, nil
	}
	if !l.verbatim(line.Text) {
		// Files that were joined have a mark at the start of each.
		for bytes.HasPrefix(line.Text, []byte(byteOrderMark)) {
			line.Text = line.Text[len(byteOrderMark):]
		}
		l.crlf = bytes.HasSuffix(line.Text, []byte("\r"))
		line.Text = bytes.TrimRight(line.Text, "\r")
	}
	line.Invalid = l.opts.Encoding.check(line.Text)
	return line, nil
}

func (l *Lines) start() (err error) {
	if l.opts.Raw {
		l.ends = "\n"
	} else if l.in, l.opts.Encoding, err = l.opts.Encoding.decoded(l.in, l.opts.MaybeBinary); err != nil {
		return err
	}
	l.scanner = bufio.NewScanner(l.in)
	most := l.opts.MaxLine + len("\r\n")
	l.scanner.Buffer(make([]byte, min(most, 256<<10)), most)
	l.scanner.Split(l.split)
	return nil
}

// dosEnd is the end-of-file character that DOS tools append.
const dosEnd = "\x1a"

func (l *Lines) split(data []byte, atEOF bool) (advance int, line []byte, err error) {
	if l.afterCR && len(data) > 0 {
		if l.afterCR = false; data[0] == '\n' {
			advance, line, err = l.split(data[1:], atEOF)
			return advance + 1, line, err
		}
	}
	if l.opts.Cut != nil {
		if n := l.opts.Cut(data); n > 0 && !bytes.ContainsAny(data[:n], "\r\n") {
			l.cut = true
			return n, data[:n], nil
		}
	}
	if l.ends == "" && bytes.IndexByte(data, '\n') >= 0 {
		l.ends = "\n"
	} else if l.ends == "" && bytes.IndexByte(bytes.TrimRight(data, "\r"), '\r') >= 0 && !l.binary(data) {
		l.ends = "\r\n"
	}
	if i := bytes.IndexAny(data, l.ends); i >= 0 {
		l.afterCR = data[i] == '\r'
		return i + 1, data[:i], nil
	}
	if !atEOF || len(data) == 0 || !l.opts.Raw && string(data) == dosEnd {
		return 0, nil, nil
	}
	l.unended = true
	return len(data), data, nil
}

// LongLineError is a line above Options.MaxLine. Nothing after it can be read.
type LongLineError struct {
	Number int64
	limit  int
}

func (e *LongLineError) Error() string {
	return fmt.Sprintf("line %d is longer than %d bytes", e.Number, e.limit)
}

// Decode returns a whole text in UTF-8, with LF after each line. With an error, which names the
// first invalid line, the text still has all lines, and the invalid ones as they were.
func Decode(data []byte) (text []byte, err error) {
	lines := NewLines(bytes.NewReader(data), Options{MaxLine: 4 * len(data)})
	for {
		line, end := lines.Next()
		if end != nil { // io.EOF: no line can reach the limit
			return text, err
		}
		if line.Invalid != nil && err == nil {
			err = fmt.Errorf("line %d: %w; save it as UTF-8", line.Number, line.Invalid)
		}
		text = append(append(text, line.Text...), '\n')
	}
}

// Lenient is Decode for readers that skip what they do not understand, such as those of PEM.
func Lenient(data []byte) []byte {
	text, _ := Decode(data)
	return text
}

// ReadSecret reads a password or a token from a file, without the line ends after it.
func ReadSecret(name string) (string, error) {
	data, err := os.ReadFile(name)
	if _, marked := markOf(data); marked { // else a secret may be any bytes
		data = Lenient(data)
	}
	return strings.TrimRight(string(data), "\r\n"), err
}
