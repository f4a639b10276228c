// Package source connects to the cluster that a mirror copies, and reads its metadata. It never writes there.
package source

import (
	"crypto/tls"
	"fmt"
	"path/filepath"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/raftsman/raftsman/internal/base/dial"
	"github.com/raftsman/raftsman/internal/client/profile"
	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/security/auth"
	"github.com/raftsman/raftsman/internal/storage/objstore"
)

const (
	// ClientID identifies mirrors in the source's logs and quotas.
	ClientID    = "raftsman-mirror"
	dialTimeout = 3 * time.Second
)

// A Connector makes clients of mirrors' sources. It has no access to the node's own certificate.
type Connector struct {
	CredentialsDir string
	Dial           dial.Func // nil is TCP
}

// Connect reads the mirror's credentials and returns a client, without contacting the source. Replace
// a client after a failure, so that it gets rotated credentials.
func (c Connector) Connect(m cluster.Mirror, opts ...kgo.Opt) (*kgo.Client, error) {
	p, err := c.Profile(m)
	if err != nil {
		return nil, err
	}
	if c.Dial == nil {
		c.Dial = dial.TCP(dialTimeout)
	}
	opts = append([]kgo.Opt{kgo.SeedBrokers(m.From...), kgo.ClientID(ClientID)}, opts...)
	if p.Mechanism == profile.MSKIAM {
		keys, err := objstore.AWSCredentials(processTimeout)
		if err != nil {
			return nil, fmt.Errorf("credentials %s: %w", m.Credentials, err)
		}
		opts = append(opts, kgo.SASL(mskLogin(keys)))
	}
	return p.Kafka(c.Dial, append(opts, dial.FollowCoordinators())...)
}

// Profile reads a mirror's credentials. They are valid only for the brokers that their file names,
// so that whoever may define a mirror cannot have them sent elsewhere.
func (c Connector) Profile(m cluster.Mirror) (p profile.Profile, err error) {
	switch {
	case m.Credentials == "":
		return p, nil
	case cluster.ValidateMirrorName(m.Credentials) != nil:
		return p, fmt.Errorf("credentials %q: give the NAME of a file NAME.yaml in the nodes' --mirror-credentials-dir, not a path", m.Credentials)
	case c.CredentialsDir == "":
		return p, fmt.Errorf("credentials %s: start every node with --mirror-credentials-dir, and put %[1]s.yaml there", m.Credentials)
	}
	if p, err = profile.ReadSource(filepath.Join(c.CredentialsDir, m.Credentials+".yaml")); err != nil {
		return profile.Profile{}, fmt.Errorf("credentials %s: %w", m.Credentials, err)
	}
	for _, addr := range m.From {
		if !slices.Contains(p.Brokers, addr) {
			return profile.Profile{}, fmt.Errorf("credentials %s are not meant for %s: add that address to brokers in %[1]s.yaml on every node", m.Credentials, addr)
		}
	}
	return p, nil
}

// Principal returns what Kafka calls the mirror's user by default, or "" if its credentials do not tell.
func (c Connector) Principal(m cluster.Mirror) string {
	p, err := c.Profile(m)
	if err != nil {
		return ""
	}
	if p.User != "" {
		return auth.UserPrefix + p.User
	}
	cert, err := tls.LoadX509KeyPair(p.Cert, p.Key)
	if err != nil {
		return ""
	}
	return auth.UserPrefix + cert.Leaf.Subject.String()
}
