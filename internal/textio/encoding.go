package textio

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"strings"
	"unicode/utf16"
	"unicode/utf8"

	"golang.org/x/text/encoding/charmap"
	"golang.org/x/text/transform"
)

// Encoding is a character encoding. The zero value detects it.
type Encoding struct {
	name  string
	width int              // of a UTF-16 or UTF-32 code unit
	order binary.ByteOrder // with width
	table *charmap.Charmap // of a single-byte encoding
}

var (
	utf8Encoding = Encoding{name: "UTF-8"}
	utf16LE      = Encoding{name: "UTF-16LE", width: 2, order: binary.LittleEndian}
	utf16BE      = Encoding{name: "UTF-16BE", width: 2, order: binary.BigEndian}
	utf32LE      = Encoding{name: "UTF-32LE", width: 4, order: binary.LittleEndian}
	utf32BE      = Encoding{name: "UTF-32BE", width: 4, order: binary.BigEndian}
)

const byteOrderMark = "\xef\xbb\xbf"

// marks has UTF-32LE before UTF-16LE, whose mark is a prefix of it.
var marks = []struct {
	bytes    string
	encoding Encoding
}{{"\xff\xfe\x00\x00", utf32LE}, {"\x00\x00\xfe\xff", utf32BE}, {"\xff\xfe", utf16LE}, {"\xfe\xff", utf16BE}, {byteOrderMark, utf8Encoding}}

// ParseEncoding takes auto, the UTF names, and single-byte encodings such as windows-1252,
// latin1, iso-8859-2 or cp850.
func ParseEncoding(name string) (Encoding, error) {
	want := foldName(name)
	if want == "" || want == "auto" || want == "utf16" || want == "utf32" {
		return Encoding{}, nil
	}
	for _, m := range marks {
		if foldName(m.encoding.name) == want {
			return m.encoding, nil
		}
	}
	for _, e := range charmap.All {
		if table, ok := e.(*charmap.Charmap); ok && foldName(table.String()) == want {
			return Encoding{name: table.String(), table: table}, nil
		}
	}
	return Encoding{}, errors.New("use auto, utf-8, utf-16le, utf-16be, or a single-byte encoding such as windows-1252, latin1 or cp850")
}

func foldName(name string) string {
	name = strings.NewReplacer("-", "", "_", "", " ", "").Replace(strings.ToLower(name))
	return strings.NewReplacer("ibmcodepage", "cp", "windows", "cp", "latin1", "iso88591", "latin2", "iso88592", "latin9", "iso885915").Replace(name)
}

// decoded returns r in UTF-8. It waits for more input only while that may complete a byte order
// mark, or to confirm the encoding of input that may be binary.
func (e Encoding) decoded(r io.Reader, maybeBinary bool) (io.Reader, Encoding, error) {
	head := make([]byte, 0, 4096)
	for mayBeMark(head) {
		n, err := r.Read(head[len(head):cap(head)])
		if head = head[:len(head)+n]; errors.Is(err, io.EOF) {
			r = bytes.NewReader(nil) // a terminal would be read again
			break
		} else if err != nil {
			return nil, e, err
		}
	}
	detected := e.name == ""
	if marked, ok := markOf(head); ok && (e.name == "" || e.table != nil) {
		e = marked
	} else if e.name == "" {
		e = guess(head)
	}
	if maybeBinary && detected && e.width > 0 {
		s := sample{Encoding: e, data: head, rest: r}
		if err := s.fill(); err != nil {
			return nil, e, err
		}
		if head, r = s.data, s.rest; !s.isText() {
			e = utf8Encoding
		}
	}
	if r = io.MultiReader(bytes.NewReader(head), r); e.converts() {
		r = transform.NewReader(r, decoder{Encoding: e})
	}
	return r, e, nil
}

func (e Encoding) converts() bool { return e.width > 0 || e.table != nil }

