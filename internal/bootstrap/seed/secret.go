package seed

import (
	"crypto/hmac"
	"crypto/sha256"
	"crypto/tls"
	"encoding/hex"
	"errors"
	"fmt"
	"net/http"
	"os"
	"strings"

	"github.com/raftsman/raftsman/internal/base/textio"
	"github.com/raftsman/raftsman/internal/security/tlsnet"
)

const (
	headerProof = "Raftsman-Proof"
	// The labels differ, so that a server cannot return the client's proof as its own.
	clientLabel = "EXPORTER-raftsman-secret-client"
	serverLabel = "EXPORTER-raftsman-secret-server"

	minSecretBytes = 16
	maxSecrets     = 8
)

// ErrNoProof refuses the other end of a connection.
var ErrNoProof = errors.New("the two sides share no secret: give both the same --join-secret-file, or --gateway-secret-file for a gateway")

// Secret is the name of a file with a secret on each line. The file is read at each use, and any
// line is accepted, so a secret can be rotated without a restart.
type Secret string

// Check returns why the file cannot be used.
func (s Secret) Check() error {
	_, err := s.read()
	return err
}

func (s Secret) read() ([]string, error) {
	data, err := os.ReadFile(string(s))
	if err != nil {
		return nil, err
	}
	keys, err := parseSecrets(string(textio.Lenient(data))) // a secret may be any bytes
	if err != nil {
		return nil, fmt.Errorf("%s: %w; make a new file with: raftsman security create-secret FILE", s, err)
	}
	return keys, nil
}

func parseSecrets(text string) (keys []string, err error) {
	for i, line := range strings.Split(text, "\n") {
		if line = strings.TrimSpace(line); line == "" || line[0] == '#' {
			continue
		}
		if len(line) < minSecretBytes {
			return nil, fmt.Errorf("line %d is shorter than %d bytes", i+1, minSecretBytes)
		}
		keys = append(keys, line)
	}
	if len(keys) == 0 || len(keys) > maxSecrets {
		return nil, fmt.Errorf("it needs 1 to %d secrets, one on each line that does not begin with #", maxSecrets)
	}
	return keys, nil
}

// proofs returns what each side sends for each secret. They are valid only in this TLS session, so
// they cannot be replayed or relayed.
func (s Secret) proofs(session tls.ConnectionState) (client, server []string, err error) {
	if session.Version < tls.VersionTLS13 {
		return nil, nil, ErrNoProof
	}
	keys, err := s.read()
	if err != nil {
		return nil, nil, err
	}
	for label, proofs := range map[string]*[]string{clientLabel: &client, serverLabel: &server} {
		binding, err := session.ExportKeyingMaterial(label, nil, sha256.Size)
		if err != nil {
			return nil, nil, err
		}
		for _, key := range keys {
			mac := hmac.New(sha256.New, []byte(key))
			mac.Write(binding)
			*proofs = append(*proofs, hex.EncodeToString(mac.Sum(nil)))
		}
	}
	return client, server, nil
}

// match returns the index of the first proof that a header has, or -1.
func match(proofs []string, header http.Header) int {
	sent := header.Values(headerProof)
	for i, proof := range proofs {
		for _, one := range sent[:min(len(sent), maxSecrets)] {
			if hmac.Equal([]byte(one), []byte(proof)) {
				return i
			}
		}
	}
	return -1
}

// Verify checks that a request proves the secret, and only then proves it in the response.
func (s Secret) Verify(w http.ResponseWriter, r *http.Request) error {
	if s == "" {
		return ErrNoProof
	}
	client, server, err := s.proofs(tlsnet.SessionOfRequest(r.Context()))
	if err != nil {
		return err
	}
	i := match(client, r.Header)
	if i < 0 {
		return ErrNoProof
	}
	w.Header().Set(headerProof, server[i])
	return nil
}
