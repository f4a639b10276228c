package textio

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"slices"
)

// Options configure Lines.
type Options struct {
	Encoding Encoding
	// Raw decodes nothing, so that lines keep every byte but LF.
	Raw bool
	// MaxLine is the longest line in bytes.
	MaxLine int
	// Cut, if set, returns the length of a leading part of the unread text, or 0. Next returns that part
	// without waiting for the end of its line, and MaxLine applies to each part.
	Cut func(unread []byte) int
}

// Line is one line without its end, which is LF or CRLF.
type Line struct {
	Number int64  // from 1
	Text   []byte // valid until the next call of Next
	// Invalid says why the line is not text. Later lines can still be read.
	Invalid error
	// Converted says that the input is in another encoding than Text.
	Converted bool
}

// ErrCarriageReturns is the Line.Invalid of a text that has no LF, but CR between its lines.
var ErrCarriageReturns = errors.New(`the lines end with CR alone: convert them with tr '\r' '\n'`)

var errBinaryWithCR = errors.New("it begins with a control character and ends with CR: this may be binary data, of which the CR is a part")

// Lines reads lines as they arrive.
type Lines struct {
	opts    Options
	in      io.Reader
	scanner *bufio.Scanner
	number  int64
	hasLF   bool // a line has ended
	cut     bool // Options.Cut has ended the last Line, so the next has the same number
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
	line := Line{Number: l.number, Text: l.scanner.Bytes(), Converted: l.opts.Encoding.codec != nil}
	if l.opts.Raw {
		return line, nil
	}
	endsWithCR := bytes.HasSuffix(line.Text, []byte("\r"))
	line.Text = trimText(line.Text)
	line.Invalid = l.check(line.Text, endsWithCR)
	return line, nil
}

// check says why a trimmed line is not text.
func (l *Lines) check(text []byte, endedWithCR bool) error {
	if err := l.opts.Encoding.check(text); err != nil {
		return err
	}
	if endedWithCR && len(text) > 0 && isControl(text[0]) {
		return errBinaryWithCR
	}
	if l.hasLF || !bytes.ContainsRune(text, '\r') || slices.ContainsFunc(text, isControl) {
		return nil
	}
	return ErrCarriageReturns
}

// trimText removes carriage returns from the end, and a byte order mark from the start. Joined files have several marks.
func trimText(line []byte) []byte {
	for bytes.HasPrefix(line, []byte(byteOrderMark)) {
		line = line[len(byteOrderMark):]
	}
	return bytes.TrimRight(line, "\r")
}

// isControl leaves out white space, escapes and separators, which text has too.
func isControl(b byte) bool { return b < '\t' || b > '\r' && b < dosEnd[0] }

func (l *Lines) start() (err error) {
	if !l.opts.Raw {
		l.in, l.opts.Encoding, err = l.opts.Encoding.reader(l.in)
		if err != nil {
			return err
		}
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
	if l.opts.Cut != nil {
		if n := l.opts.Cut(data); n > 0 && !hasLineEnd(data[:n]) {
			l.cut = true
			return n, data[:n], nil
		}
	}
	if i := bytes.IndexByte(data, '\n'); i >= 0 {
		l.hasLF = true
		return i + 1, data[:i], nil
	}
	if !atEOF || len(data) == 0 || !l.opts.Raw && string(data) == dosEnd {
		return 0, nil, nil
	}
	return len(data), data, nil
}

func hasLineEnd(text []byte) bool {
	return bytes.IndexByte(text, '\n') >= 0 || bytes.IndexByte(text, '\r') >= 0 // ContainsAny is slower
}

// LongLineError is a line above Options.MaxLine. Nothing after it can be read.
type LongLineError struct {
	Number int64
	limit  int
}

func (e *LongLineError) Error() string {
	return fmt.Sprintf("line %d is longer than %d bytes", e.Number, e.limit)
}
