package enroll

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/raftsman/raftsman/internal/client/profile"
	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/security/auth"
	"github.com/raftsman/raftsman/internal/security/pki"
	"github.com/raftsman/raftsman/internal/security/tlsnet"
)

const (
	// Admin is the user that the first node creates.
	Admin = "admin"
	// TokenFile in the client directory has the first join token.
	TokenFile = "join-token"
	// DefaultTokenTTL is how long a join token is valid.
	DefaultTokenTTL = time.Hour
)

// bootstrap creates the administrator, and records the CA. It returns nil if another node with
// the operator's certificates was first. The password reaches the disk before etcd, so a crash
// between the two loses nothing.
func (s *Service) bootstrap(ctx context.Context) (*JoinToken, error) {
	own, record := s.authority.Load(), cluster.Security{By: s.Self, Since: time.Now().UTC().Truncate(time.Second)}
	if own != nil {
		s.describe(&record, own)
		record.Holders = []int32{s.Self}
	}
	mine := func(r cluster.Security) bool { return r.By == s.Self && r.Fingerprint == record.Fingerprint }
	if seen := s.Store.View().Security; seen != nil && !mine(*seen) {
		return nil, s.securedBefore(*seen)
	}
	password, err := s.writeClientDir()
	if err != nil {
		return nil, fmt.Errorf("write the client settings (--client-dir): %w", err)
	}
	admin, err := auth.NewUser(password)
	if err != nil {
		return nil, err
	}
	found, rev, err := s.Store.Secure(ctx, record, s.adminName(), admin)
	if errors.Is(err, cluster.ErrSecured) && !mine(found) {
		return nil, errors.Join(s.securedBefore(found), profile.RemoveDir(s.ClientDir))
	} else if err != nil && !errors.Is(err, cluster.ErrSecured) {
		return nil, err
	}
	if err := s.Store.AwaitRevision(ctx, rev); err != nil {
		return nil, err
	}
	s.creds.Logger.Info("secured the cluster, and created its administrator", "user", s.adminName(), "settings", s.ClientDir)
	if own == nil {
		return new(JoinToken), nil
	}
	token := newToken(own, DefaultTokenTTL)
	return &token, pki.WriteFile(filepath.Join(s.ClientDir, TokenFile), []byte(token.Token+"\n"))
}

func (s *Service) adminName() string {
	if s.creds.restore != nil {
		return RestoreAdmin
	}
	return Admin
}

func (s *Service) securedBefore(by cluster.Security) error {
	if !s.creds.BuiltIn() {
		return nil
	}
	refused := fmt.Errorf("node %d has secured this cluster already: instead of --bootstrap give --join and --join-token (raftsman security join-token), "+
		"or name its nodes in --seeds; if all have lost their data, empty this data directory and use an empty etcd or another --etcd-prefix", by.By)
	return errors.Join(refused, s.creds.Dir.Discard())
}

// writeClientDir returns the administrator's password, which is that of an earlier attempt if there was one.
func (s *Service) writeClientDir() (password string, err error) {
	dir, err := filepath.Abs(s.ClientDir)
	if err != nil {
		return "", err
	}
	p := s.Addresses
	p.CA, p.User, p.Password = filepath.Join(dir, profile.CAFile), s.adminName(), rand.Text()
	if old, err := profile.Read(filepath.Join(dir, profile.FileName)); err == nil && old.User == s.adminName() && old.Password != "" {
		p.Password = old.Password
	}
	p.Password = cmp.Or(s.AdminPassword, p.Password)
	if len(p.EtcdEndpoints) > 0 && s.creds.BuiltIn() {
		p.EtcdCert = filepath.Join(dir, profile.EtcdCertFile)
	}
	if err := p.WriteDir(dir); err != nil {
		return "", err
	}
	return p.Password, s.refreshClientDir(s.creds.Keyring.Material())
}

// publish passes new certificates on to what reads them from files.
func (s *Service) publish(m *tlsnet.Material) error {
	if !s.creds.BuiltIn() {
		if err := s.creds.mirror(); err != nil {
			return err
		}
	}
	return s.refreshClientDir(m)
}

// refreshClientDir keeps the administrator's settings valid across rotations, unless they were moved away.
func (s *Service) refreshClientDir(m *tlsnet.Material) error {
	p, err := profile.Read(filepath.Join(s.ClientDir, profile.FileName))
	if err != nil {
		return nil
	}
	if err := pki.WriteFile(filepath.Join(s.ClientDir, profile.CAFile), m.Bundle); err != nil {
		return err
	}
	own, name := s.authority.Load(), filepath.Join(s.ClientDir, profile.EtcdCertFile)
	if own == nil || p.EtcdCert == "" {
		return nil
	}
	if text, err := os.ReadFile(name); err == nil { // it is renewed with the node's
		if chain, err := pki.ParseCertificates(text); err == nil && !chain[0].NotAfter.Before(m.Leaf.NotAfter) && chain[0].NotBefore.Before(time.Now()) &&
			chain[0].Issuer.CommonName == m.Leaf.Issuer.CommonName {
			return nil
		}
	}
	key, request, err := pki.NewRequest()
	if err != nil {
		return err
	}
	life := max(nodeLifetime, time.Until(m.Leaf.NotAfter))
	chain, err := own.Issue(request, pki.Subject{Identity: pki.Identity{Name: "etcdctl"}, Etcd: true, Lifetime: life, NoStart: true}, time.Now())
	if err != nil {
		return err
	}
	return pki.WriteFile(name, []byte(chain+key))
}
