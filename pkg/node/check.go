package node

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/raftsman/raftsman/internal/base/dial"
	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/etcd/etcdclient"
	"github.com/raftsman/raftsman/internal/etcd/etcdmember"
	"github.com/raftsman/raftsman/internal/storage/vfs"
)

// ErrEtcdUnchecked is the result of Check if it has found no fault, but could not reach the etcd that it has to try.
// The node would start.
var ErrEtcdUnchecked = errors.New("etcd could not be read, so it is unknown whether it serves anybody, which the node would refuse")

// Check returns what Serve would refuse in these settings, or New with the zero Join. Beyond Validate, it finds where
// the node would listen, and tries whether the etcd of a secured node serves anybody. It changes nothing, so
// the node may be running.
func Check(ctx context.Context, cfg Config, j Join) error {
	e, err := newEntry(ctx, cfg, j)
	if err != nil {
		return err
	}
	if err := e.checkPorts(); err != nil {
		return err
	}
	c := e.cfg
	record, err := etcdmember.ReadRecord(vfs.OS, c.DataDir)
	if err != nil {
		return err
	}
	findsEtcd := e.Seeds != "" || e.Via != "" || e.Discover || e.Bootstrap
	onlyCreates := e.Bootstrap && e.Seeds == "" && e.Via == "" && !e.Discover
	switch {
	case e.etcdGiven:
	case record == nil && onlyCreates:
		return e.refuseIfCalled()
	case record != nil && !record.OwnEtcd:
		c.Etcd.Endpoints = record.Endpoints
	case record != nil || findsEtcd: // etcd is embedded, or not known yet
		return nil
	}
	if err := c.refuseAnonymousEtcd(ctx); err != nil {
		return err
	}
	if err := c.refuseOpenEtcd(ctx, c.Etcd.Endpoints, openEtcdTimeout); err != nil {
		return err
	}
	if !c.needsClosedEtcd() || !etcdclient.Target(c.Etcd).UsesPorts() {
		return nil
	}
	err = c.readEtcd(ctx)
	switch {
	case errors.Is(err, rpctypes.ErrAuthFailed), errors.Is(err, rpctypes.ErrPermissionDenied), errors.Is(err, rpctypes.ErrUserEmpty):
		return refusal("--etcd-endpoints", strings.Join(c.Etcd.Endpoints, ","),
			"etcd refuses this node: %v; check --etcd-user or --etcd-cert, and that its role may read and write --etcd-prefix", err)
	case err != nil:
		return fmt.Errorf("%w: %w", ErrEtcdUnchecked, err)
	}
	return nil
}

// checkPorts finds two listeners that the system would not let a node open.
func (e *entry) checkPorts() error {
	type listener struct {
		flag string
		addr *string
	}
	c := e.cfg
	all := []listener{{"--peer-addr", &c.PeerAddr}, {"--http-addr", &c.HTTPAddr}, {"--kafka-gateway-addr", &c.KafkaGatewayAddr}}
	for i, l := range c.Listeners {
		all = append(all, listener{l.flag(), &c.Listeners[i].Addr})
	}
	for i, l := range all {
		for _, earlier := range all[:i] {
			hostsKnown := !slices.Contains(e.unplaced, l.addr) && !slices.Contains(e.unplaced, earlier.addr)
			if collide(*l.addr, *earlier.addr, hostsKnown) {
				return refusal(l.flag, *l.addr, "%s has this port too: give each its own", earlier.flag)
			}
		}
	}
	return nil
}

// collide reports whether two addresses have one port on a common host.
func collide(a, b string, hostsKnown bool) bool {
	hostA, portA, _ := net.SplitHostPort(a) // an address that is not set has no port
	hostB, portB, _ := net.SplitHostPort(b)
	if portA != portB || portA == "" || portA == "0" {
		return false
	}
	isWildcard := func(host string) bool { return host == "" || net.ParseIP(host).IsUnspecified() }
	return isWildcard(hostA) || isWildcard(hostB) || hostsKnown && hostA == hostB
}

// readEtcd tells an etcd that has refused an anonymous client from one that is down.
func (c *Config) readEtcd(ctx context.Context) error {
	keys, err := cluster.NewKeys(c.Etcd.Prefix, c.Cluster)
	if err != nil {
		return err
	}
	client, err := etcdclient.Dial(etcdclient.Target(c.Etcd), c.SessionTTL)
	if err != nil {
		return err
	}
	defer client.Close()
	ctx, cancel := dial.WithTimeout(ctx, openEtcdTimeout)
	defer cancel()
	_, err = client.Get(ctx, keys.Meta())
	return err
}
