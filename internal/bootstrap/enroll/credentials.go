package enroll

import (
	"cmp"
	"context"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"time"

	"github.com/raftsman/raftsman/internal/base/dial"
	"github.com/raftsman/raftsman/internal/base/jobs"
	"github.com/raftsman/raftsman/internal/security/access"
	"github.com/raftsman/raftsman/internal/security/auth"
	"github.com/raftsman/raftsman/internal/security/pki"
	"github.com/raftsman/raftsman/internal/security/tlsnet"
)

const (
	nodeLifetime = 365 * 24 * time.Hour
	// provisionalLifetime is that of a new node's certificate, until the node has an id.
	provisionalLifetime = 24 * time.Hour
)

// Dir is the directory security/ of a node.
type Dir string

// DirOf returns that of a data directory.
func DirOf(dataDir string) Dir { return Dir(filepath.Join(dataDir, "security")) }

// Path names a file in the directory.
func (d Dir) Path(name string) string { return filepath.Join(string(d), name) }

// KeyPair is the file with the node's certificate and key.
func (d Dir) KeyPair() string { return d.Path("node.pem") }

// Bundle is the file with the trusted CAs.
func (d Dir) Bundle() string { return d.Path("ca.pem") }

func (d Dir) marker() string        { return d.Path("secured") }
func (d Dir) authority() string     { return d.Path("authority.json") }
func (d Dir) nextAuthority() string { return d.Path("authority.next.json") }

// Secured reports whether the node has run secured. In doubt it has.
func (d Dir) Secured() bool {
	_, err := os.Stat(d.marker())
	return !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, syscall.ENOTDIR)
}

// Enrolled reports whether the node has a certificate, valid or not.
func (d Dir) Enrolled() bool {
	_, err := os.Stat(d.KeyPair())
	return err == nil
}

// Discard removes the certificate and the CA of a node that has never run with them.
func (d Dir) Discard() (err error) {
	if d.Secured() {
		return nil
	}
	for _, name := range []string{d.authority(), d.KeyPair(), d.Bundle()} {
		err = errors.Join(err, os.RemoveAll(name))
	}
	return err
}

// readAuthority returns nil if the file does not exist.
func readAuthority(name string) (*pki.Authority, error) {
	text, err := os.ReadFile(name)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	a := new(pki.Authority)
	if err == nil && (json.Unmarshal(text, a) != nil || a.Validate() != nil) {
		err = fmt.Errorf("%s is corrupt: remove it, and the node gets it again from another holder of the CA", name)
	}
	return a, err
}

func writeAuthority(name string, a *pki.Authority) error {
	text, err := json.MarshalIndent(a, "", "  ")
	if err != nil {
		return err
	}
	return pki.WriteFile(name, text)
}

// Install writes the CAs first: at each step of a rotation they accept the old certificate too.
func (d Dir) Install(key string, issued Issued) error {
	if err := pki.WriteFile(d.Bundle(), []byte(issued.CA)); err != nil {
		return err
	}
	return pki.WriteFile(d.KeyPair(), []byte(issued.Chain+key))
}

// CheckDates refuses a certificate that is not valid now. It must not replace one that works.
func (i Issued) CheckDates() error {
	chain, err := pki.ParseCertificates([]byte(i.Chain))
	if err != nil {
		return err
	}
	if now, leaf := time.Now(), chain[0]; now.Before(leaf.NotBefore) || now.After(leaf.NotAfter) {
		return fmt.Errorf("the new certificate is valid only from %s to %s: check the clocks of this machine and of the nodes",
			leaf.NotBefore.Format(time.RFC3339), leaf.NotAfter.Format(time.RFC3339))
	}
	return nil
}

func nodeSubject(node int32, hosts []string) pki.Subject {
	s := pki.Subject{Identity: pki.NodeIdentity(node), Hosts: hosts, Lifetime: nodeLifetime, NoStart: node != 0}
	if node == 0 {
		s.Lifetime = provisionalLifetime
	}
	return s
}

// IssueLocally gives the directory a certificate without the network.
func (d Dir) IssueLocally(a *pki.Authority, node int32, hosts []string) error {
	key, request, err := pki.NewRequest()
	if err != nil {
		return err
	}
	now := time.Now()
	if old, err := pki.ReadFile(d.KeyPair()).Chain(); err == nil && old[0].NotBefore.After(now) {
		now = old[0].NotBefore // the clock may be the one that is wrong
	}
	chain, err := a.Issue(request, nodeSubject(node, hosts), now)
	if err != nil {
		return err
	}
	return d.Install(key, Issued{Chain: chain, CA: a.Bundle()})
}

// Authority returns the CA if the node holds its key, and else nil.
func (d Dir) Authority() (*pki.Authority, error) { return readAuthority(d.authority()) }

// Options say where a node's certificate comes from.
type Options struct {
	Dir     Dir
	Cluster string
	Node    int32    // 0: it has no id yet
	Hosts   []string // at which it is reached
	// Files has Cert, Key and CA only if the operator brings them.
	Files tlsnet.Files
	// Bootstrap creates a CA if the node has no certificate.
	Bootstrap bool
	// Token gets a certificate from the node at the HTTP address Via.
	Token, Via string
	Dial       dial.Func
	Logger     *slog.Logger
	Board      *jobs.Board
	// DenyFile gets the denials of a pending restore. Default: the one in Dir.
	DenyFile string
}

