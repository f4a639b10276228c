package audit

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func linesIn(t *testing.T, name string) []line {
	t.Helper()
	text, err := os.ReadFile(name)
	must(t, err)
	return linesOf(t, bytes.NewBuffer(text))
}

func TestChangesOutliveTheirFile(t *testing.T) {
	dir := t.TempDir()
	name, foreign := filepath.Join(dir, "audit.log"), filepath.Join(dir, "audit-1.log")
	must(t, os.WriteFile(foreign, nil, 0o600))
	out := File(name, 32<<20).(*file)
	defer out.Close()
	l := New(out, time.Now, quiet)
	for _, e := range []Event{
		change, failed, {Kind: Change, Result: Failed}, {Kind: Change, Result: OK, Routine: true},
		{Kind: Denial, Resource: `"event":"change","result":"ok"`},
	} {
		l.Record(e)
	}
	drain(l)
	must(t, out.current.Rotate())
	for i := range oldFiles {
		must(t, os.WriteFile(filepath.Join(dir, fmt.Sprintf("audit-299%d-01-01T00-00-00.000.log", i)), nil, 0o600))
	}
	drain(l)
	if got := linesIn(t, name+archiveSuffix); len(got) != 1 || got[0].Event != change {
		t.Errorf("the archive has %+v", got)
	}
	if _, err := os.Stat(foreign); err != nil || len(out.rotated()) != oldFiles {
		t.Errorf("old files: %v; another log: %v", out.rotated(), err)
	}
}

func TestFileIsCheckedWithoutEvents(t *testing.T) {
	name := filepath.Join(t.TempDir(), "audit.log")
	must(t, os.Mkdir(name, 0o700))
	out := File(name, 32<<20)
	defer out.Close()
	l := New(out, time.Now, quiet)
	if drain(l); l.Err() == nil {
		t.Error("a directory counts as writable")
	}
	for _, removed := range []string{"the directory", "the open file"} {
		must(t, os.Remove(name))
		l.Record(change)
		if drain(l); l.Err() != nil || len(linesIn(t, name)) != 1 {
			t.Errorf("after %s was removed: %v, %v", removed, linesIn(t, name), l.Err())
		}
	}
}