func mayBeMark(head []byte) bool {
	for _, m := range marks {
		if len(head) < len(m.bytes) && strings.HasPrefix(m.bytes, string(head)) {
			return true
		}
	}
	return false
}

func markOf(head []byte) (Encoding, bool) {
	for _, m := range marks {
		if bytes.HasPrefix(head, []byte(m.bytes)) {
			return m.encoding, true
		}
	}
	return Encoding{}, false
}

// guess recognises UTF-16 without a mark: most of its first code units are ASCII text.
func guess(head []byte) Encoding {
	head = head[:min(len(head), 256)&^1]
	for _, e := range []Encoding{utf16LE, utf16BE} {
		ascii, controls := 0, 0
		for i := 0; i < len(head); i += 2 {
			switch unit := e.order.Uint16(head[i:]); {
			case unit == '\n', unit == '\r', unit == '\t', unit == uint16(dosEnd[0]), unit >= ' ' && unit < 0x7f:
				ascii++
			case unit < ' ':
				controls++
			}
		}
		if ascii >= 2 && controls == 0 && 4*ascii > len(head) {
			return e
		}
	}
	return utf8Encoding
}

// undecodable stands for input that is invalid in its encoding. It is invalid UTF-8, so Lines
// finds it where it knows the line.
const undecodable = 0xff

// decoder converts to UTF-8. Those of x/text would hide invalid input behind U+FFFD.
type decoder struct {
	transform.NopResetter
	Encoding
}

// Transform implements transform.Transformer.
func (d decoder) Transform(dst, src []byte, atEOF bool) (written, read int, err error) {
	for read < len(src) {
		r, size := d.next(src[read:])
		switch {
		case size == 0 && !atEOF:
			return written, read, transform.ErrShortSrc
		case len(dst)-written < utf8.UTFMax:
			return written, read, transform.ErrShortDst
		case size == 0:
			r, size = -1, len(src)-read
		}
		if read += size; utf8.ValidRune(r) {
			written += utf8.EncodeRune(dst[written:], r)
		} else {
			dst[written] = undecodable
			written++
		}
	}
	return written, read, nil
}

// next returns size 0 if src ends within the character.
func (d decoder) next(src []byte) (r rune, size int) {
	switch {
	case d.table != nil:
		if r = d.table.DecodeByte(src[0]); r == utf8.RuneError {
			r = -1
		}
		return r, 1
	case len(src) < d.width:
		return 0, 0
	case d.width == 4:
		return rune(d.order.Uint32(src)), 4
	}
	if r = rune(d.order.Uint16(src)); r < 0xd800 || r >= 0xdc00 {
		return r, 2
	}
	if len(src) < 4 {
		return 0, 0
	}
	if pair := utf16.DecodeRune(r, rune(d.order.Uint16(src[2:]))); pair != utf8.RuneError {
		return pair, 4
	}
	return -1, 2
}

// EncodingError is a line that is not text in the input's encoding.
type EncodingError struct {
	Column   int // in characters, from 1
	encoding Encoding
	found    byte
}

func (e *EncodingError) Error() string {
	switch {
	case e.found == 0:
		return fmt.Sprintf("column %d has a zero byte: this is binary data, or UTF-16 without a byte order mark", e.Column)
	case e.encoding == utf8Encoding:
		return fmt.Sprintf("column %d has the byte 0x%02X, which is not UTF-8: it may be Windows-1252 or Latin-1", e.Column, e.found)
	}
	return fmt.Sprintf("column %d is not valid %s: the text is corrupt or cut off", e.Column, e.encoding.name)
}

// check returns an *EncodingError for a decoded line that is not text.
func (e Encoding) check(line []byte) error {
	if utf8.Valid(line) && bytes.IndexByte(line, 0) < 0 {
		return nil
	}
	for column := 1; ; column++ {
		r, size := utf8.DecodeRune(line)
		if r == 0 || r == utf8.RuneError && size <= 1 {
			return &EncodingError{column, e, line[0]}
		}
		line = line[size:]
	}
}
