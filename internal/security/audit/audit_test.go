package audit

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

var (
	quiet  = slog.New(slog.DiscardHandler)
	failed = Event{Kind: Login, Result: Failed, Principal: "User:alice", Host: "10.0.0.1", Entry: "kafka"}
	change = Event{Kind: Change, Result: OK, Principal: "User:admin", Request: "CreateAcls"}
)

// drain writes what is queued.
func drain(l *Log) {
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	l.Run(ctx)
}

func linesOf(t *testing.T, out *bytes.Buffer) (all []line) {
	t.Helper()
	for text := range bytes.Lines(out.Bytes()) {
		var one line
		if err := json.Unmarshal(text, &one); err != nil {
			t.Fatalf("%q: %v", text, err)
		}
		all = append(all, one)
	}
	return all
}

func TestFile(t *testing.T) {
	name := filepath.Join(t.TempDir(), "audit.log")
	out := File(name, 32<<20)
	defer out.Close()
	l := New(out, func() time.Time { return time.Date(2026, 1, 2, 3, 4, 5, 0, time.FixedZone("", 3600)) }, quiet)
	l.Record(failed)
	drain(l)
	const want = `{"time":"2026-01-02T02:04:05Z","event":"login","result":"failed","principal":"User:alice","host":"10.0.0.1","entry":"kafka"}` + "\n"
	if got, err := os.ReadFile(name); string(got) != want {
		t.Errorf("got %s, %v", got, err)
	}
	if info, err := os.Stat(name); err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("got %v, %v", info, err)
	}
}

func TestRepeatsAreCounted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var out bytes.Buffer
		l := New(&out, time.Now, quiet)
		go l.Run(t.Context())
		for range 5 {
			l.Record(failed)
		}
		time.Sleep(repeatWindow)
		synctest.Wait()
		l.Record(failed)
		synctest.Wait()
		if got := linesOf(t, &out); len(got) != 3 || got[0].Repeats != 0 || got[1].Repeats != 4 || got[1].Event != failed || got[2].Repeats != 0 {
			t.Errorf("got %+v", got)
		}
	})
}

func TestAFloodDisplacesNoChange(t *testing.T) {
	var out bytes.Buffer
	l := New(&out, time.Now, quiet)
	const flood = maxRepeating + 10
	for i := range flood {
		l.Record(Event{Kind: Denial, Resource: fmt.Sprint(i)})
	}
	l.Record(change)
	l.Record(change)
	if len(l.repeats) > maxRepeating {
		t.Errorf("%d events are remembered", len(l.repeats))
	}
	drain(l)
	if changes := strings.Count(out.String(), change.Request); changes != 2 || l.Dropped() != flood-queueSize {
		t.Errorf("%d changes were written, and %d events dropped", changes, l.Dropped())
	}
}

func TestANameMakesOneShortLine(t *testing.T) {
	var out bytes.Buffer
	l := New(&out, time.Now, quiet)
	l.Record(Event{Kind: Denial, Resource: "t\"}\n{" + strings.Repeat("é", 1<<15)})
	drain(l)
	if got := linesOf(t, &out); len(got) != 1 || out.Len() > 2*maxField {
		t.Errorf("%d lines of %d bytes", len(got), out.Len())
	}
}

type fullDisk struct{}

func (fullDisk) Write([]byte) (int, error) { return 0, errors.New("no space left") }

func TestWriteErrorsAreCountedAndLoggedOnce(t *testing.T) {
	var logged bytes.Buffer
	l := New(fullDisk{}, time.Now, slog.New(slog.NewTextHandler(&logged, nil)))
	l.Record(change)
	l.Record(change)
	drain(l)
	if l.Dropped() != 2 || strings.Count(logged.String(), "no space left") != 1 {
		t.Errorf("dropped %d, logged %s", l.Dropped(), &logged)
	}
}
