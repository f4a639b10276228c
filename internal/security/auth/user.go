package auth

import (
	"crypto/hmac"
	"crypto/pbkdf2"
	"crypto/rand"
	"crypto/sha256"
	"crypto/sha512"
	"encoding/binary"
	"errors"
	"fmt"
	"hash"
	"strings"
	"unicode"
)

// Kafka's bounds on the iterations of a verifier.
const (
	MinIterations = 4096
	MaxIterations = 16384
)

const (
	SaltBytes    = 24
	maxSaltBytes = 1024
)

// User is what is stored to check a password.
type User struct {
	SCRAM map[string]Verifier `json:"scram"` // by mechanism
	// DecoyKey is random, and optional. That of one user keys the salts of unknown users. Anybody can
	// ask for such a salt, so a key derived from a password would allow guessing it offline.
	DecoyKey string `json:"decoy_key,omitempty"`
}

// Verifier is a SCRAM credential (RFC 5802). It is not enough to log in.
type Verifier struct {
	Iterations int    `json:"iterations"`
	Salt       []byte `json:"salt"`
	StoredKey  []byte `json:"stored_key"`
	ServerKey  []byte `json:"server_key"`
}

// Hash is the hash function of a SCRAM mechanism.
type Hash func() hash.Hash

// HashOf returns nil for a mechanism that is not SCRAM.
func HashOf(mechanism string) Hash {
	switch mechanism {
	case ScramSHA256:
		return sha256.New
	case ScramSHA512:
		return sha512.New
	}
	return nil
}

// HMAC authenticates a message.
func (h Hash) HMAC(key []byte, message string) []byte {
	mac := hmac.New(h, key)
	mac.Write([]byte(message))
	return mac.Sum(nil)
}

// Sum hashes data.
func (h Hash) Sum(data []byte) []byte {
	digest := h()
	digest.Write(data)
	return digest.Sum(nil)
}

// Salted derives the salted password, which is slow on purpose. As in Kafka, the password is
// not normalised.
func (h Hash) Salted(password string, salt []byte, iterations int) ([]byte, error) {
	return pbkdf2.Key(h, password, salt, iterations, h().Size())
}

// Verifier makes the credential of a salted password.
func (h Hash) Verifier(salted, salt []byte, iterations int) Verifier {
	return Verifier{Iterations: iterations, Salt: salt, StoredKey: h.Sum(h.HMAC(salted, "Client Key")), ServerKey: h.HMAC(salted, "Server Key")}
}

// NewUser returns a user whose password is valid for both SCRAM mechanisms.
func NewUser(password string) (User, error) {
	u := User{SCRAM: make(map[string]Verifier), DecoyKey: rand.Text()}
	for _, mechanism := range []string{ScramSHA256, ScramSHA512} {
		h, salt := HashOf(mechanism), make([]byte, SaltBytes)
		rand.Read(salt)
		salted, err := h.Salted(password, salt, MinIterations)
		if err != nil {
			return User{}, err
		}
		u.SCRAM[mechanism] = h.Verifier(salted, salt, MinIterations)
	}
	return u, nil
}

// Incarnation tells a user from an earlier one of the same name. It is never 0. It derives from
// DecoyKey, which a new password leaves as it is, or without one from the salt.
func (u User) Incarnation() uint64 {
	seed := []byte(u.DecoyKey)
	if len(seed) == 0 {
		v, _ := u.Strongest()
		seed = v.Salt
	}
	digest := sha256.Sum256(seed)
	return binary.BigEndian.Uint64(digest[:]) | 1
}

// Strongest returns the verifier that plain passwords are checked against, and its hash.
func (u User) Strongest() (Verifier, Hash) {
	if v, ok := u.SCRAM[ScramSHA512]; ok {
		return v, sha512.New
	}
	return u.SCRAM[ScramSHA256], sha256.New
}

// Validate refuses a user who could not log in.
func (u User) Validate() error {
	if len(u.SCRAM) == 0 {
		return errors.New(`"scram" has no credential`)
	}
	for mechanism, v := range u.SCRAM {
		switch h := HashOf(mechanism); {
		case h == nil:
			return fmt.Errorf("unknown SCRAM mechanism %.40q", mechanism)
		case v.Iterations < MinIterations || v.Iterations > MaxIterations:
			return fmt.Errorf("%d iterations: use %d to %d", v.Iterations, MinIterations, MaxIterations)
		case len(v.Salt) == 0 || len(v.Salt) > maxSaltBytes:
			return fmt.Errorf("the salt must have 1 to %d bytes", maxSaltBytes)
		case len(v.StoredKey) != h().Size() || len(v.ServerKey) != h().Size():
			return fmt.Errorf("the keys of %s must have %d bytes", mechanism, h().Size())
		}
	}
	return nil
}

// MaxUserName is the length of the longest user name, in bytes.
const MaxUserName = maxName

// CheckUserName refuses a name that can't be stored, or that stands for others in ACLs.
func CheckUserName(name string) error {
	if name == Wildcard || UserPrefix+name == Anonymous {
		return fmt.Errorf("the user name %q is reserved", name)
	}
	if strings.ContainsFunc(name, unicode.IsControl) {
		return errors.New("the user name has a control character")
	}
	return checkName("user name", name)
}

// Verifier returns a user's credential for a mechanism. For an unknown user it returns false and
// a decoy that is the same on every node, so that a failed login does not reveal who exists.
func (p *Policy) Verifier(user, mechanism string) (Verifier, bool) {
	if v, ok := p.Users[user].SCRAM[mechanism]; ok {
		return v, true
	}
	h := HashOf(mechanism)
	return Verifier{Iterations: MinIterations, Salt: h.HMAC(p.decoyKey, "decoy "+user)[:SaltBytes], StoredKey: make([]byte, h().Size())}, false
}
