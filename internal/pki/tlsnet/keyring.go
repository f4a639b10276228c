// Package tlsnet puts TLS beneath the connections of nodes and gateways, with certificates that
// are reloaded while they run.
//
// A listener tells TLS from plaintext by a connection's first byte, so a port keeps its address
// while a cluster is being secured. Nodes and gateways recognise each other by the identity in
// their certificates, not by host name. Sessions are never resumed: a resumed session would
// outlive a change of the trusted CAs.
//
// A nil *Keyring stands for a process without security: it leaves listeners and dialers as they are.
package tlsnet

import (
	"context"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/raftsman/raftsman/internal/auth"
	"github.com/raftsman/raftsman/internal/pki"
	"github.com/raftsman/raftsman/internal/textio"
)

const pollEvery = 2 * time.Second

// Files are PEM files. Cert and Key may be the same one.
type Files struct {
	Cert, Key string
	CA        string // signs nodes and gateways, and clients too
	ClientCA  string // signs only clients; optional
	// PublicCert and PublicKey are shown to clients that ask for one of their names; optional.
	PublicCert, PublicKey string
}

// Options of a Keyring.
type Options struct {
	Files
	Cluster string
	Role    auth.Role // that the certificate must have
	Logger  *slog.Logger
}

// Keyring is safe for concurrent use.
type Keyring struct {
	opts    Options
	current atomic.Pointer[Material]

	reloading sync.Mutex // taken before mu
	complaint string     // about the files, as last logged

	mu        sync.Mutex
	certified map[*Conn]struct{} // open connections whose other end has shown a certificate
}

// Material is the content of the Files at one time. It is immutable.
type Material struct {
	Leaf     *x509.Certificate
	Identity pki.Identity
	KeyPair  []byte // PEM of the chain and the key
	Bundle   []byte // PEM of Files.CA
	CAs      []*x509.Certificate
	Expires  time.Time // of the certificate, its CA or the public certificate, whichever is first

	digest        [sha256.Size]byte
	own, public   *tls.Certificate
	roots, anyone *x509.CertPool // of the cluster; and with those of clients
}

// Load reads the files.
func Load(opts Options) (*Keyring, error) {
	k := &Keyring{opts: opts, certified: make(map[*Conn]struct{})}
	return k, k.Reload()
}

// Material returns what is in use.
func (k *Keyring) Material() *Material { return k.current.Load() }

// Run reloads the files until ctx ends.
func (k *Keyring) Run(ctx context.Context) {
	tick := time.NewTicker(pollEvery)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
			k.complain(k.Reload())
		}
	}
}

func (k *Keyring) complain(err error) {
	k.reloading.Lock()
	defer k.reloading.Unlock()
	if err == nil {
		k.complaint = ""
	} else if k.complaint == "" {
		k.complaint = err.Error()
		k.opts.Logger.Error("cannot reload the TLS certificates; keeping the previous ones", "do", "correct the files", "err", err)
	}
}

// Reload reads the files again. If they are not valid together, the previous ones stay in use.
// Connections whose certificates are no longer trusted are closed.
func (k *Keyring) Reload() error {
	k.reloading.Lock()
	defer k.reloading.Unlock()
	old := k.Material()
	m, err := k.read(old)
	if err != nil || m == old {
		return err
	}
	k.current.Store(m)
	if old == nil {
		return nil
	}
	k.opts.Logger.Info("reloaded the TLS certificates", "expires", m.Expires, "trusted_cas", len(m.CAs))
	k.mu.Lock()
	open := slices.Collect(maps.Keys(k.certified))
	k.mu.Unlock()
	for _, c := range open {
		if !m.anyone.Equal(old.anyone) || !m.roots.Equal(old.roots) {
			k.recheck(c)
		}
	}
	return nil
}

// recheck closes a connection whose certificate no longer means what it did.
func (k *Keyring) recheck(c *Conn) {
	if id, err := k.identify(c.peer.chain, x509.ExtKeyUsageAny); err != nil || id != c.peer.Identity {
		c.raw.Close()
	}
}

