package pki

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"strings"
	"time"
)

// A join token is TokenPrefix and, in unpadded base64url: the CA's fingerprint (32 bytes), the
// expiry in Unix seconds (8), and HMAC-SHA256 of both under Authority.TokenKey (32).
const (
	TokenPrefix = "rmjoin1."
	signedBytes = sha256.Size + 8
)

// Token lets new nodes get a certificate until it expires, or the CA is rotated.
type Token struct {
	Fingerprint string // of the CA, which the new node checks before it sends the token
	Expires     time.Time
}

// ParseToken reads the public parts of a join token.
func ParseToken(text string) (Token, error) {
	raw, err := decodeToken(text)
	if err != nil {
		return Token{}, err
	}
	return Token{hex.EncodeToString(raw[:sha256.Size]), time.Unix(int64(binary.BigEndian.Uint64(raw[sha256.Size:])), 0).UTC()}, nil
}

func decodeToken(text string) ([]byte, error) {
	encoded, ok := strings.CutPrefix(text, TokenPrefix)
	raw, err := base64.RawURLEncoding.Strict().DecodeString(encoded)
	if !ok || err != nil || len(raw) != signedBytes+sha256.Size {
		return nil, errors.New("the join token is malformed or incomplete")
	}
	return raw, nil
}

// NewToken makes a join token.
func (a *Authority) NewToken(expires time.Time) string {
	raw, _ := hex.DecodeString(a.Fingerprint()) // it is hex
	raw = binary.BigEndian.AppendUint64(raw, uint64(expires.Unix()))
	return TokenPrefix + base64.RawURLEncoding.EncodeToString(append(raw, a.mac(raw)...))
}

func (a *Authority) mac(signed []byte) []byte {
	mac := hmac.New(sha256.New, a.TokenKey)
	mac.Write(signed)
	return mac.Sum(nil)
}

// CheckToken refuses a join token that this authority did not make, or that has expired.
func (a *Authority) CheckToken(text string, now time.Time) error {
	raw, err := decodeToken(text)
	if err != nil {
		return err
	}
	if !hmac.Equal(raw[signedBytes:], a.mac(raw[:signedBytes])) {
		return errors.New("the join token is not from this cluster's current CA")
	}
	token, err := ParseToken(text)
	if err == nil && !now.Before(token.Expires) {
		err = fmt.Errorf("the join token expired at %s", token.Expires.Format(time.RFC3339))
	}
	return err
}
