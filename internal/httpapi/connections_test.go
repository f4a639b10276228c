package httpapi

import (
	"bufio"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/raftsman/raftsman/internal/httpapi/owner"
)

// A pipeListener has connections without buffers, for simulated time.
type pipeListener chan net.Conn

func (l pipeListener) Accept() (net.Conn, error) {
	if c, ok := <-l; ok {
		return c, nil
	}
	return nil, net.ErrClosed
}

func (l pipeListener) Close() error   { close(l); return nil }
func (l pipeListener) Addr() net.Addr { return new(net.TCPAddr) }

// send opens a connection, and writes a text and then a piece every 100 ms.
func (l pipeListener) send(text, piece string) net.Conn {
	client, server := net.Pipe()
	l <- server
	go func() {
		for _, err := io.WriteString(client, text); err == nil && piece != ""; _, err = io.WriteString(client, piece) {
			time.Sleep(100 * time.Millisecond)
		}
	}()
	return client
}

// The times and steps of package owner.
const (
	readGrace      = 250 * time.Millisecond
	handshakeGrace = time.Second
	writeGrace     = 2 * time.Second
	maxLead        = time.Second
	bodyStep       = 4 << 10
	writeStep      = 128 << 10
)

func readSlowly(c net.Conn) {
	for err := error(nil); err == nil; time.Sleep(time.Second) {
		_, err = io.CopyN(io.Discard, c, writeStep)
	}
}

func TestStalledClientsMakeRoomForProbes(t *testing.T) {
	const headers, works = " HTTP/1.1\r\nHost: localhost\r\n", 10 * time.Second
	api := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch _, _ = io.Copy(io.Discard, r.Body); r.URL.Path {
		case "/x/large":
			_, _ = w.Write(make([]byte, 1<<16))
		case "/x/stream":
			w.(http.Flusher).Flush()
		case "/x/huge":
			_, _ = w.Write(make([]byte, 5*writeStep+writeStep/2))
		case "/x/poll":
			owner.Of(r.Context()).Interruptible()
			owner.Of(r.Context()).Waits()
			select {
			case <-r.Context().Done():
			case <-time.After(works):
			}
		case "/x/work":
			time.Sleep(works)
		}
	})
	f := func(text, piece string, want time.Duration) {
		synctest.Test(t, func(t *testing.T) {
			ln := make(pipeListener)
			s, err := New(Options{Listener: ln, MaxConnections: 2, API: api, APIPaths: []string{"/x/"}})
			if err != nil {
				t.Fatal(err)
			}
			go func() { _ = s.Run(t.Context()) }()
			t.Cleanup(func() { time.Sleep(time.Minute) }) // simulated time must run while the server closes
			for range 2 + 4 {                             // and the newcomers
				if c := ln.send(text, piece); strings.Contains(text, "?read") {
					go readSlowly(c)
				}
			}
			began := time.Now()
			resp, err := http.ReadResponse(bufio.NewReader(ln.send("GET /readyz"+headers+"\r\n", "")), nil)
			if took := time.Since(began); err != nil || resp.StatusCode != http.StatusOK || took < want-readGrace || took > want+2*readGrace {
				t.Errorf("beside %q: %v after %v, want %v", text, err, took, want)
			}
		})
	}
	f("", "", readGrace)
	f("GET /", "a", readGrace)
	f("GET /readyz"+headers+"\r\n", "", readGrace)
	f("GET /readyz"+headers+"Content-Length: 9999\r\n\r\n", "", readGrace)
	f("POST /x/"+headers+"Content-Length: 9999\r\n\r\n", "a", readGrace)
	f("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n", "", handshakeGrace)
	f("GET /x/large"+headers+"\r\n", "", writeGrace)
	f("GET /x/stream"+headers+"\r\n", "", writeGrace)
	f("GET /x/poll?read"+headers+"\r\n", "", readGrace)
	f("POST /x/"+headers+"Content-Length: 4\r\n\r\nabc", "", maxLead+readGrace)

	// These are not interrupted.
	f("POST /x/"+headers+"Content-Length: 100\r\n\r\n", "a", works+readGrace)
	f("GET /x/huge?read"+headers+"\r\n", "", 5*time.Second+readGrace)
	f("GET /x/work"+headers+"\r\n", "", works+readGrace)
	f("POST /x/"+headers+"Content-Length: 409600\r\n\r\n", string(make([]byte, bodyStep)), works+readGrace)
}
