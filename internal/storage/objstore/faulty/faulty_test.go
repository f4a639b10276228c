package faulty

import (
	"bytes"
	"context"
	"crypto/md5"
	"errors"
	"io"
	"testing"
	"testing/synctest"
	"time"

	"github.com/raftsman/raftsman/internal/storage/objstore"
	"github.com/raftsman/raftsman/internal/storage/vfs"
	"github.com/raftsman/raftsman/internal/testkit/expect"
)

const name = "a/b.log"

func newStore(t *testing.T, f Faults) *Store {
	s := Wrap(objstore.Dir(vfs.NewMem(), "/"))
	if err := s.Put(t.Context(), name, []byte("old")); err != nil {
		t.Fatal(err)
	}
	s.Set(f)
	return s
}

func TestWrites(t *testing.T) {
	check := func(f Faults, wantErr error, before, after string) {
		t.Helper()
		s := newStore(t, f)
		if err := s.Put(t.Context(), name, []byte("new")); !errors.Is(err, wantErr) {
			t.Errorf("got %v, want %v", err, wantErr)
		}
		s.Heal()
		for _, want := range []string{before, after} {
			if got, err := s.Get(t.Context(), name, 3); string(got) != want || s.Land(t.Context()) != nil {
				t.Errorf("got %q, %v; want %q", got, err, want)
			}
		}
	}
	check(Faults{Down: true}, ErrInjected, "old", "old")
	check(Faults{Down: true, Ops: Read | Delete}, nil, "new", "new")
	check(Faults{Down: true, Suffix: ".index"}, nil, "new", "new")
	check(Faults{FailAfter: true}, ErrInjected, "new", "new")
	check(Faults{Late: true}, ErrInjected, "old", "new")
}

func TestCorruptReads(t *testing.T) {
	for f, want := range map[Faults]error{{Flip: true}: nil, {Truncate: true}: objstore.ErrTooShort} {
		s, buf := newStore(t, f), make([]byte, 3)
		if got, err := s.Get(t.Context(), name, 3); err != nil || string(got) == "old" {
			t.Errorf("%+v: Get returned %q, %v", f, got, err)
		}
		if err := s.ReadRange(t.Context(), name, buf, 0); !errors.Is(err, want) || string(buf) == "old" {
			t.Errorf("%+v: ReadRange returned %q, %v", f, buf, err)
		}
	}
}

func TestHang(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, began := newStore(t, Faults{Hang: true}), time.Now()
		time.AfterFunc(time.Hour, func() { s.Set(Faults{Delay: time.Hour}) })
		short, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		if err := s.Delete(short, name); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("got %v, want the context's error", err)
		}
		if _, err := s.Get(t.Context(), name, 3); err != nil || time.Since(began) != 2*time.Hour {
			t.Errorf("got %v after %v", err, time.Since(began))
		}
		if got, want := s.Counts(), (Counts{Writes: 1, Reads: 1, Deletes: 1, BytesWritten: 3, BytesRead: 3}); got != want {
			t.Errorf("got %+v, want %+v", got, want)
		}
	})
}

func TestLateUploadKeepsItsData(t *testing.T) {
	s, data, ctx := newStore(t, Faults{Late: true, Ops: Write}), []byte("new"), t.Context()
	expect.That(s.Upload(ctx, name, io.NewSectionReader(bytes.NewReader(data), 0, 3), md5.Sum(data)), s.Put(ctx, name, data)).Is(t, ErrInjected, ErrInjected)
	clear(data)
	expect.NoError(t, s.Land(ctx), s.Land(ctx), s.List(ctx, "none/", nil), s.ReadRange(ctx, name, data, 0))
	expect.That(string(data), s.Counts()).Is(t, "new", Counts{Writes: 3, Reads: 1, Lists: 1, BytesWritten: 9, BytesRead: 3})
}
