package kafka

import (
	"context"
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/security/access"
)

// SaslAuthenticate (key 36)
//
//	1  how long the login lasts (KIP-368)
//	2  flexible
//
// Clients give up after SASL_AUTHENTICATION_FAILED. So a node that can't judge credentials now
// closes the connection instead.
var saslAuthenticateAPI = declaration{
	handler:  asynchronous((*controlServer).saslAuthenticate),
	versions: versions(0, 2),
	shape:    mustShape("y"),
	area:     securityArea,
	rule:     rule{beforeLogin: true},
	audit:    notAudited,
	route:    route{to: toGateway},
	refusal:  noRefusal,
	confirm:  notForGroups,
	minority: respondsAsUsual,

	responseShape: mustShape("2 s y 8@1+"),
}

func (s *controlServer) saslAuthenticate(ctx context.Context, x *exchange, req *kmsg.SASLAuthenticateRequest) {
	resp := kmsg.NewPtrSASLAuthenticateResponse()
	defer x.reply(resp)
	if l := &x.conn.login; l.exchange == nil {
		resp.ErrorCode, resp.ErrorMessage = kerr.IllegalSaslState.Code, new("SaslAuthenticate without a successful SaslHandshake")
		if s.opts.Authenticator != nil {
			l.failed = &refusedLogin{errors.New(*resp.ErrorMessage)}
		}
		return
	}
	reply, lifetime, err := x.conn.step(ctx, req.SASLAuthBytes)
	switch {
	case errors.Is(err, access.ErrUnavailable):
		x.conn.abort(err)
	case err != nil:
		resp.ErrorCode, resp.ErrorMessage = kerr.SaslAuthenticationFailed.Code, messageOf(err)
	default:
		resp.SASLAuthBytes = reply
		resp.SessionLifetimeMillis = lifetime.Milliseconds()
	}
}
