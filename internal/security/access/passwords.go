package access

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"crypto/subtle"
	"fmt"
	"sync"

	"github.com/raftsman/raftsman/internal/limits/fair"
	"github.com/raftsman/raftsman/internal/security/auth"
	"github.com/raftsman/raftsman/internal/security/sasl"
)

const maxRemembered = 10_000

// passwords checks plain passwords against SCRAM verifiers. Hashing takes milliseconds and anybody
// can ask for it, so few hashes run at once. A correct password is remembered as a keyed digest,
// since an HTTP client sends it with every request.
type passwords struct {
	clients *fair.Table
	hashing *fair.Pool
	key     []byte

	mu      *sync.Mutex
	correct map[string]struct{} // digests of a verifier's key with its password
}

func newPasswords(clients *fair.Table, atOnce int) passwords {
	return passwords{
		clients: clients,
		hashing: clients.NewPool(fair.PasswordHashes, int64(atOnce)),
		key:     []byte(rand.Text()),
		mu:      new(sync.Mutex),
		correct: make(map[string]struct{}),
	}
}

// hasher is whom a hash counts for: the caller's address and the name that it claims, because it is no user yet.
func hasher(c *auth.Caller) fair.Identity {
	return fair.Identity{ClientID: "login as " + c.Principal, Host: c.Host}
}

func (p passwords) check(ctx context.Context, policy *auth.Policy, c *auth.Caller, name, password string) error {
	user, known := policy.Users[name]
	v, h := user.Strongest()
	if !known { // it takes as long to fail
		v, _ = policy.Verifier(name, auth.ScramSHA512)
		h = auth.HashOf(auth.ScramSHA512)
	}
	digest := string(auth.Hash(sha256.New).HMAC(p.key, fmt.Sprintf("%x %s", v.StoredKey, password)))
	p.mu.Lock()
	_, remembered := p.correct[digest]
	p.mu.Unlock()
	if remembered {
		return nil
	}
	member := p.clients.Join(hasher(c), nil)
	defer member.Leave()
	hold := p.hashing.Hold(member.Client, nil)
	if hold.Wait(ctx, 1) != nil {
		return fmt.Errorf("%w: too many logins at once", ErrUnavailable)
	}
	salted, err := h.Salted(password, v.Salt, v.Iterations)
	hold.Release()
	if err != nil || subtle.ConstantTimeCompare(h.Verifier(salted, v.Salt, v.Iterations).StoredKey, v.StoredKey) != 1 || !known {
		return sasl.ErrCredentials
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.correct) >= maxRemembered {
		clear(p.correct)
	}
	p.correct[digest] = struct{}{}
	return nil
}
