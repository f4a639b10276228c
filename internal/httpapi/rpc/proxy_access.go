package rpc

import (
	"context"
	"encoding/json"
	"fmt"
	"hash/maphash"
	"net/http"
	"slices"

	"github.com/raftsman/raftsman/internal/client/adminclient"
	"github.com/raftsman/raftsman/internal/httpapi"
	"github.com/raftsman/raftsman/internal/httpapi/owner"
	"github.com/raftsman/raftsman/internal/security/access"
	"github.com/raftsman/raftsman/internal/security/auth"
	"github.com/raftsman/raftsman/internal/security/tlsnet"
)

const maxWhoami = 64 << 10

// credentialSeed keeps the digest of a password from telling anything about it.
var credentialSeed = maphash.MakeSeed()

// unverifiedCaller tells the users of a gateway apart, which cannot log them in. Each password, token or
// certificate is one owner.
func unverifiedCaller(r *http.Request) (auth.Caller, error) {
	from := access.NewOrigin(access.EntryHTTPGateway, r.RemoteAddr, tlsnet.PeerOfRequest(r.Context()), false)
	principal := auth.Anonymous
	if credentials := r.Header.Get("Authorization"); credentials != "" {
		principal = fmt.Sprintf("credentials %016x", maphash.String(credentialSeed, credentials))
	} else if from.KafkaSubject != "" {
		principal = auth.UserPrefix + from.KafkaSubject
	}
	return from.Caller(principal, ""), nil
}

// Admit is httpapi.Options.Admit for the gateway's own routes. The gateway has no users or ACLs,
// so it asks a node about the caller.
func (p *Proxy) Admit(r *http.Request, _ string, need access.Need) (auth.Caller, error) {
	ctx, cancel := context.WithTimeout(r.Context(), callTimeout)
	defer cancel()
	ask := adminclient.Request{Addr: p.choose(nil, false), Path: "/whoami", Header: make(http.Header)}
	access.PassOrigin(r, ask.Header, p.opts.Anonymous)
	owner.Pass(ctx, ask.Header)
	resp, err := adminclient.New(p.transport).Do(ctx, ask, maxWhoami)
	var who httpapi.Whoami
	switch {
	case err != nil:
		return auth.Caller{}, fmt.Errorf("%w: no node is ready over HTTP (--http-nodes)", access.ErrUnavailable)
	case resp.Code == http.StatusUnauthorized:
		return auth.Caller{}, &access.LoginError{Reason: "the credentials are missing or invalid"}
	case resp.Code != http.StatusOK || json.Unmarshal(resp.Body, &who) != nil:
		return auth.Caller{}, fmt.Errorf("%w: a node answered %s", access.ErrUnavailable, resp.Status)
	case need == access.NeedLogin || who.Superuser, need == access.NeedDescribe && slices.Contains(who.Cluster, auth.Describe):
		return auth.Caller{Principal: who.Principal}, nil
	case need == access.NeedDescribe:
		return auth.Caller{}, &access.DeniedError{Principal: who.Principal, Operation: auth.Describe, Resource: auth.Cluster()}
	}
	return auth.Caller{}, &access.DeniedError{Principal: who.Principal}
}
