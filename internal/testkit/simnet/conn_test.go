package simnet

import (
	"context"
	"errors"
	"io"
	"net"
	"os"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"
)

// pair is a connection from host 1 to host 2.
func pair(t *testing.T, n *Network) (client, server net.Conn) {
	t.Helper()
	ln, err := n.Listen("tcp", "10.0.0.2:1")
	if err != nil {
		t.Fatal(err)
	}
	defer ln.Close()
	if client, err = n.Dial(t.Context(), 1, "10.0.0.2:1"); err != nil {
		t.Fatal(err)
	}
	if server, err = ln.Accept(); err != nil {
		t.Fatal(err)
	}
	return client, server
}

// TestConnection: all that is written arrives in order and some time later, also what is
// larger than the window, and then the end.
func TestConnection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		client, server := pair(t, New(1))
		text := strings.Repeat("0123456789abcdef", window/8)
		go func() {
			io.WriteString(client, text[:5])
			io.WriteString(client, text[5:])
			client.Close()
		}()
		began := time.Now()
		if got, err := io.ReadAll(server); err != nil || string(got) != text {
			t.Errorf("%d bytes, %v", len(got), err)
		}
		if took := time.Since(began); took < quickest {
			t.Errorf("it took %s", took)
		}
		if _, err := server.Write([]byte("x")); !errors.Is(err, syscall.EPIPE) {
			t.Error("a write to nobody:", err)
		}
	})
}

// TestRules: bytes wait while a way is cut, readers and dialers only as long as they
// want to, and broken connections say so at both ends.
func TestRules(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := New(1)
		client, server := pair(t, n)
		n.Set(Rule{Held: true}, Route{1, 2})
		if _, err := client.Write([]byte("x")); err != nil {
			t.Fatal(err)
		}
		b := make([]byte, 9)
		server.SetReadDeadline(time.Now().Add(time.Second))
		if _, err := server.Read(b); !errors.Is(err, os.ErrDeadlineExceeded) {
			t.Error("a read from a way that is cut:", err)
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if _, err := n.Dial(ctx, 1, "10.0.0.2:1"); !errors.Is(err, context.DeadlineExceeded) {
			t.Error("a dial over a way that is cut:", err)
		}
		server.SetReadDeadline(time.Time{})
		time.AfterFunc(time.Hour, func() { n.Set(Rule{}, Route{1, 2}) })
		began := time.Now()
		if k, err := server.Read(b); k != 1 || err != nil || time.Since(began) != time.Hour {
			t.Error(k, err, time.Since(began))
		}
		if _, err := n.Dial(t.Context(), 1, "10.0.0.2:1"); !errors.Is(err, syscall.ECONNREFUSED) {
			t.Error("a dial to nobody:", err)
		}
		time.AfterFunc(time.Hour, func() { n.Power(2, false); n.Power(2, true) })
		for _, c := range []net.Conn{client, server} {
			if _, err := c.Read(b); !errors.Is(err, syscall.ECONNRESET) {
				t.Error("a read from a host that has lost its power:", err)
			}
		}
	})
}
