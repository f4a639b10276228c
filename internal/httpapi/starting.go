package httpapi

import (
	"bufio"
	"context"
	"io"
	"net"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/raftsman/raftsman/internal/httpapi/owner"
	"github.com/raftsman/raftsman/internal/limits/fair"
	"github.com/raftsman/raftsman/internal/security/tlsnet"
)

const (
	// startingGrace is how long a start may take while requests just wait for it.
	startingGrace = 500 * time.Millisecond
	// lastAnswers is how long the end of a start waits for connections that were accepted.
	lastAnswers = time.Second
	maxStarting = 64 // connections
)

// WhileStarting answers on a listener that has no Server yet: /healthz with 200, and all else with
// 503 and the reason. stop returns when the listener is free again, and may be called repeatedly.
func WhileStarting(ln net.Listener, keyring *tlsnet.Keyring, reason func() string) (stop func()) {
	tcp, ok := ln.(*net.TCPListener)
	if !ok {
		return func() {}
	}
	ctx, cancel := context.WithCancel(context.Background())
	answering, giveUp := context.WithCancel(context.Background())
	var wg sync.WaitGroup
	wg.Go(func() {
		select {
		case <-ctx.Done():
			return
		case <-time.After(startingGrace):
		}
		secured := keyring.Listen(owner.Listen(ln, fair.NewTable(), maxStarting), tlsnet.Port{Plaintext: true}) // without HTTP/2
		for {
			conn, err := secured.Accept()
			if err != nil {
				return
			}
			wg.Go(func() {
				defer conn.Close()
				defer context.AfterFunc(answering, func() { conn.Close() })()
				answerStarting(conn, reason())
			})
		}
	})
	return sync.OnceFunc(func() {
		cancel()
		defer time.AfterFunc(lastAnswers, giveUp).Stop()
		_ = tcp.SetDeadline(time.Unix(1, 0)) // it fails only for a closed listener, which accepts nothing
		wg.Wait()
		_ = tcp.SetDeadline(time.Time{})
	})
}

func answerStarting(conn net.Conn, reason string) {
	if conn.SetDeadline(time.Now().Add(headerTimeout)) != nil {
		return
	}
	in := bufio.NewReader(io.LimitReader(conn, maxHeader))
	if first, err := in.Peek(1); err != nil || first[0] < 'A' { // TLS, before the node has a certificate
		return
	}
	r, err := http.ReadRequest(in)
	if err != nil {
		return
	}
	status, line := http.StatusServiceUnavailable, "not ready: "+reason+"\n"
	if r.URL.Path == "/healthz" {
		status, line = http.StatusOK, "ok\n"
	}
	resp := http.Response{
		StatusCode: status, ProtoMajor: 1, ProtoMinor: 1, Request: r, Close: true,
		Header:        http.Header{"Content-Type": {"text/plain; charset=utf-8"}, "Cache-Control": {"no-store"}},
		ContentLength: int64(len(line)), Body: io.NopCloser(strings.NewReader(line)),
	}
	_ = resp.Write(conn) // the client has gone
}
