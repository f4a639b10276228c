package textio

import (
	"bytes"
	"errors"
	"io"
	"slices"
	"strings"
	"testing"
	"testing/iotest"
	"unicode/utf8"
)

func encode(text string, e Encoding) string {
	saved, _ := e.codec.NewEncoder().String(text)
	return saved
}

func readAll(t *testing.T, in io.Reader, opts Options) (texts []string) {
	t.Helper()
	opts.MaxLine = 1 << 10
	for lines := NewLines(in, opts); ; {
		line, err := lines.Next()
		if errors.Is(err, io.EOF) {
			return texts
		} else if err = errors.Join(err, line.Invalid); err != nil {
			t.Fatal(err)
		}
		texts = append(texts, string(line.Text))
	}
}

func TestSavedFormsAreTheSame(t *testing.T) {
	want := []string{"first", "", "café 😀 上 \ufffd", "last"}
	for _, end := range []string{"\n", "\r\n"} {
		for _, last := range []string{"", end, end + dosEnd} {
			text := strings.Join(want, end) + last
			forms := []string{text, byteOrderMark + text}
			for _, e := range []Encoding{utf16LE, utf16BE, utf32LE, utf32BE} {
				forms = append(forms, encode(byteOrderMark+text, e))
			}
			for _, saved := range forms {
				for _, in := range []io.Reader{strings.NewReader(saved), iotest.OneByteReader(strings.NewReader(saved))} {
					if got := readAll(t, in, Options{}); !slices.Equal(got, want) {
						t.Errorf("%q: got %q", saved, got)
					}
				}
				if got, err := Decode([]byte(saved)); err != nil || string(got) != strings.Join(want, "\n")+"\n" {
					t.Errorf("%q is decoded as %q, %v", saved, got, err)
				}
			}
		}
	}
}

func TestBinaryLinesAreInvalidOrUnchanged(t *testing.T) {
	f := func(input string, invalid bool, want string) {
		t.Helper()
		line, err := NewLines(strings.NewReader(input), Options{MaxLine: 1 << 10}).Next()
		if err != nil || (line.Invalid != nil) != invalid || !invalid && string(line.Text) != want {
			t.Errorf("%q: got %+v, %v", input, line, err)
		}
	}
	for _, end := range []string{"", "\n"} {
		f("x\x00y\x00"+end, true, "")
		f("\xff\x80\r"+end, true, "")
		f("\x08\r"+end, true, "")
		f("\x08\r\x10\x01"+end, false, "\x08\r\x10\x01")
	}
	f("a\x01b\r\n", false, "a\x01b")
}

func TestLinesThatEndWithCRAloneAreRefused(t *testing.T) {
	if line, err := NewLines(strings.NewReader("a\rb\r"), Options{MaxLine: 10}).Next(); err != nil || !errors.Is(line.Invalid, ErrCarriageReturns) {
		t.Errorf("got %+v, %v", line, err)
	}
}

func FuzzLines(f *testing.F) {
	f.Add([]byte("x\x00y\x00\n\xff"))
	f.Add([]byte("\xff\xfe\x00\xd8"))
	f.Fuzz(func(t *testing.T, data []byte) {
		lines := NewLines(bytes.NewReader(data), Options{MaxLine: 4 * len(data)})
		for line, err := lines.Next(); err == nil; line, err = lines.Next() {
			if !line.Converted && !bytes.Contains(data, line.Text) {
				t.Fatalf("line %q is not in the input", line.Text)
			}
		}
	})
}

func TestLines(t *testing.T) {
	f := func(text string, opts Options, want ...string) {
		t.Helper()
		if got := readAll(t, strings.NewReader(text), opts); !slices.Equal(got, want) {
			t.Errorf("got %q", got)
		}
	}
	windows, err := ParseEncoding("Windows-1252")
	if err != nil {
		t.Fatal(err)
	}
	f("", Options{})
	f("10%\r20%\nb\r\r\n", Options{}, "10%\r20%", "b")
	f("\ufeffa\n\ufeffb\n", Options{}, "a", "b")
	f("caf\xe9 \x80\r\n", Options{Encoding: windows}, "café €")
	f(encode("a\r\nb", utf16BE), Options{Encoding: utf16BE}, "a", "b")
	f("\ufeffcafé", Options{Encoding: windows}, "café")
	f("\ufeffa\r\n\n\x00\xff\n\x1a", Options{Raw: true}, "\ufeffa\r", "", "\x00\xff", "\x1a")
}

func TestALineIsReturnedBeforeTheNextArrives(t *testing.T) {
	lines := NewLines(io.MultiReader(strings.NewReader("a\n"), iotest.ErrReader(errors.New("read ahead"))), Options{MaxLine: 10})
	if line, err := lines.Next(); err != nil || string(line.Text) != "a" {
		t.Errorf("got %q, %v", line.Text, err)
	}
}

func TestInvalidText(t *testing.T) {
	f := func(text, want string) {
		t.Helper()
		if _, err := Decode([]byte(text)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v", err)
		}
	}
	f("a\ncafé caf\xe9\n", "line 2: column 9 has the byte 0xE9, which is not UTF-8")
	f(encode("a", utf16LE), "UTF-16 without a byte order mark")
	f("abc\n\x00\x00\x01", "line 2: column 1 has a zero byte")
	f(encode("\ufeffa\nb", utf16LE)+"\x00\xd8c\x00", "line 2: column 2 is not valid UTF-16LE")
	f(encode("\ufeffa", utf16BE)+"\x00", "line 1: column 2 is not valid UTF-16BE")
	lines := NewLines(strings.NewReader(strings.Repeat("x", 100)), Options{MaxLine: 10})
	if _, err := lines.Next(); err == nil || err.Error() != "line 1 is longer than 10 bytes" {
		t.Errorf("got %v", err)
	}
}

func FuzzDecode(f *testing.F) {
	for _, seed := range []string{"a\r\nb", "\xff\xfea\x00\n\x00", "\xfe\xff\xd8\x3d\xde\x00", "caf\xe9", "a\rb\r"} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		if shown := Printable(string(data)); !utf8.ValidString(shown) || strings.ContainsFunc(shown, Unsafe) {
			t.Errorf("shown as %q", shown)
		}
		text, err := Decode(data)
		if err != nil {
			return
		}
		if !utf8.Valid(text) {
			t.Fatalf("decoded as %q", text)
		}
		if again, err := Decode([]byte(encode("\ufeff"+string(text), utf16BE))); !bytes.Contains(text, []byte("\r")) && (err != nil || len(text) > 0 && !bytes.Equal(again, text)) {
			t.Errorf("%q in UTF-16 is %q, %v", text, again, err)
		}
	})
}
