package oauth

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"github.com/MicahParks/keyfunc/v3"

	"github.com/raftsman/raftsman/internal/base/textio"
)

// keySet is a JSON Web Key Set (RFC 7517), reduced to the public keys that verify signatures.
type keySet struct {
	Source string      `json:"raftsman_source,omitempty"` // in the cache
	Keys   []publicKey `json:"keys"`
}

// publicKey leaves out certificates: they are not needed, and crypto/x509 refuses some.
type publicKey struct {
	Type      string `json:"kty"`
	ID        string `json:"kid,omitempty"`
	Use       string `json:"use,omitempty"`
	Algorithm string `json:"alg,omitempty"`
	N         string `json:"n,omitempty"`
	E         string `json:"e,omitempty"`
	Curve     string `json:"crv,omitempty"`
	X         string `json:"x,omitempty"`
	Y         string `json:"y,omitempty"`
}

// parseKeySet skips encryption keys and those that it does not understand, as RFC 7517 asks. An
// empty list is valid: the issuer has withdrawn its keys.
func parseKeySet(text []byte) (keySet, error) {
	text, notText := textio.Decode(text)
	var all struct {
		Source string            `json:"raftsman_source"`
		Keys   []json.RawMessage `json:"keys"`
	}
	if err := json.Unmarshal(text, &all); err != nil {
		return keySet{}, fmt.Errorf("read the key set: %w", cmp.Or(notText, err))
	}
	if all.Keys == nil {
		return keySet{}, errors.New(`the document has no "keys": it is not a JSON Web Key Set`)
	}
	set := keySet{Source: all.Source, Keys: []publicKey{}}
	for _, raw := range all.Keys {
		var key publicKey
		if json.Unmarshal(raw, &key) == nil && key.verifies() {
			set.Keys = append(set.Keys, key)
		}
	}
	return set, nil
}

func (k publicKey) verifies() bool {
	if k.Use != "" && k.Use != "sig" || k.Algorithm != "" && !slices.Contains(asymmetric, k.Algorithm) {
		return false
	}
	_, err := keySet{Keys: []publicKey{k}}.keyfunc()
	return err == nil
}

func (s keySet) keyfunc() (keyfunc.Keyfunc, error) {
	text, err := json.Marshal(s)
	if err != nil {
		return nil, err
	}
	return keyfunc.NewJWKSetJSON(text)
}
