package kafka

import (
	"context"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/raftsman/raftsman/internal/security/access"
	"github.com/raftsman/raftsman/internal/security/auth"
)

// memAccess is an AccessStore in memory.
type memAccess struct {
	mu     sync.Mutex
	policy *auth.Policy
	acls   []auth.ACL
}

const alicePassword = "alice's password"

var (
	aliceReads = auth.ACL{
		Permission: auth.Allow, Principal: "User:alice", Host: "*", Operation: auth.Read, Type: auth.TopicType, Name: "t", Pattern: auth.Literal,
	}
	aliceUser = sync.OnceValue(func() auth.User {
		user, err := auth.NewUser(alicePassword)
		if err != nil {
			panic(err)
		}
		return user
	})
)

// newMemAccess has the user alice, who may read topic t and has a quota.
func newMemAccess() *memAccess {
	acls := []auth.ACL{aliceReads}
	quotas := map[auth.Entity]auth.Limits{{User: auth.Named("alice")}: {auth.ProducerByteRate: 1024}}
	return &memAccess{acls: acls, policy: auth.NewPolicy(map[string]auth.User{"alice": aliceUser()}, acls, quotas)}
}

// secure requires logins and ACLs. Callers without credentials are served as superusers if anonymous is set.
func secure(anonymous bool) func(*Options) {
	return func(o *Options) {
		store := newMemAccess()
		gate, err := access.New(access.Options{Policy: store.Policy, SuperUsers: []string{auth.Anonymous}, Now: time.Now, Logger: slog.New(slog.DiscardHandler)})
		if err != nil {
			panic(err)
		}
		o.Access, o.Gate, o.Authenticator, o.Listeners[0].Anonymous = store, gate, gate, anonymous
	}
}

func (m *memAccess) Policy() *auth.Policy {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.policy
}

func (m *memAccess) CreateACLs(_ context.Context, acls []auth.ACL) []error {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.acls = append(m.acls, acls...)
	m.policy = auth.NewPolicy(m.policy.Users, m.acls, m.policy.Quotas)
	return make([]error, len(acls))
}

func (m *memAccess) DeleteACLs(_ context.Context, match func(auth.ACL) bool) ([]auth.ACL, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	deleted := slices.DeleteFunc(slices.Clone(m.acls), func(a auth.ACL) bool { return !match(a) })
	m.acls = slices.DeleteFunc(m.acls, match)
	m.policy = auth.NewPolicy(m.policy.Users, m.acls, m.policy.Quotas)
	return deleted, nil
}

func (m *memAccess) EditUser(_ context.Context, name string, change func(map[string]auth.Verifier) error) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	users, credentials := maps.Clone(m.policy.Users), make(map[string]auth.Verifier)
	maps.Copy(credentials, users[name].SCRAM)
	if err := change(credentials); err != nil {
		return err
	}
	if users[name] = (auth.User{SCRAM: credentials}); len(credentials) == 0 {
		delete(users, name)
	}
	m.policy = auth.NewPolicy(users, m.acls, m.policy.Quotas)
	return nil
}

func (m *memAccess) EditQuota(_ context.Context, e auth.Entity, change func(auth.Limits)) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	quotas, limits := maps.Clone(m.policy.Quotas), make(auth.Limits)
	maps.Copy(limits, quotas[e])
	change(limits)
	if quotas[e] = limits; len(limits) == 0 {
		delete(quotas, e)
	}
	m.policy = auth.NewPolicy(m.policy.Users, m.acls, quotas)
	return nil
}
