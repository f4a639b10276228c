package testcluster

import (
	"context"
	"crypto/tls"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl"

	"github.com/raftsman/raftsman/internal/testkit/testwait"
)

// wire is a Kafka connection that neither routes nor retries.
type wire struct{ net.Conn }

// dialWire connects until the test ends: with TLS unless cfg is nil, and from a given address unless from is nil.
func dialWire(t testing.TB, addr string, cfg *tls.Config, from net.Addr) *wire {
	t.Helper()
	nc, err := (&net.Dialer{LocalAddr: from}).Dial("tcp", addr)
	mustSucceed(t, err)
	t.Cleanup(func() { nc.Close() })
	if cfg != nil {
		return &wire{tls.Client(nc, cfg)}
	}
	return &wire{nc}
}

// wire returns a user's shared connection to an address, with a client certificate.
func (s *secured) wire(t *testing.T, user, addr string) *wire {
	key := [2]string{user, addr}
	if s.wires[key] == nil {
		nc, err := net.Dial("tcp", addr)
		mustSucceed(t, err)
		s.wires[key] = &wire{tls.Client(nc, s.tlsOf(t, user))}
	}
	return s.wires[key]
}

func (w *wire) write(frame []byte) error {
	if err := w.SetDeadline(time.Now().Add(time.Minute)); err != nil {
		return err
	}
	_, err := w.Write(frame)
	return err
}

func (w *wire) send(req kmsg.Request) error {
	return w.write(kmsg.NewRequestFormatter(kmsg.FormatterClientID("wire")).AppendRequest(nil, req, 1))
}

func (w *wire) frame() ([]byte, error) {
	var size [4]byte
	if _, err := io.ReadFull(w, size[:]); err != nil {
		return nil, err
	}
	frame := make([]byte, min(binary.BigEndian.Uint32(size[:]), 8<<20))
	_, err := io.ReadFull(w, frame)
	return frame, err
}

func (w *wire) receive(req kmsg.Request) (kmsg.Response, error) {
	frame, err := w.frame()
	if err != nil {
		return nil, err
	}
	header := 4
	if req.IsFlexible() && req.Key() != kmsg.ApiVersions.Int16() {
		header++
	}
	resp := req.ResponseKind()
	return resp, resp.ReadFrom(frame[header:])
}

func (w *wire) try(req kmsg.Request) (kmsg.Response, error) {
	if err := w.send(req); err != nil {
		return nil, err
	}
	return w.receive(req)
}

func (w *wire) ask(t testing.TB, req kmsg.Request) kmsg.Response {
	t.Helper()
	resp, err := w.try(req)
	if err != nil {
		t.Fatalf("%s version %d: %v", kmsg.NameForKey(req.Key()), req.GetVersion(), err)
	}
	return resp
}

// wantClosed requires that a request ends the connection without a response.
func (w *wire) wantClosed(t testing.TB, req kmsg.Request) {
	t.Helper()
	if resp, err := w.try(req); err == nil || errors.Is(err, os.ErrDeadlineExceeded) {
		t.Errorf("%s: the connection stays open: %+v, %v", kmsg.NameForKey(req.Key()), resp, err)
	}
}

// login runs a SASL exchange after a SaslHandshake of a version, and returns how long the login lasts.
func (w *wire) login(m sasl.Mechanism, handshake int16) (lifetime time.Duration, err error) {
	resp, err := w.try(&kmsg.SASLHandshakeRequest{Version: handshake, Mechanism: m.Name()})
	if err != nil {
		return 0, err
	}
	if err := kerr.ErrorForCode(resp.(*kmsg.SASLHandshakeResponse).ErrorCode); err != nil {
		return 0, err
	}
	session, message, err := m.Authenticate(context.Background(), "")
	for done := false; err == nil && !done; {
		if message, lifetime, err = w.saslStep(message, handshake == 0); err == nil {
			done, message, err = session.Challenge(message)
		}
	}
	return lifetime, err
}

