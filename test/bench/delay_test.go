package main

import (
	"io"
	"net"
	"testing"
	"testing/synctest"
	"time"
)

func TestDelaysDoNotAddUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		sender, from := net.Pipe()
		to, receiver := net.Pipe()
		go copyLate(to, from, time.Millisecond)
		began := time.Now()
		for _, piece := range []string{"a", "b", "c"} {
			if _, err := io.WriteString(sender, piece); err != nil {
				t.Fatal(err)
			}
		}
		sender.Close()
		if got, err := io.ReadAll(receiver); string(got) != "abc" || err != nil || time.Since(began) != time.Millisecond {
			t.Errorf("got %q, %v after %v", got, err, time.Since(began))
		}
	})
}
