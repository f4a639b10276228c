package textio

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"unicode/utf8"

	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/charmap"
	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/encoding/unicode/utf32"
	"golang.org/x/text/transform"
)

// Encoding is a character encoding. The zero value is UTF-8.
type Encoding struct {
	name  string
	mark  string
	codec encoding.Encoding // nil for UTF-8, whose bytes pass unchanged
}

const byteOrderMark = "\ufeff"

var (
	utf16LE = Encoding{"UTF-16LE", "\xff\xfe", unicode.UTF16(unicode.LittleEndian, unicode.IgnoreBOM)}
	utf16BE = Encoding{"UTF-16BE", "\xfe\xff", unicode.UTF16(unicode.BigEndian, unicode.IgnoreBOM)}
	utf32LE = Encoding{"UTF-32LE", "\xff\xfe\x00\x00", utf32.UTF32(utf32.LittleEndian, utf32.IgnoreBOM)}
	utf32BE = Encoding{"UTF-32BE", "\x00\x00\xfe\xff", utf32.UTF32(utf32.BigEndian, utf32.IgnoreBOM)}

	// marked has UTF-32LE before UTF-16LE, whose mark is a prefix of its own.
	marked = []Encoding{utf32LE, utf32BE, utf16LE, utf16BE, {"UTF-8", byteOrderMark, nil}}
)

// ParseEncoding takes auto, the UTF names, and single-byte encodings such as windows-1252, latin1 or cp850.
// The names utf-16 and utf-32 are the same as auto, since only a mark tells their byte order.
func ParseEncoding(name string) (Encoding, error) {
	want := foldName(name)
	if slices.Contains([]string{"", "auto", "utf16", "utf32"}, want) {
		return Encoding{}, nil
	}
	for _, e := range marked {
		if foldName(e.name) == want {
			return e, nil
		}
	}
	for _, codec := range charmap.All {
		if table, ok := codec.(*charmap.Charmap); ok && foldName(table.String()) == want {
			return Encoding{name: table.String(), codec: table}, nil
		}
	}
	return Encoding{}, errors.New("use auto, utf-8, utf-16le, utf-16be, or a single-byte encoding such as windows-1252, latin1 or cp850")
}

func foldName(name string) string {
	name = strings.NewReplacer("-", "", "_", "", " ", "").Replace(strings.ToLower(name))
	return strings.NewReplacer("ibmcodepage", "cp", "windows", "cp", "latin1", "iso88591", "latin2", "iso88592", "latin9", "iso885915").Replace(name)
}

// orMarked returns the encoding whose mark begins data, or else e.
func (e Encoding) orMarked(data []byte) Encoding {
	for _, m := range marked {
		if bytes.HasPrefix(data, []byte(m.mark)) {
			return m
		}
	}
	return e
}

// reader returns in as UTF-8, and its encoding. It waits for input only while that may complete a byte order mark.
func (e Encoding) reader(in io.Reader) (io.Reader, Encoding, error) {
	head := make([]byte, 0, 4096)
	mayComplete := func(m Encoding) bool { return len(head) < len(m.mark) && strings.HasPrefix(m.mark, string(head)) }
	for slices.ContainsFunc(marked, mayComplete) {
		n, err := in.Read(head[len(head):cap(head)])
		head = head[:len(head)+n]
		if errors.Is(err, io.EOF) {
			in = bytes.NewReader(nil) // a terminal would be read again
			break
		} else if err != nil {
			return nil, e, err
		}
	}
	e = e.orMarked(head)
	return e.convert(io.MultiReader(bytes.NewReader(head), in)), e, nil
}

func (e Encoding) convert(in io.Reader) io.Reader {
	if e.codec == nil {
		return in
	}
	written, _ := e.codec.NewEncoder().Bytes(replacement) // single-byte encodings have none
	return transform.NewReader(in, strictDecoder{e.codec.NewDecoder(), written})
}

var replacement = []byte("\ufffd")

// strictDecoder turns the U+FFFD that x/text puts in place of invalid input into invalid UTF-8, which check finds.
type strictDecoder struct {
	transform.Transformer
	written []byte // U+FFFD as valid input has it
}

// Transform implements transform.Transformer.
func (d strictDecoder) Transform(dst, src []byte, atEOF bool) (nDst, nSrc int, err error) {
	nDst, nSrc, err = d.Transformer.Transform(dst, src, atEOF)
	n := bytes.Count(dst[:nDst], replacement)
	if n > 0 && (len(d.written) == 0 || n > bytes.Count(src[:nSrc], d.written)) {
		copy(dst, bytes.ReplaceAll(dst[:nDst], replacement, []byte("\xff\xff\xff")))
	}
	return nDst, nSrc, err
}

// check returns an error for a decoded line that is not text.
func (e Encoding) check(line []byte) error {
	if utf8.Valid(line) && bytes.IndexByte(line, 0) < 0 {
		return nil
	}
	for column := 1; ; column++ {
		switch r, size := utf8.DecodeRune(line); {
		case r == 0:
			return fmt.Errorf("column %d has a zero byte: this is binary data, or UTF-16 without a byte order mark", column)
		case r != utf8.RuneError || size > 1:
			line = line[size:]
		case e.codec == nil:
			return fmt.Errorf("column %d has the byte 0x%02X, which is not UTF-8: it may be Windows-1252 or Latin-1", column, line[0])
		default:
			return fmt.Errorf("column %d is not valid %s: the text is corrupt or cut off", column, e.name)
		}
	}
}
