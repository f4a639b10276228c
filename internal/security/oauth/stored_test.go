package oauth

import (
	"encoding/json"
	"testing"

	"github.com/raftsman/raftsman/internal/testkit/expect"
	"github.com/raftsman/raftsman/internal/testkit/roundtrip"
)

func TestEveryFieldOfTheKeyCacheIsStored(t *testing.T) {
	var valid publicKey
	expect.NoError(t, json.Unmarshal([]byte(newSigner("a", 1).jwk("")), &valid))
	roundtrip.Check(t, func(s *keySet) (keySet, error) {
		roundtrip.Each(s, func(k *publicKey) {
			k.Type, k.Use, k.Algorithm, k.Curve, k.X = valid.Type, "sig", "EdDSA", valid.Curve, valid.X
		})
		text, err := json.Marshal(s)
		if err != nil {
			return keySet{}, err
		}
		return parseKeySet(text)
	})
}