func (w *wire) saslStep(message []byte, bare bool) (reply []byte, lifetime time.Duration, err error) {
	if bare {
		if err = w.write(append(binary.BigEndian.AppendUint32(nil, uint32(len(message))), message...)); err == nil {
			reply, err = w.frame()
		}
		return reply, 0, err
	}
	resp, err := w.try(&kmsg.SASLAuthenticateRequest{Version: 2, SASLAuthBytes: message})
	if err != nil {
		return nil, 0, err
	}
	r := resp.(*kmsg.SASLAuthenticateResponse)
	return r.SASLAuthBytes, time.Duration(r.SessionLifetimeMillis) * time.Millisecond, kerr.ErrorForCode(r.ErrorCode)
}

// errorsIn returns the distinct errors at all levels of a response.
func errorsIn(resp kmsg.Response) (found []error) {
	var walk func(v reflect.Value)
	walk = func(v reflect.Value) {
		switch {
		case v.Kind() == reflect.Slice && v.Type().Elem().Kind() == reflect.Struct:
			for i := range v.Len() {
				walk(v.Index(i))
			}
		case v.Kind() == reflect.Struct:
			if code := v.FieldByName("ErrorCode"); code.IsValid() && code.Int() != 0 {
				if err := kerr.ErrorForCode(int16(code.Int())); !slices.Contains(found, err) {
					found = append(found, err)
				}
			}
			for i := range v.NumField() {
				walk(v.Field(i))
			}
		}
	}
	walk(reflect.ValueOf(resp).Elem())
	return found
}

// wantErrors requires that a response has exactly these errors.
func wantErrors(t testing.TB, what string, resp kmsg.Response, want ...error) {
	t.Helper()
	if got := errorsIn(resp); !slices.Equal(got, want) {
		t.Errorf("%s: errors %v, want %v", what, got, want)
	}
}

// misdirected reports whether another node, or a later attempt, may answer better.
func misdirected(resp kmsg.Response) bool {
	return slices.ContainsFunc(errorsIn(resp), func(err error) bool {
		return slices.Contains([]error{
			kerr.NotLeaderForPartition, kerr.LeaderNotAvailable, kerr.NotCoordinator, kerr.CoordinatorNotAvailable, kerr.CoordinatorLoadInProgress,
		}, err)
	})
}

// route asks the addresses of a door in turn, until one is responsible, and returns that too.
func (s *secured) route(t *testing.T, user string, d door, req kmsg.Request) (resp kmsg.Response, addr string) {
	t.Helper()
	testwait.True(t, "a node that is responsible for "+kmsg.NameForKey(req.Key()), func() bool {
		return slices.ContainsFunc(d.addrs, func(at string) bool {
			resp, addr = s.wire(t, user, at).ask(t, req), at
			return !misdirected(resp)
		})
	})
	return resp, addr
}

func (s *secured) ask(t *testing.T, user string, d door, req kmsg.Request) kmsg.Response {
	t.Helper()
	resp, _ := s.route(t, user, d, req)
	return resp
}

// administer makes a request as the superuser, and requires that it succeeds.
func (s *secured) administer(t *testing.T, req kmsg.Request) kmsg.Response {
	t.Helper()
	resp := s.ask(t, "admin", s.kafkaDoors[0], req)
	if errs := errorsIn(resp); errs != nil {
		t.Fatalf("%s: %v", kmsg.NameForKey(req.Key()), errs)
	}
	return resp
}

// awaitNodes waits until every node gives the superuser an answer that satisfies ok.
func (s *secured) awaitNodes(t *testing.T, req kmsg.Request, ok func(kmsg.Response) bool) {
	t.Helper()
	for _, addr := range s.Brokers() {
		testwait.For(t, "all nodes to agree about "+kmsg.NameForKey(req.Key()), func() error {
			if resp := s.wire(t, "admin", addr).ask(t, req); !ok(resp) {
				return fmt.Errorf("%s responds with %+v", addr, resp)
			}
			return nil
		})
	}
}

// change is administer for a request that alters the response to describe, and waits until all nodes
// give the same new response. After cluster.CatchUpWait, even the node that made the change may not show it yet.
func (s *secured) change(t *testing.T, req, describe kmsg.Request) {
	t.Helper()
	askFirst := func() kmsg.Response { return s.wire(t, "admin", s.Brokers()[0]).ask(t, describe) }
	before := askFirst()
	s.administer(t, req)
	s.awaitNodes(t, describe, func(got kmsg.Response) bool {
		return !reflect.DeepEqual(got, before) && reflect.DeepEqual(got, askFirst())
	})
}
