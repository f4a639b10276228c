package kafka

import (
	"context"
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/security/access"
	"github.com/raftsman/raftsman/internal/security/auth"
)

// SaslHandshake (key 17)
//
//	0  the mechanism's messages follow as bare frames
//	1  they follow in SaslAuthenticate
//
// A client that has logged in with SASL may do so again, as the same user (KIP-368).
var saslHandshakeAPI = declaration{
	handler:  asynchronous((*controlServer).saslHandshake),
	versions: versions(0, 1),
	shape:    mustShape("s"),
	area:     securityArea,
	rule:     rule{beforeLogin: true},
	audit:    notAudited,
	route:    route{to: toGateway},
	refusal:  noRefusal,
	confirm:  notForGroups,
	minority: respondsAsUsual,

	responseShape: mustShape("2 [s]"),
}

func (s *controlServer) saslHandshake(ctx context.Context, x *exchange, req *kmsg.SASLHandshakeRequest) {
	l := &x.conn.login
	resp := kmsg.NewPtrSASLHandshakeResponse()
	defer x.reply(resp)
	if s.opts.Authenticator == nil || x.conn.inside {
		resp.ErrorCode = kerr.IllegalSaslState.Code
		return
	}
	implicit := x.caller != nil && (x.caller.Mechanism == "" || x.caller.Mechanism == auth.Certificate)
	if l.exchange != nil || implicit {
		resp.ErrorCode = kerr.IllegalSaslState.Code
		l.failed = &refusedLogin{errors.New("SaslHandshake out of order")}
		return
	}
	ctx, cancel := context.WithTimeout(ctx, s.opts.Limits.LoginTimeout)
	defer cancel()
	from := l.from
	from.Renewal = x.caller != nil
	from.PlaintextMechanisms = l.plaintext
	exchange, err := s.opts.Authenticator.Begin(ctx, from, req.Mechanism)
	if refused, ok := errors.AsType[*access.MechanismError](err); ok {
		resp.ErrorCode = kerr.UnsupportedSaslMechanism.Code
		resp.SupportedMechanisms = refused.Offered
		l.failed = &refusedLogin{err}
	} else if err != nil {
		x.conn.abort(err)
	} else {
		resp.SupportedMechanisms = []string{req.Mechanism}
		l.exchange = exchange
		l.raw = x.version == 0
	}
}
