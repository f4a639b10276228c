package textio

import (
	"bytes"
	"encoding/json/jsontext"
	"errors"
	"io"
	"sync"
	"unicode/utf8"
)

// tokenReader is a decoder with its input. It parses a bytes.Buffer in place.
type tokenReader struct {
	input   bytes.Buffer
	decoder jsontext.Decoder
}

var tokenReaders = sync.Pool{New: func() any { return new(tokenReader) }}

var errAfterValue = errors.New("there is more after the JSON value")

// ReadTokens lets read take one value from a text, and checks that nothing follows it. The rules are those of
// encoding/json: names may repeat, and strings need not be UTF-8. The decoder is valid until read returns.
func ReadTokens(text []byte, read func(*jsontext.Decoder) error) error {
	r := tokenReaders.Get().(*tokenReader)
	defer func() {
		r.input = bytes.Buffer{}
		r.decoder.Reset(&r.input)
		tokenReaders.Put(r)
	}()
	r.input = *bytes.NewBuffer(text)
	r.decoder.Reset(&r.input, jsontext.AllowDuplicateNames(true), jsontext.AllowInvalidUTF8(true))
	if err := read(&r.decoder); err != nil {
		return err
	}
	if len(bytes.TrimLeft(text[r.decoder.InputOffset():], " \t\r\n")) > 0 {
		return errAfterValue
	}
	return nil
}

var errNoObject = errors.New("it is not a JSON object")

// EachMember calls f for each member of an object, by the rules of ReadTokens. The value is a part of the text.
// If the text is invalid, f may have been called for its first members.
func EachMember(text []byte, f func(name, value []byte) error) error {
	return ReadTokens(text, func(d *jsontext.Decoder) error {
		next := func() ([]byte, error) {
			value, err := d.ReadValue()
			end := int(d.InputOffset())
			return text[end-len(value) : end : end], err
		}
		if opening, err := d.ReadToken(); err != nil && !errors.Is(err, io.EOF) {
			return err
		} else if opening.Kind() != '{' {
			return errNoObject
		}
		for d.PeekKind() != '}' {
			name, err := next()
			if err != nil {
				return err
			}
			value, err := next()
			if err != nil {
				return err
			}
			if err := f(Unquote(name), value); err != nil {
				return err
			}
		}
		_, err := d.ReadToken()
		return err
	})
}

// Unquote returns the content of a well-formed JSON string, which may be a part of it. Half of a surrogate pair and
// bytes that are not UTF-8 become U+FFFD.
func Unquote(quoted []byte) []byte {
	if bytes.IndexByte(quoted, '\\') < 0 && utf8.Valid(quoted) {
		return quoted[1 : len(quoted)-1]
	}
	text, _ := jsontext.AppendUnquote(nil, quoted) // it only reports what it has replaced
	return text
}
