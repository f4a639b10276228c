package textio

import (
	"bytes"
	"errors"
	"io"
	"slices"
	"strings"
	"testing"
)

func TestMaybeBinary(t *testing.T) {
	f := func(input string, want ...string) {
		t.Helper()
		var got []string
		lines := NewLines(strings.NewReader(input), Options{MaybeBinary: true, MaxLine: 1 << 20})
		line, err := lines.Next()
		for ; err == nil; line, err = lines.Next() {
			got = append(got, string(line.Text))
		}
		if !errors.Is(err, io.EOF) || !slices.Equal(got, want) {
			t.Errorf("got %q, %v", got, err)
		}
	}
	for _, data := range []string{
		"x\x00y\x00", "\x00x\x00y", "x\x00y\x00z\x00\nx\x00", "w\x00x\x00y\x00\n\x00z\nzz",
		"\x08\r\x10\x01", "\x08\r", "\x96\r\x97", "\xff\x80\r", "a\n\xff\x80\r", "\x00\x01\r", "\xff\xfe\x00\xd8ab",
	} {
		f(data, strings.Split(data, "\n")...)
		f(data+"\n", strings.Split(data, "\n")...)
	}
	f("\xff\xfe\n", "\xff\xfe")
	f("a\r\nn\xe9e\r\n", "a", "n\xe9e")
	f("a\x01b\r\n", "a\x01b")
	f("a\rb\r", "a", "b")
	long := strings.Repeat("x", 5000)
	for _, e := range []Encoding{utf16LE, utf16BE} {
		f(encode("\ufeffxy", e), "xy")
		f(encode("one 上\r\ntwo", e), "one 上", "two")
		f(encode(long+"\n", e), long)
		f(encode(strings.Repeat("line\n", 1000), e), slices.Repeat([]string{"line"}, 1000)...)
	}
}

func FuzzMaybeBinary(f *testing.F) {
	f.Add([]byte("x\x00y\x00\n\xff"))
	f.Add([]byte("\xff\xfe\x00\xd8"))
	f.Fuzz(func(t *testing.T, data []byte) {
		lines := NewLines(bytes.NewReader(data), Options{MaybeBinary: true, MaxLine: 4 * len(data)})
		for line, err := lines.Next(); err == nil; line, err = lines.Next() {
			if !line.Converted && !bytes.Contains(data, line.Text) {
				t.Fatalf("line %q is not in the input", line.Text)
			}
		}
	})
}
