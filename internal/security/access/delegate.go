package access

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	"github.com/raftsman/raftsman/internal/base/pace"
	"github.com/raftsman/raftsman/internal/security/auth"
)

// SASL mechanisms that only nodes and gateways may use. Their messages are JSON.
const (
	// Assert makes a connection that of a client. Its one message is an auth.Caller.
	Assert = "RAFTSMAN-ASSERT"
	// Relay has a node log in the client of a gateway that has no users of its own. Its messages
	// are Relayed, and their answers Verdict. It never logs the connection itself in.
	Relay = "RAFTSMAN-RELAY"
)

// Relayed is a step of a client's login. The first has From.
type Relayed struct {
	From      *Origin `json:"from,omitempty"`
	Mechanism string  `json:"mechanism,omitempty"` // empty: Authenticator.Implicit
	Message   []byte  `json:"message,omitempty"`
}

// Verdict is a node's answer to Relayed.
type Verdict struct {
	Reply       []byte       `json:"reply,omitempty"`
	Caller      *auth.Caller `json:"caller,omitempty"`
	Refused     string       `json:"refused,omitempty"`
	Offered     []string     `json:"offered,omitempty"`
	Unavailable bool         `json:"unavailable,omitempty"`
}

// Err is the error that the node's Authenticator returned.
func (v *Verdict) Err() error {
	switch {
	case v.Unavailable:
		return ErrUnavailable
	case len(v.Offered) > 0:
		return &MechanismError{v.Offered}
	case v.Refused != "":
		return &LoginError{v.Refused}
	}
	return nil
}

func (v *Verdict) setErr(err error) {
	if refused, ok := errors.AsType[*LoginError](err); ok {
		v.Refused = refused.Reason
	} else if unsupported, ok := errors.AsType[*MechanismError](err); ok {
		v.Offered = unsupported.Offered
	} else {
		v.Unavailable = err != nil
	}
}

// delegation returns nil unless a node or a gateway asks for one of their mechanisms.
func (g *Gate) delegation(from Origin, mechanism string) Exchange {
	switch {
	case !g.trusts(from):
		return nil
	case mechanism == Relay:
		return g.relay()
	case mechanism == Assert:
		return steps(func(_ context.Context, message []byte) ([]byte, *auth.Caller, error) {
			c, err := g.asserted(message)
			if err != nil {
				return nil, nil, err
			}
			return nil, &c, nil
		})
	}
	return nil
}

// trusts reports whether the other end may speak for clients.
func (g *Gate) trusts(from Origin) bool {
	return from.Identity.Role != auth.Client && !g.Bans(from.Identity.Principal())
}

// asserted reads a caller whose login was recorded where it happened.
func (g *Gate) asserted(text []byte) (c auth.Caller, err error) {
	if json.Unmarshal(text, &c) != nil || !strings.HasPrefix(c.Principal, auth.UserPrefix) {
		return c, &LoginError{"the gateway named no user"}
	}
	c = c.Swapped() // undoes the sender's swap
	// A gateway of an earlier release drops the groups, and a node without --oauth-groups-claim reads none.
	c.UnknownGroups = c.UnknownGroups || c.Mechanism == auth.OAuthBearer && c.Groups == nil && g.opts.Tokens.ReadsGroups()
	return c, g.Check(&c)
}

func (g *Gate) relay() Exchange {
	var inner Exchange
	return steps(func(ctx context.Context, message []byte) ([]byte, *auth.Caller, error) {
		var step Relayed
		if json.Unmarshal(message, &step) != nil || (step.From == nil) == (inner == nil) {
			return nil, nil, &LoginError{"malformed relay message"}
		}
		var v Verdict
		var err error
		switch {
		case inner != nil:
			if v.Reply, v.Caller, err = inner.Step(ctx, step.Message); err != nil || v.Caller != nil {
				inner = nil
			}
		case !g.admitConnection(ctx, step.From):
			err = ErrUnavailable // the gateway closes the connection, and the client retries
		case step.Mechanism != "":
			inner, err = g.Begin(ctx, *step.From, step.Mechanism)
		default:
			var c auth.Caller
			if c, err = g.Implicit(ctx, *step.From); err == nil {
				v.Caller = &c
			}
		}
		v.setErr(err)
		reply, err := json.Marshal(v)
		if err != nil {
			return nil, nil, fmt.Errorf("%w: %w", ErrUnavailable, err)
		}
		return reply, nil, nil
	})
}

// admitConnection applies the quota of connections to the client of a gateway, which knows no quotas.
func (g *Gate) admitConnection(ctx context.Context, from *Origin) bool {
	if from.Renewal {
		return true
	}
	delay, err := g.opts.Quotas.AdmitConnection(from.Host)
	return err == nil && (delay == 0 || pace.Sleep(ctx, delay) == nil)
}
