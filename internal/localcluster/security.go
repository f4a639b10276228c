package localcluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"

	"github.com/raftsman/raftsman/internal/bootstrap/enroll"
	"github.com/raftsman/raftsman/internal/client/profile"
	"github.com/raftsman/raftsman/internal/etcd/etcdmember"
	"github.com/raftsman/raftsman/internal/security/access"
	"github.com/raftsman/raftsman/internal/security/pki"
)

// certify creates the CA in the first node's directory, and gives every node a certificate, as
// join tokens would. It returns the TLS of etcd, which uses the first node's certificate, or nil.
func (c *Cluster) certify(ctx context.Context) (*etcdmember.TLS, error) {
	cfg := &c.Nodes[0].cfg
	first, name := enroll.DirOf(cfg.DataDir), cmp.Or(cfg.Cluster, "default")
	if c.Secured = cfg.Security.Enabled || first.RequiresSecurity(); !c.Secured {
		return nil, nil
	}
	cfg.Security.Bootstrap, cfg.Security.ClientDir = true, filepath.Join(c.opts.Dir, "client")
	hosts := []string{"localhost", "127.0.0.1", localHost(c.opts.Host)}
	for _, n := range c.Nodes {
		n.cfg.Security.Enabled, n.cfg.Security.EtcdUsesNodeCerts = true, true
		for _, a := range []Address{n.Kafka, n.HTTP} {
			host, _, _ := net.SplitHostPort(a.Client())
			hosts = append(hosts, host)
		}
	}
	slices.Sort(hosts)
	hosts = slices.Compact(hosts)
	if _, err := enroll.Open(ctx, enroll.Options{Dir: first, Cluster: name, Node: 1, Hosts: hosts, Bootstrap: true, Logger: c.log}); err != nil {
		return nil, err
	}
	authority, err := first.Authority()
	if err != nil {
		return nil, err
	}
	if authority == nil {
		return nil, fmt.Errorf("%s lacks the CA's key: restore it, or use another --data-dir", first)
	}
	for _, n := range c.Nodes[1:] {
		if err := enroll.DirOf(n.cfg.DataDir).IssueLocally(authority, n.cfg.NodeID, hosts); err != nil {
			return nil, err
		}
	}
	return &etcdmember.TLS{
		KeyPair: first.KeyPair(), CA: first.Bundle(), Name: pki.EtcdName(name), Plaintext: cfg.Security.AllowPlaintext,
		Admit: access.NewEtcdGuard(cmp.Or(cfg.Security.DenyFile, first.Path("deny")), name, nil).Admit,
	}, nil
}

// writeProfile gives the client settings this run's addresses.
func (c *Cluster) writeProfile() error {
	if !c.Secured {
		return nil
	}
	dir := c.Nodes[0].cfg.Security.ClientDir
	name := filepath.Join(dir, profile.FileName)
	p, err := profile.Read(name)
	if errors.Is(err, os.ErrNotExist) {
		return nil
	} else if err != nil {
		return err
	}
	p.Brokers, p.HTTP, p.EtcdEndpoints = c.Brokers(), nil, []string{c.URL(c.Etcd.Client())}
	for _, n := range c.Nodes {
		p.HTTP = append(p.HTTP, n.HTTP.Client())
	}
	c.ProfileFile = name
	return p.WriteDir(dir)
}
