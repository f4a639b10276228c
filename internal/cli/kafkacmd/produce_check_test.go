package kafkacmd

import (
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// Each line of a checked file comes once, however many of them there was room to keep.
func TestCheckedLinesComeOnce(t *testing.T) {
	path := filepath.Join(t.TempDir(), "records")
	if err := os.WriteFile(path, []byte("[{\"value\":1},{\"value\":2},{\"value\":3}]\n\n\n\n{\"value\":\n5}\n{\"value\":7}\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	read := func(room int64, laterLimit int) string {
		p := produceFlags{format: "json", encoding: "auto", compression: "none", fromLine: 2}
		in, err := p.input("t")
		if err != nil {
			t.Fatal(err)
		}
		in.limit.bytes, in.keepBytes = MaxLine, room
		file, err := os.Open(path)
		if err != nil {
			t.Fatal(err)
		}
		defer file.Close()
		if err := in.check(t.Context(), file); err != nil {
			t.Fatal(err)
		}
		in.limit.bytes = laterLimit
		var got strings.Builder
		if err := in.all(t.Context(), file, func(l inputLine) error {
			if l.record != nil {
				fmt.Fprintf(&got, "%s;", l.record.Value)
			}
			return nil
		}); err != nil {
			t.Fatal(err)
		}
		return got.String()
	}
	for room := int64(0); room < 10*lineOverhead; room += lineOverhead / 2 {
		if got := read(room, MaxLine); got != "2;3;5;7;" {
			t.Errorf("with room for %d bytes: %s", room, got)
		}
	}
	if got := read(MaxLine, 1); got != "" {
		t.Errorf("the limit has fallen since the check, and these still passed: %s", got)
	}
}

func TestPauseOfInputIsReported(t *testing.T) {
	source, input := io.Pipe()
	ended := make(chan struct{})
	reader := pausingReader{Reader: source, onPause: func(paused context.Context) {
		input.Close()
		<-paused.Done()
		close(ended)
	}}
	if _, err := reader.Read(make([]byte, 1)); err != io.EOF {
		t.Errorf("got %v", err)
	}
	<-ended
}
