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
		kernel, device := net.Pipe()
		defer kernel.Close()
		go returnLate(device, time.Millisecond)
		began := time.Now()
		const header = "\x45...........fromdest"
		for _, payload := range []string{"a", "b", "c"} {
			if _, err := io.WriteString(kernel, header+payload); err != nil {
				t.Fatal(err)
			}
		}
		got := make([]byte, 3*(len(header)+1))
		_, err := io.ReadFull(kernel, got)
		const swapped = "\x45...........destfrom"
		if string(got) != swapped+"a"+swapped+"b"+swapped+"c" || err != nil || time.Since(began) != time.Millisecond {
			t.Errorf("got %q, %v after %v", got, err, time.Since(began))
		}
	})
}
