package differential

import (
	"crypto/pbkdf2"
	"crypto/sha256"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/scram"
)

// tokenCases meet a Kafka that has no key for delegation tokens.
func tokenCases(s *session) {
	askAll := func(who string) {
		s.ask(who, "CreateDelegationToken 1-3 {MaxLifetimeMillis: -1}")
		s.ask(who+", for itself", "CreateDelegationToken 3 {OwnerPrincipalType: User, OwnerPrincipalName: @u}")
		s.ask(who+", for a permitted user", "CreateDelegationToken 3 {OwnerPrincipalType: User, OwnerPrincipalName: @friend}")
		s.ask(who+", for another user", "CreateDelegationToken 3 {OwnerPrincipalType: User, OwnerPrincipalName: @other}")
		s.ask(who+", with a renewer", "CreateDelegationToken 3 {Renewers: {PrincipalType: User, PrincipalName: r}}")
		s.ask(who+", with a renewer that is no user", "CreateDelegationToken 3 {Renewers: {PrincipalType: Group, PrincipalName: r}}")
		s.ask(who, "RenewDelegationToken 1-2 {HMAC: secret}")
		s.ask(who, "ExpireDelegationToken 1-2 {HMAC: secret}")
		s.ask(who, "DescribeDelegationToken 1-3 {Owners: null}")
		s.ask(who+", of no owners", "DescribeDelegationToken 3 {Owners: []}")
	}
	s.must("CreateACLs 3 {Creations: {ResourceType: 7, ResourceName: 'User:@friend', ResourcePatternType: 3, Principal: 'User:@u', Host: '*', Operation: 13, PermissionType: 3}}")
	askAll("without a login")
	s.login(s.expand("@u"))
	askAll("with a login")
}

// login creates a user, and goes on with a connection of that user.
func (s *session) login(user string) {
	const password, iterations = "password", 4096
	salt := []byte("0123456789abcdef")
	salted, err := pbkdf2.Key(sha256.New, password, salt, iterations, sha256.Size)
	s.check(err)
	s.call(&kmsg.AlterUserSCRAMCredentialsRequest{Upsertions: []kmsg.AlterUserSCRAMCredentialsRequestUpsertion{
		{Name: user, Mechanism: 1, Iterations: iterations, Salt: salt, SaltedPassword: salted},
	}})

	s.disconnect()
	s.addr = s.loginAddr
	s.must("SASLHandshake 1 {Mechanism: SCRAM-SHA-256}")
	exchange, message, err := scram.Auth{User: user, Pass: password}.AsSha256Mechanism().Authenticate(s.Context(), s.addr)
	s.check(err)
	for done := false; !done; {
		resp, _ := s.call(&kmsg.SASLAuthenticateRequest{Version: 2, SASLAuthBytes: message})
		step := resp.(*kmsg.SASLAuthenticateResponse)
		s.check(kerr.ErrorForCode(step.ErrorCode))
		done, message, err = exchange.Challenge(step.SASLAuthBytes)
		s.check(err)
	}
}
