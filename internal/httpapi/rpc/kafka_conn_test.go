package rpc

import (
	"io"
	"net"
	"testing"
	"testing/synctest"
	"time"
)

func TestIdleConnectionIsClosed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		near, far := net.Pipe()
		a, c := new(asker), &inside{nc: near}
		a.keep(c)
		a.take(c.caller)
		time.Sleep(2 * maxIdleTime) // in use
		a.keep(c)
		since := time.Now()
		if _, err := far.Read(make([]byte, 1)); err != io.EOF || time.Since(since) != maxIdleTime {
			t.Errorf("the server read %v after %v, want EOF after %v", err, time.Since(since), maxIdleTime)
		}
		if a.take(c.caller) != nil {
			t.Error("the closed connection is still kept")
		}
	})
}
