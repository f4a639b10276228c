package kafkacmd

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"io"
	"regexp"

	"github.com/raftsman/raftsman/internal/base/textio"
)

// jsonSplitter turns lines of JSON into one textio.Line per record. It joins the lines of an indented
// object, and splits arrays at the start of the input. Any other line passes unchanged, so that an
// invalid line does not spoil the next.
//
// A record has the number of its first line. Records that share a line get consecutive numbers,
// which lets --from-line resume at any of them.
type jsonSplitter struct {
	lines *textio.Lines
	line  textio.Line // the unread rest of the current line
	held  bool        // line has such a rest
	last  int64       // the number of the last record

	open     []byte // the unclosed brackets of the record that is being joined
	joined   []byte // its text
	inArray  bool
	noArrays bool // a record outside an array has been read
}

var (
	arrayStart       = regexp.MustCompile(`^\s*\[\s*($|[{\]])`)
	errUnclosedArray = errors.New("the input ends inside a JSON array: the closing ] is missing")
	errLongRecord    = errors.New("the JSON record is too large, or its closing brace is missing")
)

const jsonSpace = " \t\r"

// usualDepth brackets can be open without an allocation.
const usualDepth = 32

func newJSONSplitter(source io.Reader, opts textio.Options) *jsonSplitter {
	s := new(jsonSplitter)
	opts.Cut = s.elementEnd
	s.lines = textio.NewLines(source, opts)
	return s
}

// elementEnd returns where the array's next object ends, or 0. An array on one line can thus have any size.
func (s *jsonSplitter) elementEnd(unread []byte) int {
	if s.noArrays || len(s.open) > 0 {
		return 0
	}
	rest, inArray := bytes.TrimLeft(unread, " \t,"), s.inArray
	if !inArray {
		rest, inArray = bytes.CutPrefix(bytes.TrimLeft(unread, " \t\ufeff"), []byte("["))
	}
	if rest = bytes.TrimLeft(rest, " \t"); !inArray || !bytes.HasPrefix(rest, []byte("{")) {
		return 0
	}
	if n, open := scanJSON(rest, make([]byte, 0, usualDepth)); len(open) == 0 {
		return len(unread) - len(rest) + n
	}
	return 0
}

// Next returns io.EOF after the last record.
func (s *jsonSplitter) Next() (textio.Line, error) {
	record, err := s.split()
	if errors.Is(err, io.EOF) && s.inArray {
		s.inArray, record, err = false, textio.Line{Number: s.line.Number, Invalid: errUnclosedArray}, nil
	}
	record.Number = max(record.Number, s.last+1)
	s.last = record.Number
	return record, err
}

// fill reads a line, unless a part of the current one is unread.
func (s *jsonSplitter) fill() error {
	if s.held {
		return nil
	}
	line, err := s.lines.Next()
	if err == nil {
		s.line, s.held = line, true
	}
	return err
}

func (s *jsonSplitter) consume(n int) {
	s.line.Text = s.line.Text[n:]
	s.held = indentOf(s.line.Text) < len(s.line.Text)
}

func indentOf(text []byte) int { return len(text) - len(bytes.TrimLeft(text, jsonSpace)) }

func (s *jsonSplitter) split() (textio.Line, error) {
	for {
		if err := s.fill(); err != nil {
			return textio.Line{}, err
		}
		indent := indentOf(s.line.Text)
		switch text := s.line.Text[indent:]; {
		case !s.inArray && !s.noArrays && arrayStart.Match(text):
			s.inArray = true
			s.consume(indent + 1)
		case !s.inArray:
			if s.noArrays = s.noArrays || len(text) > 0; isUnfinishedObject(text) {
				return s.join(indent)
			}
			s.held = false
			return s.line, nil
		case len(text) == 0:
			s.held = false
		case text[0] == ',', text[0] == ']':
			s.inArray = text[0] == ','
			s.consume(indent + 1)
		default:
			return s.join(-1)
		}
	}
}

func isUnfinishedObject(text []byte) bool {
	if _, open := scanJSON(text, make([]byte, 0, usualDepth)); len(open) == 0 || text[0] != '{' {
		return false
	}
	line := io.MultiReader(bytes.NewReader(text), bytes.NewReader([]byte("\n")))
	return errors.Is(json.NewDecoder(line).Decode(new(json.RawMessage)), io.ErrUnexpectedEOF)
}

// join reads one value, which may span lines. It gives up before a line that opens the next record:
// an object where JSON allows none, or one that is indented by at most indent.
func (s *jsonSplitter) join(indent int) (textio.Line, error) {
	record := textio.Line{Number: s.line.Number, Converted: s.line.Converted, Text: s.joined[:0]}
	defer func() { s.open = s.open[:0] }()
	for n, last := 0, byte(0); ; {
		n, s.open = scanJSON(s.line.Text, s.open)
		if text := bytes.TrimSpace(s.line.Text[:n]); len(text) > 0 {
			last = text[len(text)-1]
		}
		if record.Invalid = cmp.Or(record.Invalid, s.line.Invalid); len(record.Text)+n > MaxLine {
			record.Invalid = errLongRecord
		} else {
			record.Text = append(append(record.Text, s.line.Text[:n]...), '\n')
		}
		if s.consume(n); len(s.open) == 0 {
			break
		}
		if err := s.fill(); errors.Is(err, io.EOF) {
			break
		} else if err != nil {
			return record, err
		}
		if i := indentOf(s.line.Text); bytes.HasPrefix(s.line.Text[i:], []byte("{")) && (i <= indent || !expectsValue(last, s.open)) {
			break
		}
	}
	s.joined = record.Text
	var compact bytes.Buffer
	if s.line.Number > record.Number && json.Compact(&compact, record.Text) == nil {
		record.Text = compact.Bytes() // the file's indentation is no part of a value
	}
	return record, nil
}

// expectsValue reports whether a value may follow the last byte of unfinished JSON. It overlooks a
// missing comma in a list of objects, so that a header is not taken for a record.
func expectsValue(last byte, open []byte) bool {
	return last == ':' || last == '[' || (last == ',' || last == '}') && open[len(open)-1] == '['
}

// scanJSON scans a line from inside the open brackets. It returns how many bytes belong to the outermost
// value, and which brackets are still open after them.
func scanJSON(line, open []byte) (n int, stillOpen []byte) {
	for i := 0; i < len(line); i++ {
		switch c := line[i]; {
		case c == '"':
			i = stringEnd(line, i)
		case len(open) == 0 && (c == ',' || c == ']'):
			return i, open
		case c == '{', c == '[':
			open = append(open, c)
		case c == '}', c == ']':
			if len(open) <= 1 {
				return i + 1, open[:0]
			}
			open = open[:len(open)-1]
		}
	}
	return len(line), open
}

// stringEnd returns the position of the quote that closes the one at start, or one beyond the line.
func stringEnd(line []byte, start int) int {
	i := start + 1
	for ; i < len(line) && line[i] != '"'; i++ {
		if line[i] == '\\' {
			i++
		}
	}
	return i
}
