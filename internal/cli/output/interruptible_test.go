package output

import (
	"context"
	"errors"
	"io"
	"os"
	"testing"
	"testing/synctest"
	"time"
)

func TestInterruptEndsABlockedWrite(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, interrupt := context.WithTimeout(t.Context(), time.Hour)
		defer interrupt()
		r, pipe := io.Pipe()
		defer r.Close()
		w, began := Interruptible(ctx, pipe), time.Now()
		for range 3 {
			if _, err := w.Write([]byte("x")); !errors.Is(err, errBlocked) || time.Since(began) != time.Hour+time.Second {
				t.Errorf("%v after %v", err, time.Since(began))
			}
		}
		if n, err := Interruptible(ctx, io.Discard).Write([]byte("x")); n != 1 || err != nil {
			t.Errorf("an output that is read: %d, %v", n, err)
		}
	})
}

func TestSamePipe(t *testing.T) {
	r, w, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	defer w.Close()
	if !SamePipe(w, w) || SamePipe(w, os.Stderr) || SamePipe(io.Discard, io.Discard) {
		t.Error("only the first pair is one pipe")
	}
}

func TestSecondInterrupt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		interrupts := make(chan os.Signal)
		ctx, stop := SecondInterrupt(interrupts)
		defer stop()
		for i, pause := range []time.Duration{time.Hour, time.Millisecond, time.Second} {
			time.Sleep(pause)
			interrupts <- os.Interrupt
			if synctest.Wait(); (ctx.Err() != nil) != (i == 2) {
				t.Fatalf("after interrupt %d: %v", i+1, ctx.Err())
			}
		}
	})
}
