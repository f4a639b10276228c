package logqueue

import (
	"fmt"
	"io"
	"testing"
	"testing/synctest"
	"time"
)

func notice(n uint64) []byte { return fmt.Appendf(nil, "%d dropped\n", n) }

func TestStalledReader(t *testing.T) {
	r, to := io.Pipe()
	w := New(to, 6, notice)
	for i := range 10 {
		fmt.Fprintf(w, "%d\n", i)
	}
	w.Flush(time.Millisecond) // returns although nobody reads
	go func() {
		w.Flush(time.Minute)
		fmt.Fprintln(w, "later")
		w.Flush(time.Minute)
		to.Close()
	}()
	got, _ := io.ReadAll(r)
	if want := "0\n1\n2\n7 dropped\nlater\n"; string(got) != want || w.Dropped() != 7 {
		t.Errorf("read %q, want %q; %d counted", got, want, w.Dropped())
	}
}

func TestClosedReader(t *testing.T) {
	r, to := io.Pipe()
	r.Close()
	w := New(to, 100, notice)
	if _, err := fmt.Fprintln(w, "lost"); err != nil {
		t.Fatal(err)
	}
	if w.Flush(time.Minute); w.Dropped() != 1 {
		t.Errorf("%d lines counted as dropped, want 1", w.Dropped())
	}
}

func TestEndIsLastAndNeverDropped(t *testing.T) {
	r, to := io.Pipe()
	w := New(to, 4, notice)
	for i := range 3 {
		fmt.Fprintf(w, "%d\n", i)
	}
	w.End([]byte("the cause\n"))
	go func() {
		w.Flush(time.Minute)
		fmt.Fprintln(w, "3")
		w.End([]byte("a consequence\n"))
		w.Flush(time.Minute)
		to.Close()
	}()
	got, _ := io.ReadAll(r)
	if want := "0\n1\n1 dropped\nthe cause\n"; string(got) != want {
		t.Errorf("read %q, want %q", got, want)
	}
}

type slowReader struct{ got []byte }

func (r *slowReader) Write(line []byte) (int, error) {
	time.Sleep(300 * time.Millisecond)
	r.got = append(r.got, line...)
	return len(line), nil
}

func TestEndOvertakesABacklog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var r slowReader
		w := New(&r, 1000, notice)
		for i := range 100 {
			fmt.Fprintf(w, "%d\n", i)
		}
		w.End([]byte("the cause\n"))
		w.Flush(2 * time.Second)
		if want := "0\n1\n2\n3\n96 dropped\nthe cause\n"; string(r.got) != want {
			t.Errorf("read %q, want %q", r.got, want)
		}
	})
}
