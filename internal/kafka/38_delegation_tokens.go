package kafka

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/security/auth"
)

// The APIs of delegation tokens (keys 38 to 41, KIP-48)
//
// There are no delegation tokens. The errors are those of a Kafka without delegation.token.secret.key.
var (
	createDelegationTokenAPI   = alwaysRefused(versions(1, 3), "s@3+ s@3+ [{ s s }] 8", createDelegationToken)
	renewDelegationTokenAPI    = alwaysRefused(versions(1, 2), "y 8", renewDelegationToken)
	expireDelegationTokenAPI   = alwaysRefused(versions(1, 2), "y 8", expireDelegationToken)
	describeDelegationTokenAPI = alwaysRefused(versions(1, 3), "[{ s s }]", describeDelegationToken)
)

// tokenRefusal is the error code of a valid request about tokens.
func (x *exchange) tokenRefusal() int16 {
	if x.caller.Principal == auth.Anonymous {
		return kerr.DelegationTokenRequestNotAllowed.Code
	}
	return kerr.DelegationTokenAuthDisabled.Code
}

func createDelegationToken(x *exchange, req *kmsg.CreateDelegationTokenRequest) kmsg.Response {
	notUser := func(r kmsg.CreateDelegationTokenRequestRenewer) bool { return r.PrincipalType+":" != auth.UserPrefix }
	resp := &kmsg.CreateDelegationTokenResponse{ErrorCode: x.tokenRefusal(), IssueTimestamp: -1, ExpiryTimestamp: -1, MaxTimestamp: -1}
	switch {
	case x.caller.Principal == auth.Anonymous:
	case !x.mayCreateToken(req):
		resp.ErrorCode = kerr.DelegationTokenAuthorizationFailed.Code
	case slices.ContainsFunc(req.Renewers, notUser):
		resp.ErrorCode = kerr.InvalidPrincipalType.Code
	}
	return resp
}

// mayCreateToken reports whether the token would be the caller's own, or an ACL allows one for its owner.
func (x *exchange) mayCreateToken(req *kmsg.CreateDelegationTokenRequest) bool {
	if req.OwnerPrincipalName == nil || *req.OwnerPrincipalName == "" {
		return true
	}
	owner := ":" + *req.OwnerPrincipalName
	if req.OwnerPrincipalType != nil {
		owner = *req.OwnerPrincipalType + owner
	}
	return owner == x.caller.Principal || x.sees(auth.CreateTokens, auth.Resource{Type: auth.UserType, Name: owner})
}

func renewDelegationToken(x *exchange, _ *kmsg.RenewDelegationTokenRequest) kmsg.Response {
	return &kmsg.RenewDelegationTokenResponse{ErrorCode: x.tokenRefusal(), ExpiryTimestamp: -1}
}

func expireDelegationToken(x *exchange, _ *kmsg.ExpireDelegationTokenRequest) kmsg.Response {
	return &kmsg.ExpireDelegationTokenResponse{ErrorCode: x.tokenRefusal(), ExpiryTimestamp: -1}
}

func describeDelegationToken(x *exchange, _ *kmsg.DescribeDelegationTokenRequest) kmsg.Response {
	return &kmsg.DescribeDelegationTokenResponse{ErrorCode: x.tokenRefusal()}
}
