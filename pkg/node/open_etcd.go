package node

import (
	"context"
	"fmt"
	"time"

	"github.com/raftsman/raftsman/internal/base/dial"
	"github.com/raftsman/raftsman/internal/bootstrap/enroll"
	"github.com/raftsman/raftsman/internal/etcd/etcdclient"
)

// How long etcd has to show that it serves anybody. A restart must not wait long for an etcd that is down.
const (
	openEtcdTimeout        = 5 * time.Second
	openEtcdRestartTimeout = time.Second
)

// needsClosedEtcd reports whether the node refuses an external etcd that serves anybody on the network.
func (c *Config) needsClosedEtcd() bool {
	return c.Security.Enabled && !c.Security.EtcdUsesNodeCerts && !c.InsecureEtcd
}

// refuseAnonymousEtcd refuses settings that work only with such an etcd.
func (c *Config) refuseAnonymousEtcd(ctx context.Context) error {
	if !c.needsClosedEtcd() {
		return nil
	}
	return refuseEtcd(etcdclient.Target(c.Etcd).FindAnonymous(ctx), "the node has no login or certificate for this etcd, so it needs one that serves anybody")
}

// refuseAnonymousEtcdAtFirst spares a node that has run secured, which must be able to restart while etcd is down.
func (c *Config) refuseAnonymousEtcdAtFirst(ctx context.Context) error {
	if enroll.DirOf(c.DataDir).Secured() {
		return nil
	}
	return c.refuseAnonymousEtcd(ctx)
}

func (c *Config) refuseOpenEtcd(ctx context.Context, endpoints []string, timeout time.Duration) error {
	return refuseEtcd(c.findOpenEtcd(ctx, endpoints, timeout), "this etcd serves anybody, without a login or a certificate")
}

// findOpenEtcd tries the endpoints without credentials, and returns one that must not serve that, or "". An etcd that is down passes.
func (c *Config) findOpenEtcd(ctx context.Context, endpoints []string, timeout time.Duration) string {
	if !c.needsClosedEtcd() {
		return ""
	}
	ctx, cancel := dial.WithTimeout(ctx, timeout)
	defer cancel()
	target := etcdclient.Target(c.Etcd)
	target.Endpoints = endpoints
	return target.FindOpen(ctx)
}

// openEtcdInterval is long, because a protected etcd logs each refused connection.
const openEtcdInterval = 10 * time.Minute

// etcdAccessWatch notices an etcd that opens while the node runs, or that was down at its start.
type etcdAccessWatch struct {
	closedAt time.Time // zero unless etcd was closed when it was last tried, and has responded since
}

// check returns an error while etcd serves anybody.
func (w *etcdAccessWatch) check(ctx context.Context, n *Node) error {
	if !n.store.Connected() {
		w.closedAt = time.Time{}
		return nil
	}
	if time.Since(w.closedAt) < openEtcdInterval {
		return nil
	}
	if open := n.cfg.findOpenEtcd(ctx, n.etcd.Endpoints(), openEtcdTimeout); open != "" {
		return fmt.Errorf("%s asks for no login or certificate", open)
	}
	w.closedAt = time.Now()
	return nil
}

// refuseEtcd returns nil for an empty endpoint.
func refuseEtcd(endpoint, why string) error {
	if endpoint == "" {
		return nil
	}
	return refusal("--etcd-endpoints", endpoint, "%s, and one write to it can grant any right; either have etcd require a certificate (--etcd-cert) "+
		"or a login (--etcd-user), as in docs/operations/security.md, or accept that with --insecure-etcd", why)
}
