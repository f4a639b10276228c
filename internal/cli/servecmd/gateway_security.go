package servecmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"slices"
	"sync"

	"github.com/raftsman/raftsman/internal/base/dial"
	"github.com/raftsman/raftsman/internal/base/exitcode"
	"github.com/raftsman/raftsman/internal/bootstrap/enroll"
	"github.com/raftsman/raftsman/internal/bootstrap/seed"
	"github.com/raftsman/raftsman/internal/httpapi"
	"github.com/raftsman/raftsman/internal/security/auth"
	"github.com/raftsman/raftsman/internal/security/pki"
	"github.com/raftsman/raftsman/internal/security/tlsnet"
)

// checkExposure refuses a port that would serve strangers.
func (g *gatewayFlags) checkExposure(ctx context.Context) error {
	c := &g.etcd.cfg
	exposure := tlsnet.Exposure{
		Secured: c.Security.Cert != "" || c.Security.GatewaySecretFile != "", Plaintext: c.Security.AllowPlaintext, Insecure: c.Insecure,
		HowToSecure: "in the cluster and give the gateway --gateway-secret-file or --tls-cert",
	}
	if err := exposure.Check(ctx, g.addr); err != nil {
		return fmt.Errorf("--addr %q: %w", g.addr, err)
	}
	if err := exposure.Check(ctx, c.HTTPAddr); err != nil {
		return fmt.Errorf("--http-addr %q: %w", c.HTTPAddr, err)
	}
	return nil
}

// enroll waits for a certificate from the nodes, and puts its files in the place of --tls-cert.
// It renews them until stop removes them.
func (g *gatewayFlags) enroll(ctx context.Context, log *slog.Logger, advertised string, probes net.Listener) (stop func(), err error) {
	c := &g.etcd.cfg
	s, secret := &c.Security, seed.Secret(c.Security.GatewaySecretFile)
	if s.Cert+s.Key+s.CA != "" || len(g.httpNodes) == 0 {
		return nil, exitcode.Invalid(errors.New("--gateway-secret-file needs --http-nodes, and replaces --tls-cert, --tls-key and --tls-ca"))
	}
	for _, host := range s.Hosts {
		if err := pki.CheckHost(host); err != nil {
			return nil, exitcode.Invalid(fmt.Errorf("--tls-hosts %q: %w", host, err))
		}
	}
	if err := secret.Check(); err != nil {
		return nil, fmt.Errorf("--gateway-secret-file: %w", err)
	}
	provisional, err := tlsnet.SelfSigned()
	if err != nil {
		return nil, err
	}
	defer httpapi.WhileStarting(probes, provisional, func() string { return "the gateway is waiting for its certificate; see its log" })()
	dir, err := os.MkdirTemp("", "raftsman-gateway-")
	if err != nil {
		return nil, fmt.Errorf("the gateway's certificate needs a writable directory; set TMPDIR: %w", err)
	}
	host, _, _ := net.SplitHostPort(advertised) // the proxy refuses a malformed one
	name, _ := os.Hostname()
	gateway := seed.Gateway{
		Client: seed.Client{Seeds: g.httpNodes, Cluster: c.Cluster, Dial: dial.TCP(seedTimeout), Secret: secret},
		Name:   cmp.Or(name, "gateway"), Dir: enroll.Dir(dir), Logger: log,
		Hosts: slices.DeleteFunc(append([]string{host, name, "localhost", "127.0.0.1", "::1"}, s.Hosts...), func(h string) bool { return h == "" }),
	}
	if err := gateway.Enroll(ctx); err != nil {
		return nil, errors.Join(err, os.RemoveAll(dir))
	}
	s.Cert, s.Key, s.CA = gateway.Dir.KeyPair(), gateway.Dir.KeyPair(), gateway.Dir.Bundle()
	ctx, cancel := context.WithCancel(ctx)
	var renewing sync.WaitGroup
	renewing.Go(func() { gateway.Run(ctx) })
	return func() {
		cancel()
		renewing.Wait()
		if err := os.RemoveAll(dir); err != nil {
			log.Warn("cannot remove the gateway's key", "err", err)
		}
	}, nil
}

// keyring is nil without --tls-cert.
func (g *gatewayFlags) keyring(log *slog.Logger) (*tlsnet.Keyring, error) {
	s := &g.etcd.cfg.Security
	files := tlsnet.Files{Cert: s.Cert, Key: s.Key, CA: s.CA, ClientCA: s.ClientCA, PublicCert: s.PublicCert, PublicKey: s.PublicKey}
	if files == (tlsnet.Files{}) {
		return nil, nil
	}
	if s.Cert == "" || s.Key == "" || s.CA == "" || (s.PublicCert == "") != (s.PublicKey == "") {
		return nil, exitcode.Invalid(errors.New("give --tls-cert, --tls-key and --tls-ca together (raftsman security certificate --gateway makes them), and --tls-public-cert with --tls-public-key"))
	}
	files.EtcdCert, files.EtcdCA = g.etcd.cfg.Etcd.Cert, g.etcd.cfg.Etcd.CACert
	return tlsnet.Load(tlsnet.Options{Files: files, Cluster: g.etcd.cfg.Cluster, Role: auth.Gateway, Logger: log})
}
