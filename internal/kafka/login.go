package kafka

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/base/pace"
	"github.com/raftsman/raftsman/internal/security/access"
	"github.com/raftsman/raftsman/internal/security/auth"
	"github.com/raftsman/raftsman/internal/security/tlsnet"
)

// A client logs in with SASL, or at its first other request with its certificate or as anonymous,
// where the listener allows that. Until then it gets little: small frames, one at a time, for
// Limits.LoginTimeout. It takes no place from others. A login that has expired or was
// revoked ends the connection at its next request.
const (
	maxLoginFrame = 64 << 10
	// failedLoginDelay slows guessing down, as in Kafka.
	failedLoginDelay = 100 * time.Millisecond
)

// login is how far a connection has got. All but caller belong to its reader.
type login struct {
	caller    atomic.Pointer[auth.Caller] // nil before the first login
	anonymous bool                        // the listener serves clients without credentials
	plaintext []string                    // see Listener.PlaintextMechanisms
	from      access.Origin
	stranger  *time.Timer     // ends the connection; nil once it is known who is there
	exchange  access.Exchange // under way
	raw       bool            // its messages come without Kafka's headers (SaslHandshake version 0)
	failed    error           // ends the connection after the response that says so
}

// refusedLogin ends a connection in order: clients then suspect their security settings.
type refusedLogin struct{ error }

func (r *refusedLogin) Unwrap() error { return r.error }

// greet waits for TLS, and learns what the transport says about the client.
func (c *conn) greet(ctx context.Context) error {
	l, o := &c.login, &c.srv.opts
	if c.inside {
		return nil
	}
	entry := access.EntryKafka
	if o.Forward != nil {
		entry = access.EntryKafkaGateway
	}
	l.from = access.NewOrigin(entry, c.remote, tlsnet.Peer{}, true)
	if o.Authenticator == nil {
		l.caller.Store(new(l.from.Caller(auth.Anonymous, "")))
		return c.throttleConnection(ctx)
	}
	l.stranger = time.AfterFunc(o.Limits.LoginTimeout, func() { c.abort(&refusedLogin{fmt.Errorf("no login within %v", o.Limits.LoginTimeout)}) })
	peer, err := tlsnet.PeerOf(c.nc)
	if ordinary(err) && err != nil {
		return err
	} else if err != nil {
		return &refusedLogin{err}
	}
	if l.from = access.NewOrigin(entry, c.remote, peer, l.anonymous); l.from.Known() {
		c.recognize()
	}
	if peer.Identity.Role != auth.Client {
		c.uncountHost()
		return nil
	}
	return c.throttleConnection(ctx)
}

// recognize lifts the bounds on a stranger's connection. It is also called at its end.
func (c *conn) recognize() {
	if l := &c.login; l.stranger != nil {
		l.stranger.Stop()
		l.stranger = nil
	}
}

// admit decides whether a request may be read, of which only the head is known.
func (c *conn) admit(ctx context.Context, a *api, size int) error {
	l, o := &c.login, &c.srv.opts
	if o.Authenticator == nil {
		return nil
	}
	if a.rule.beforeLogin {
		if size > maxLoginFrame {
			return badFramef("%s request of %d bytes, at most %d are taken", a.name, size, maxLoginFrame)
		}
		if l.caller.Load() == nil && !c.queue.awaitIdle(ctx, c.stop) {
			return errStopped
		}
		return nil
	}
	if l.exchange != nil {
		return &refusedLogin{fmt.Errorf("%s request during a SASL login", a.name)}
	}
	caller := l.caller.Load()
	if caller == nil {
		ctx, cancel := context.WithTimeout(ctx, o.Limits.LoginTimeout)
		defer cancel()
		implicit, err := o.Authenticator.Implicit(ctx, l.from)
		if err == nil {
			l.caller.Store(&implicit)
		}
		return loginError(err)
	}
	if !caller.Expires.IsZero() && !c.srv.now().Before(caller.Expires) {
		return &refusedLogin{errors.New("the login has expired")}
	}
	return loginError(o.Gate.Check(caller))
}