// read returns old if no file has changed.
func (k *Keyring) read(old *Material) (*Material, error) {
	f, text, digest := k.opts.Files, make(map[string][]byte), sha256.New()
	for _, name := range []string{f.Cert, f.Key, f.CA, f.ClientCA, f.PublicCert, f.PublicKey} {
		if name == "" || text[name] != nil {
			continue
		}
		content, err := os.ReadFile(name)
		if err != nil {
			return nil, err
		}
		text[name] = textio.Lenient(content)
		fmt.Fprintf(digest, "%d %s", len(content), content)
	}
	m := &Material{Bundle: text[f.CA], KeyPair: text[f.Cert], digest: [sha256.Size]byte(digest.Sum(nil))}
	if old != nil && old.digest == m.digest {
		return old, nil
	}
	if f.Key != f.Cert {
		m.KeyPair = slices.Concat(text[f.Cert], []byte("\n"), text[f.Key])
	}
	if err := m.readTrust(f, text); err != nil {
		return nil, err
	}
	if err := m.readOwn(k.opts, text); err != nil {
		return nil, err
	}
	if old != nil && m.Identity != old.Identity && old.Identity != pki.NodeIdentity(0) {
		return nil, fmt.Errorf("%s is for %s, and this is %s", f.Cert, m.Identity.Principal(), old.Identity.Principal())
	}
	if f.PublicCert != "" {
		public, err := tls.X509KeyPair(text[f.PublicCert], text[f.PublicKey])
		if err != nil {
			return nil, fmt.Errorf("%s and %s: %w", f.PublicCert, f.PublicKey, err)
		}
		m.public = &public
		m.expiresBy(public.Leaf)
	}
	return m, nil
}

func (m *Material) readTrust(f Files, text map[string][]byte) (err error) {
	if m.CAs, err = pki.ParseCertificates(text[f.CA]); err != nil {
		return fmt.Errorf("%s: %w", f.CA, err)
	}
	var more []*x509.Certificate
	if f.ClientCA != "" {
		if more, err = pki.ParseCertificates(text[f.ClientCA]); err != nil {
			return fmt.Errorf("%s: %w", f.ClientCA, err)
		}
	}
	m.roots, m.anyone = pki.Pool(m.CAs...), pki.Pool(slices.Concat(m.CAs, more)...)
	return nil
}

func (m *Material) readOwn(o Options, text map[string][]byte) error {
	own, err := tls.X509KeyPair(text[o.Cert], text[o.Key])
	if err != nil {
		return fmt.Errorf("%s and %s: %w", o.Cert, o.Key, err)
	}
	chain, err := pki.ParseCertificates(text[o.Cert])
	if err != nil {
		return fmt.Errorf("%s: %w", o.Cert, err)
	}
	m.own, m.Leaf, m.Identity = &own, chain[0], pki.IdentityOf(chain[0], o.Cluster)
	if m.Identity.Role != o.Role {
		want := pki.Identity{Role: o.Role, Name: "ID"}
		return fmt.Errorf("%s is not a %s's certificate: it needs the subject alternative name URI:%s", o.Cert, o.Role, want.URI(o.Cluster))
	}
	for _, usage := range []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth} {
		verified, err := verify(chain, m.roots, usage)
		if err != nil {
			return fmt.Errorf("%s must be signed by a CA in %s, for serverAuth and clientAuth: %w", o.Cert, o.CA, err)
		}
		m.expiresBy(verified...)
	}
	return nil
}

func (m *Material) expiresBy(certs ...*x509.Certificate) {
	for _, cert := range certs {
		if m.Expires.IsZero() || cert.NotAfter.Before(m.Expires) {
			m.Expires = cert.NotAfter
		}
	}
}

// verify returns the shortest path from a certificate to a root.
func verify(chain []*x509.Certificate, roots *x509.CertPool, usage x509.ExtKeyUsage) ([]*x509.Certificate, error) {
	if len(chain) == 0 {
		return nil, errors.New("no certificate was presented")
	}
	paths, err := chain[0].Verify(x509.VerifyOptions{Roots: roots, Intermediates: pki.Pool(chain[1:]...), KeyUsages: []x509.ExtKeyUsage{usage}})
	if err != nil {
		return nil, err
	}
	return slices.MinFunc(paths, func(a, b []*x509.Certificate) int { return len(a) - len(b) }), nil
}

// identify verifies another's chain. Only the cluster's own CAs can confer an identity.
func (k *Keyring) identify(chain []*x509.Certificate, usage x509.ExtKeyUsage) (pki.Identity, error) {
	m := k.Material()
	if _, err := verify(chain, m.roots, usage); err == nil {
		return pki.IdentityOf(chain[0], k.opts.Cluster), nil
	}
	_, err := verify(chain, m.anyone, usage)
	return pki.Identity{}, err
}

// track has a connection closed when its certificate loses its trust.
func (k *Keyring) track(c *Conn, verifiedWith *Material) {
	k.mu.Lock()
	if !c.closed.Load() {
		k.certified[c] = struct{}{}
	}
	k.mu.Unlock()
	if k.Material() != verifiedWith {
		k.recheck(c)
	}
}

func (k *Keyring) forget(c *Conn) {
	k.mu.Lock()
	defer k.mu.Unlock()
	delete(k.certified, c)
}
