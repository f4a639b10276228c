package objstore

import (
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/minio/minio-go/v7/pkg/credentials"
)

// searchPause is the least time between a failed search for credentials and the next.
const searchPause = 5 * time.Second

// credentialChain takes the first source that has credentials, and stays with it. Without one,
// requests are anonymous until the store refuses one; then it searches again.
type credentialChain struct {
	sources []credentialSource

	mu       sync.Mutex
	chosen   *credentialSource
	failures []string // of the last search
	// The last result. Unless it has credentials, it stands until retryAt.
	value   credentials.Value
	err     error
	retryAt time.Time
	settled bool // no request was refused since
	overdue bool // a renewal has failed, and value stands until retryAt because it is still valid
}

// RetrieveWithCredContext implements credentials.Provider.
func (c *credentialChain) RetrieveWithCredContext(cc *credentials.CredContext) (credentials.Value, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if time.Now().Before(c.retryAt) {
		return c.value, c.err
	}
	value, err := c.searchLocked(cc)
	left := time.Until(c.value.Expiration)
	if c.overdue = err != nil && c.err == nil && left > 0; c.overdue {
		// Requests wait for each attempt, so attempts are rare while much time is left.
		c.retryAt = time.Now().Add(min(max(left/4, searchPause), left))
		return c.value, nil
	}
	if c.value, c.err, c.settled = value, err, true; err != nil || c.chosen == nil {
		c.retryAt = time.Now().Add(searchPause)
	}
	return c.value, c.err
}

// current returns the last result without renewing it.
func (c *credentialChain) current() credentials.Value {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.value
}

func (c *credentialChain) searchLocked(cc *credentials.CredContext) (credentials.Value, error) {
	if c.chosen != nil {
		v, err := c.chosen.keyPair(cc)
		if err != nil {
			err = fmt.Errorf("renew the credentials from %s: %w", c.chosen.name, err)
		}
		return v, err
	}
	c.failures = nil
	for i, s := range c.sources {
		v, err := s.keyPair(cc)
		if err == nil {
			c.chosen = &c.sources[i]
			return v, nil
		}
		if s.required {
			return credentials.Value{}, fmt.Errorf("no credentials were found: %s: %w", s.name, err)
		}
		c.failures = append(c.failures, fmt.Sprintf("%s: %v", s.name, err))
	}
	return credentials.Value{SignerType: credentials.SignatureAnonymous}, nil
}

// Retrieve implements credentials.Provider.
func (c *credentialChain) Retrieve() (credentials.Value, error) {
	return c.RetrieveWithCredContext(nil)
}

// IsExpired implements credentials.Provider.
func (c *credentialChain) IsExpired() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.chosen == nil {
		return c.err != nil || !c.settled
	}
	return c.err != nil || c.overdue || c.chosen.IsExpired()
}

// refused notes that the store has refused a request, and says where the credentials came from.
func (c *credentialChain) refused() string {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.settled = false; c.chosen != nil {
		return "the credentials are those of " + c.chosen.name
	}
	return "no credentials were found (" + strings.Join(c.failures, "; ") + ")"
}

// redact removes the credentials from a response's error: a proxy's error page may quote the request.
func (c *credentialChain) redact(err error) error {
	const minLength = 8 // a shorter one would match parts of words
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, secret := range []string{c.value.SessionToken, c.value.SecretAccessKey, c.value.AccessKeyID} {
		if len(secret) >= minLength && strings.Contains(err.Error(), secret) {
			err = errors.New(strings.ReplaceAll(err.Error(), secret, "[redacted]"))
		}
	}
	return err
}