// loginError leaves a node's own trouble as an ordinary end of the connection, which clients retry.
func loginError(err error) error {
	if err == nil || errors.Is(err, access.ErrUnavailable) {
		return err
	}
	return &refusedLogin{err}
}

// step passes a SASL message on, and returns the reply and how long the login lasts (0: for ever).
func (c *conn) step(ctx context.Context, message []byte) (reply []byte, lifetime time.Duration, err error) {
	l := &c.login
	bounded, cancel := context.WithTimeout(ctx, c.srv.opts.Limits.LoginTimeout)
	defer cancel()
	reply, caller, err := l.exchange.Step(bounded, message)
	if err == nil && caller == nil {
		return reply, 0, nil
	}
	l.exchange.Close()
	l.exchange, l.raw = nil, false
	was := l.caller.Load()
	loggedInAgain := err == nil && was != nil
	if loggedInAgain && (was.Principal != caller.Principal || was.Mechanism != caller.Mechanism) {
		err = &access.LoginError{Reason: "a connection can't change its user or mechanism when it logs in again"}
	} else if loggedInAgain && c.session != nil && !was.SameGroups(caller) {
		// A gateway has told the nodes the old groups. The client reconnects after this error.
		err = fmt.Errorf("%w: the user's groups have changed", access.ErrUnavailable)
	}
	if err != nil {
		l.failed = loginError(err)
		_ = pace.Sleep(ctx, failedLoginDelay) // the connection ends either way
		return nil, 0, err
	}
	l.caller.Store(caller)
	c.recognize()
	c.gotRequest()
	if !caller.Expires.IsZero() {
		lifetime = max(caller.Expires.Sub(c.srv.now()), time.Millisecond)
	}
	return reply, lifetime, nil
}

// continueLogin is called after each request. It runs an exchange of raw messages, and returns the
// error of a failed login.
func (c *conn) continueLogin(ctx context.Context, r *frameReader) error {
	for l := &c.login; l.raw; {
		message, err := r.rawMessage()
		if err != nil {
			return err
		}
		reply, _, err := c.step(ctx, message)
		if err != nil {
			break // this form has no way to say why
		}
		if !c.queue.reserve(ctx, 0, c.client()) {
			return errStopped
		}
		x := c.newExchange(&requestHead{api: c.srv.apis.find(kmsg.SASLAuthenticate.Int16()), arrived: c.srv.now()})
		c.queue.push(x)
		x.finish(new(append(make([]byte, 4, 4+len(reply)), reply...)), nil)
	}
	return c.login.failed
}

// rawMessage reads a length and that many bytes.
func (r *frameReader) rawMessage() ([]byte, error) {
	if err := r.deadline(r.conn.srv.opts.Limits.LoginTimeout); err != nil {
		return nil, err
	}
	var head [4]byte
	if _, err := io.ReadFull(r.br, head[:]); err != nil {
		return nil, err
	}
	size := binary.BigEndian.Uint32(head[:])
	if size > maxLoginFrame {
		return nil, badFramef("SASL message of %d bytes, at most %d are taken", size, maxLoginFrame)
	}
	message := make([]byte, size)
	_, err := io.ReadFull(r.br, message)
	return message, err
}

// refuse ends a connection after the responses that are pending.
func (c *conn) refuse(cause error) {
	c.hungUp.CompareAndSwap(nil, &cause)
	c.settled.Store(true)
	c.drain()
}

// endLogin is called when the reader has ended.
func (c *conn) endLogin() {
	if c.login.exchange != nil {
		c.login.exchange.Close()
	}
}

// awaitIdle returns true when every response has been written.
func (q *queue) awaitIdle(ctx context.Context, stop <-chan struct{}) bool {
	for !q.idle() {
		select {
		case <-q.room:
		case <-stop:
			return false
		case <-ctx.Done():
			return false
		}
	}
	return true
}
