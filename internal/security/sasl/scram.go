// Package sasl is the server's side of the SASL mechanisms: SCRAM, and the messages of PLAIN and
// OAUTHBEARER. Its errors never quote a message, which may hold a secret.
package sasl

import (
	"crypto/rand"
	"crypto/subtle"
	"encoding/base64"
	"errors"
	"fmt"
	"strings"

	"github.com/raftsman/raftsman/internal/security/auth"
)

// Reasons for a failed login.
var (
	ErrMalformed     = errors.New("malformed SASL message")
	ErrCredentials   = errors.New("invalid user name or password")
	ErrAuthorization = errors.New("the authorization id differs from the user name")
)

// Scram is one exchange of RFC 5802, without channel binding.
type Scram struct {
	// User is whom the client claims to be, once First has succeeded.
	User string

	hash        auth.Hash
	verifier    auth.Verifier
	known       bool
	header      string // GS2
	clientNonce string
	nonce       string // the client's and the server's
	transcript  string
}

// First answers the client's first message. lookup returns a user's verifier, or false and a decoy.
func First(mechanism string, message []byte, lookup func(user, mechanism string) (auth.Verifier, bool)) (*Scram, []byte, error) {
	authzid, bare, err := splitGS2(string(message))
	if err != nil {
		return nil, nil, err
	}
	fields := strings.Split(bare, ",")
	if len(fields) < 2 {
		return nil, nil, ErrMalformed
	}
	name, hasName := strings.CutPrefix(fields[0], "n=")
	nonce, hasNonce := strings.CutPrefix(fields[1], "r=")
	user, valid := unescape(name)
	if !hasName || !hasNonce || !valid || user == "" || nonce == "" {
		return nil, nil, ErrMalformed
	}
	if authzid != "" && authzid != user {
		return nil, nil, ErrAuthorization
	}
	s := &Scram{User: user, hash: auth.HashOf(mechanism), header: string(message[:len(message)-len(bare)]), clientNonce: nonce, nonce: nonce + rand.Text()}
	s.verifier, s.known = lookup(user, mechanism)
	reply := fmt.Sprintf("r=%s,s=%s,i=%d", s.nonce, base64.StdEncoding.EncodeToString(s.verifier.Salt), s.verifier.Iterations)
	s.transcript = bare + "," + reply
	return s, []byte(reply), nil
}

// Final checks the client's proof, and returns the server's.
func (s *Scram) Final(message []byte) ([]byte, error) {
	signed, encoded, ok := strings.Cut(string(message), ",p=")
	proof, err := base64.StdEncoding.DecodeString(encoded)
	fields := strings.Split(signed, ",")
	if !ok || err != nil || len(fields) < 2 || len(proof) != len(s.verifier.StoredKey) {
		return nil, ErrMalformed
	}
	// Some clients send "biws", the header without an authorization id, whatever they sent first.
	if fields[0] != "c="+base64.StdEncoding.EncodeToString([]byte(s.header)) && fields[0] != "c=biws" {
		return nil, ErrMalformed
	}
	// librdkafka before 2.6.1 repeats its own nonce. The proof covers the bytes as they came.
	if fields[1] != "r="+s.nonce && fields[1] != "r="+s.clientNonce+s.nonce {
		return nil, errors.New("the SCRAM nonce is not the one that the server sent")
	}
	transcript := s.transcript + "," + signed
	subtle.XORBytes(proof, proof, s.hash.HMAC(s.verifier.StoredKey, transcript))
	if subtle.ConstantTimeCompare(s.hash.Sum(proof), s.verifier.StoredKey) != 1 || !s.known {
		return nil, ErrCredentials
	}
	return []byte("v=" + base64.StdEncoding.EncodeToString(s.hash.HMAC(s.verifier.ServerKey, transcript))), nil
}

// splitGS2 takes the header of RFC 5801 off a message.
func splitGS2(message string) (authzid, rest string, err error) {
	parts := strings.SplitN(message, ",", 3)
	if len(parts) < 3 || parts[0] != "n" && parts[0] != "y" {
		return "", "", ErrMalformed
	}
	name, named := strings.CutPrefix(parts[1], "a=")
	authzid, valid := unescape(name)
	if !valid || !named && name != "" {
		return "", "", ErrMalformed
	}
	return authzid, parts[2], nil
}

var unescaper = strings.NewReplacer("=2C", ",", "=3D", "=")

func unescape(name string) (string, bool) {
	return unescaper.Replace(name), strings.Count(name, "=") == strings.Count(name, "=2C")+strings.Count(name, "=3D")
}