// Credentials are a node's certificate, and where it came from.
type Credentials struct {
	Options
	Keyring *tlsnet.Keyring
	restore *Restore // nil unless this start restores a backup
}

// BuiltIn reports whether the certificate is from the cluster's own CA.
func (o *Options) BuiltIn() bool { return o.Files.Cert == "" }

// ErrNoCertificate refuses a node that is to be secured and can't be.
var ErrNoCertificate = errors.New("this node is secured and has no certificate: give --join and --join-token to get one (or --seeds and --join-secret-file), " +
	"--tls-cert, --tls-key and --tls-ca to bring your own, or --bootstrap on the first node to create a CA")

// Open gets a certificate if need be, and loads it.
func Open(ctx context.Context, o Options) (*Credentials, error) {
	restore, err := o.Dir.pendingRestore()
	if err == nil {
		err = restore.check(&o)
	}
	if err == nil && restore != nil { // the embedded etcd starts before the node
		err = access.AddToDenyFile(cmp.Or(o.DenyFile, o.Dir.Path("deny")), restore.State.Denied)
	}
	if err != nil {
		return nil, err
	}
	c := &Credentials{Options: o, restore: restore}
	if !o.BuiltIn() {
		if err := c.load(); err != nil {
			return nil, err
		}
		return c, c.mirror()
	}
	if o.Token != "" && c.wantsToken() {
		if err := c.join(ctx); err != nil && (!o.Dir.Secured() || c.load() != nil) {
			return nil, err
		} else if err != nil {
			o.Logger.Warn("cannot use the join token; keeping this node's certificate", "err", err)
		}
	}
	authority, err := o.Dir.Authority()
	if err == nil && authority == nil && !o.Dir.Enrolled() {
		authority, err = c.bootstrap()
	}
	if err != nil {
		return nil, err
	}
	if err = c.load(); authority != nil && (err != nil || c.outdated(o.Node)) {
		if err = o.Dir.IssueLocally(authority, o.Node, o.Hosts); err == nil {
			err = c.load()
		}
	}
	if err != nil {
		return nil, fmt.Errorf("%w; if the certificate has expired, start this node with --join and a new --join-token", err)
	}
	if pki.GenerationOf(c.Keyring.Material().Leaf) == 0 { // only a copy, which nothing would renew
		return nil, errors.New("this node was secured with a certificate of your own CA: give --tls-cert, --tls-key and --tls-ca at every start")
	}
	return c, nil
}

func (c *Credentials) bootstrap() (*pki.Authority, error) {
	if !c.Bootstrap || c.Dir.Secured() {
		return nil, ErrNoCertificate
	}
	if r := c.restore; r != nil {
		return r.State.Authority, writeAuthority(c.Dir.authority(), r.State.Authority)
	}
	authority, err := pki.NewAuthority(c.Cluster, time.Now())
	if err != nil {
		return nil, err
	}
	return authority, writeAuthority(c.Dir.authority(), authority)
}

// Load reads the certificate that the node has now, and changes nothing.
func (o *Options) Load() (*tlsnet.Keyring, error) {
	files := o.Files
	if o.BuiltIn() {
		files.Cert, files.Key, files.CA = o.Dir.KeyPair(), o.Dir.KeyPair(), o.Dir.Bundle()
	}
	return tlsnet.Load(tlsnet.Options{Files: files, Cluster: o.Cluster, Role: auth.Node, Logger: o.Logger})
}

func (c *Credentials) load() (err error) {
	c.Keyring, err = c.Load()
	return err
}

// mirror copies an operator's certificate for the embedded etcd.
func (c *Credentials) mirror() error {
	m := c.Keyring.Material()
	if m.Leaf.VerifyHostname(pki.EtcdName(c.Cluster)) != nil {
		return nil // etcd would refuse it, so its key need not be copied
	}
	return c.Dir.Install("", Issued{Chain: string(m.KeyPair), CA: string(m.Bundle)})
}

// wantsToken is false for a node that has used its token before, and is started with it again.
func (c *Credentials) wantsToken() bool {
	token, err := pki.ParseToken(c.Token)
	if err != nil || c.load() != nil {
		return true
	}
	trusted := slices.ContainsFunc(c.Keyring.Material().CAs, func(ca *x509.Certificate) bool { return pki.Fingerprint(ca) == token.Fingerprint })
	return !trusted && (time.Now().Before(token.Expires) || !c.Dir.Secured())
}

// NodeID is the id in the certificate, or 0.
func (c *Credentials) NodeID() int32 {
	id, _ := c.Keyring.Material().Identity.Node()
	return id
}

// outdated reports whether the certificate lacks the node's id or an address, is not valid yet, or is
// past half its life and can be extended.
func (c *Credentials) outdated(node int32) bool {
	m := c.Keyring.Material()
	leaf, life := m.Leaf, min(m.Leaf.NotAfter.Sub(m.Leaf.NotBefore), nodeLifetime)
	aged := time.Until(leaf.NotAfter) < life/2 && leaf.NotAfter.Before(m.CAs[0].NotAfter)
	early := time.Now().Before(leaf.NotBefore) && time.Now().After(m.CAs[0].NotBefore)
	return c.NodeID() == 0 && node != 0 || aged || early ||
		slices.ContainsFunc(c.Hosts, func(host string) bool { return leaf.VerifyHostname(host) != nil })
}
