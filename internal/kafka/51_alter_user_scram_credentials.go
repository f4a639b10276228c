package kafka

import (
	"cmp"
	"context"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/kafka/backend"
	"github.com/raftsman/raftsman/internal/security/auth"
)

// AlterUserScramCredentials (key 51) (KIP-554)
//
// As in Kafka, a request may change one credential of each user. Any node takes it, also with
// security off, so that users can be created before it is turned on.
var alterUserCredentialsAPI = declaration{
	handler:  synchronous((*controlServer).alterUserCredentials),
	versions: versions(0, 0),
	shape:    mustShape("[{ s 1 }] [{ s 1 4 y y }]"),
	area:     securityArea,
	rule:     rule{cluster: auth.Alter},
	audit:    audited(auditAlterUserCredentials),
	route:    route{to: ToAnyNode},
	refusal:  noRefusal,
	confirm:  notForGroups,
	minority: respondsAsUsual,
}

func (s *controlServer) alterUserCredentials(ctx context.Context, x *exchange, req *kmsg.AlterUserSCRAMCredentialsRequest) *kmsg.AlterUserSCRAMCredentialsResponse {
	ctx, cancel := context.WithTimeout(ctx, s.adminTimeout(0))
	defer cancel()
	refused := x.security()
	if refused == nil && s.opts.Access == nil {
		refused = errNoPolicy
	}
	resp := kmsg.NewPtrAlterUserSCRAMCredentialsResponse()
	changes, users := credentialChanges(req)
	for _, name := range users {
		change := changes[name]
		err := cmp.Or(refused, change.err)
		if err == nil {
			err = s.opts.Access.EditUser(ctx, name, change.apply)
			s.unexpected(x, "", err)
		}
		resp.Results = append(resp.Results, kmsg.AlterUserSCRAMCredentialsResponseResult{User: name, ErrorCode: codeOf(err), ErrorMessage: messageOf(err)})
	}
	return resp
}

// credentialChange sets or deletes one credential of a user.
type credentialChange struct {
	mechanism string
	set       *auth.Verifier // nil: delete
	err       error
}

func (c credentialChange) String() string {
	if c.set == nil {
		return "delete " + c.mechanism
	}
	return "set " + c.mechanism
}

func (c credentialChange) apply(credentials map[string]auth.Verifier) error {
	if c.set != nil {
		credentials[c.mechanism] = *c.set
		return nil
	}
	if _, exists := credentials[c.mechanism]; !exists {
		return backend.Errorf(kerr.ResourceNotFound, "the user has no %s credential to delete", c.mechanism)
	}
	delete(credentials, c.mechanism)
	return nil
}

// credentialChanges returns the change of each user, and the users in the order of the request.
func credentialChanges(req *kmsg.AlterUserSCRAMCredentialsRequest) (changes map[string]credentialChange, users []string) {
	changes = make(map[string]credentialChange)
	add := func(name string, c credentialChange) {
		if _, again := changes[name]; again {
			c.err = backend.Errorf(kerr.DuplicateResource, "a user credential cannot be altered twice in the same request")
		} else {
			users = append(users, name)
		}
		changes[name] = c
	}
	for _, d := range req.Deletions {
		add(d.Name, newCredentialChange(d.Name, d.Mechanism))
	}
	for _, u := range req.Upsertions {
		c := newCredentialChange(u.Name, u.Mechanism)
		c.set = new(auth.Verifier)
		if c.err == nil {
			*c.set = auth.HashOf(c.mechanism).Verifier(u.SaltedPassword, u.Salt, int(u.Iterations))
			if err := (auth.User{SCRAM: map[string]auth.Verifier{c.mechanism: *c.set}}).Validate(); err != nil {
				c.err = backend.Errorf(kerr.UnacceptableCredential, "%v", err)
			} else if len(u.SaltedPassword) == 0 {
				c.err = backend.Errorf(kerr.UnacceptableCredential, "the salted password is empty")
			}
		}
		add(u.Name, c)
	}
	return changes, users
}

func newCredentialChange(user string, mechanism int8) credentialChange {
	if err := auth.CheckUserName(user); err != nil {
		return credentialChange{err: backend.Errorf(kerr.UnacceptableCredential, "%v", err)}
	}
	if mechanism < 1 || int(mechanism) >= len(scramMechanisms) {
		return credentialChange{err: backend.Errorf(kerr.UnsupportedSaslMechanism, "unknown SCRAM mechanism %d", mechanism)}
	}
	return credentialChange{mechanism: scramMechanisms[mechanism]}
}

func auditAlterUserCredentials(x *exchange, req *kmsg.AlterUserSCRAMCredentialsRequest, resp *kmsg.AlterUserSCRAMCredentialsResponse) {
	changes, _ := credentialChanges(req)
	for _, result := range resp.Results {
		user := auth.Resource{Type: auth.UserType, Name: result.User}
		x.auditf(user, result.ErrorCode, "%s", changes[result.User])
	}
}
