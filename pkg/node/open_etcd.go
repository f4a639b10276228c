package node

import (
	"context"
	"time"

	"github.com/raftsman/raftsman/internal/cluster/etcdclient"
	"github.com/raftsman/raftsman/internal/dial"
	"github.com/raftsman/raftsman/internal/pki/enroll"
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

// refuseOpenEtcd tries the endpoints without credentials. An etcd that is down passes.
func (c *Config) refuseOpenEtcd(ctx context.Context, endpoints []string, timeout time.Duration) error {
	if !c.needsClosedEtcd() {
		return nil
	}
	ctx, cancel := dial.WithTimeout(ctx, timeout)
	defer cancel()
	target := etcdclient.Target(c.Etcd)
	target.Endpoints = endpoints
	return refuseEtcd(target.FindOpen(ctx), "this etcd serves anybody, without a login or a certificate")
}

// refuseEtcd returns nil for an empty endpoint.
func refuseEtcd(endpoint, why string) error {
	if endpoint == "" {
		return nil
	}
	return refusal("--etcd-endpoints", endpoint, "%s, and one write to it can grant any right; either have etcd require a certificate (--etcd-cert) "+
		"or a login (--etcd-user), as in docs/operations/security.md, or accept that with --insecure-etcd", why)
}
