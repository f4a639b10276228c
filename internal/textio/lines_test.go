package textio

import (
	"bytes"
	"errors"
	"io"
	"slices"
	"strings"
	"testing"
	"testing/iotest"
	"unicode/utf16"
	"unicode/utf8"
)

func encode(text string, e Encoding) string {
	var out []byte
	unit := make([]byte, e.width)
	for _, r := range text {
		if e.width == 4 {
			e.order.PutUint32(unit, uint32(r))
			out = append(out, unit...)
			continue
		}
		for _, u := range utf16.AppendRune(nil, r) {
			e.order.PutUint16(unit, u)
			out = append(out, unit...)
		}
	}
	return string(out)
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
	want := []string{"first", "", "café 😀", "last"}
	for _, end := range []string{"\n", "\r\n", "\r"} {
		for _, last := range []string{"", end, end + dosEnd} {
			text := strings.Join(want, end) + last
			marked := []string{text, "\ufeff" + text, encode("\ufeff"+text, utf16LE), encode("\ufeff"+text, utf16BE), encode("\ufeff"+text, utf32LE), encode("\ufeff"+text, utf32BE)}
			for _, saved := range marked {
				if got := readAll(t, iotest.OneByteReader(strings.NewReader(saved)), Options{}); !slices.Equal(got, want) {
					t.Errorf("%q, byte by byte: got %q", saved, got)
				}
			}
			for _, saved := range append(marked, encode(text, utf16LE), encode(text, utf16BE)) {
				if got := readAll(t, strings.NewReader(saved), Options{}); !slices.Equal(got, want) {
					t.Errorf("%q: got %q", saved, got)
				}
			}
		}
	}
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
