package textio

import (
	"bytes"
	"errors"
	"io"
	"slices"
	"unicode/utf8"
)

// The limits of a sample. They bound how long the first line of a pipe is held back.
const (
	sampleBytes = 1 << 20
	sampleLines = 8
)

// sample is the start of an input that looks like UTF-16 or UTF-32, but may be binary data.
type sample struct {
	Encoding
	data  []byte
	rest  io.Reader
	whole bool // data is all of the input
}

// fill reads the first line after a byte order mark, and several lines without one.
func (s *sample) fill() error {
	_, marked := markOf(s.data)
	s.data = slices.Grow(s.data, sampleBytes)
	for len(s.data) < sampleBytes {
		ends, _, valid := s.scan()
		if !valid || marked && ends > 0 || bytes.Count(s.data, []byte("\n")) >= sampleLines {
			break
		}
		n, err := s.rest.Read(s.data[len(s.data):sampleBytes])
		if s.data = s.data[:len(s.data)+n]; errors.Is(err, io.EOF) {
			s.whole, s.rest = true, bytes.NewReader(nil) // a terminal would be read again
			break
		} else if err != nil {
			return err
		}
	}
	return nil
}

// scan counts the line ends before the first invalid character, and returns the bytes after the last.
func (s *sample) scan() (ends int, tail []byte, valid bool) {
	tail = s.data
	for data := s.data; len(data) > 0; {
		r, size := decoder{Encoding: s.Encoding}.next(data)
		if size == 0 {
			return ends, tail, !s.whole
		}
		if r == 0 || !utf8.ValidRune(r) {
			return ends, tail, false
		}
		if data = data[size:]; r == '\n' || r == '\r' {
			ends, tail = ends+1, data
		}
	}
	return ends, tail, true
}

// isText wants a valid first line after a byte order mark. Without a mark, all lines must be valid
// and end in the encoding's way. An LF byte within such a line is part of a character.
func (s *sample) isText() bool {
	ends, tail, valid := s.scan()
	if _, marked := markOf(s.data); marked {
		return valid || ends > 0
	}
	bare := bytes.Count(tail, []byte("\n"))
	return valid && ends > 0 && (bare == 0 || !s.whole && bare < ends)
}

// hasControls reports whether data has control bytes other than white space, escapes and separators.
func hasControls(data []byte) bool {
	return slices.ContainsFunc(data, func(b byte) bool { return b < '\t' || b > '\r' && b < dosEnd[0] })
}

func (l *Lines) maybeBinary() bool { return l.opts.MaybeBinary && !l.opts.Encoding.converts() }

// binary reports whether data, which may end within a character, is not UTF-8 text.
func (l *Lines) binary(data []byte) bool {
	if !l.maybeBinary() {
		return false
	}
	for rest := data; utf8.FullRune(rest); {
		r, size := utf8.DecodeRune(rest)
		if r == utf8.RuneError && size == 1 {
			return true
		}
		rest = rest[size:]
	}
	return hasControls(data)
}

// verbatim reports whether a CR at the end of a line is data. Before an LF it is a line end in
// UTF-8 text, and in single-byte text that follows a line with CRLF.
func (l *Lines) verbatim(line []byte) bool {
	if !l.maybeBinary() || !bytes.HasSuffix(line, []byte("\r")) {
		return false
	}
	if l.unended {
		return l.binary(line)
	}
	if !l.crlf && hasControls(line[:1]) { // such as a protobuf message
		return true
	}
	return (!l.crlf || hasControls(line)) && utf8Encoding.check(line) != nil
}
