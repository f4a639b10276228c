package access

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"crypto/subtle"
	"fmt"
	"sync"

	"github.com/raftsman/raftsman/internal/auth"
	"github.com/raftsman/raftsman/internal/auth/sasl"
)

const maxRemembered = 10_000

// passwords checks plain passwords against SCRAM verifiers. Hashing takes milliseconds and anybody
// can ask for it, so few hashes run at once. A correct password is remembered as a keyed digest,
// since an HTTP client sends it with every request.
type passwords struct {
	hashing chan struct{}
	key     []byte

	mu      *sync.Mutex
	correct map[string]struct{} // digests of a verifier's key with its password
}

func newPasswords(atOnce int) passwords {
	return passwords{hashing: make(chan struct{}, atOnce), key: []byte(rand.Text()), mu: new(sync.Mutex), correct: make(map[string]struct{})}
}

func (p passwords) check(ctx context.Context, policy *auth.Policy, name, password string) error {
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
	select {
	case p.hashing <- struct{}{}:
	case <-ctx.Done():
		return fmt.Errorf("%w: too many logins at once", ErrUnavailable)
	}
	salted, err := h.Salted(password, v.Salt, v.Iterations)
	<-p.hashing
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
