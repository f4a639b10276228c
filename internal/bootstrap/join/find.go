package join

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"net/netip"
	"net/url"
	"strings"
	"time"

	"github.com/raftsman/raftsman/internal/base/dial"
	"github.com/raftsman/raftsman/internal/bootstrap/discovery"
	"github.com/raftsman/raftsman/internal/security/tlsnet"
)

func (s *Session) discovery() discovery.Options {
	return discovery.Options{
		Cluster: s.opts.Cluster, Group: s.opts.Group, Interface: s.opts.Interface, Addr: s.addr, Secret: s.opts.Secret,
		Logger: s.opts.Logger, Board: s.opts.Board, Registerer: s.opts.Registerer,
	}
}

// look finds the cluster on the network, or makes it.
func (s *Session) look(ctx context.Context) error {
	opts := discovery.LookOptions{Options: s.discovery(), Timing: discovery.DefaultTiming(s.opts.Timeout), Only: s.opts.ClusterID, Pause: s.pause(ctx)}
	if s.opts.Bootstrap {
		opts.Maker = maker{s}
	}
	out, err := discovery.Look(ctx, opts)
	if err != nil {
		return s.explain(err)
	}
	s.outcome = out
	if out.First {
		s.opts.Logger.Info("this node is the first of a new cluster", "cluster", s.opts.Cluster)
		return nil
	}
	return s.fetch(ctx, out.Found.HTTP, out.Found.ClusterID)
}

// pause is what --discover-test-delay asks for.
func (s *Session) pause(ctx context.Context) func(string) {
	if s.opts.TestDelay <= 0 {
		return nil
	}
	return func(step string) {
		d := rand.N(s.opts.TestDelay)
		s.opts.Logger.Warn("stopping for a test (--discover-test-delay)", "before", step, "for", d)
		select {
		case <-ctx.Done():
		case <-time.After(d):
		}
	}
}

// explain says what to do when nobody or too many were found.
func (s *Session) explain(err error) error {
	var nobody *discovery.NobodyError
	var several *discovery.SeveralError
	switch {
	case errors.As(err, &nobody) && s.opts.ClusterID != "":
		return fmt.Errorf("%w. Start the other nodes of that cluster, give this one --join HOST:PORT of one of them, or an empty --data-dir for another cluster", err)
	case errors.As(err, &nobody):
		return fmt.Errorf("%w. If there is no cluster yet, start one with --bootstrap; if there is one, check that its nodes run with --discover or --discoverable, --cluster %s and the same --cluster-secret-file, that multicast reaches them (--discover-interface, --discover-group), or name one of them: --join HOST:PORT", err, s.opts.Cluster)
	case errors.As(err, &several):
		return fmt.Errorf("%w. They were created separately and are never merged. Choose one: --join HOST:PORT", err)
	}
	return err
}

// fetch gets from a node how to reach the cluster, and notes it. clusterID is what
// it has to be, if that is known.
func (s *Session) fetch(ctx context.Context, addr, clusterID string) error {
	if err := s.secure(ctx, addr); err != nil {
		return err
	}
	open := dial.TCP(0)
	if s.tls != nil {
		open = s.tls.Keyring.Dial(open, tlsnet.Target{Plaintext: s.tls.Plaintext})
	}
	var c discovery.Cluster
	deadline := time.Now().Add(s.opts.Timeout)
	for {
		var err error
		if c, err = discovery.FetchWith(ctx, open, addr, s.opts.Secret); err == nil {
			break
		}
		if errors.Is(err, discovery.ErrSecured) {
			return err
		}
		if ctx.Err() != nil || time.Now().After(deadline) {
			return fmt.Errorf("%s did not respond for %v: %w. Check that this is a node's HTTP address and reachable, or name another node: --join HOST:PORT", addr, s.opts.Timeout, err)
		}
		select {
		case <-ctx.Done():
		case <-time.After(500 * time.Millisecond):
		}
	}
	switch {
	case c.Cluster != s.opts.Cluster:
		return fmt.Errorf("%s is a node of the cluster named %q, and --cluster says %q", addr, c.Cluster, s.opts.Cluster)
	case clusterID != "" && c.ClusterID != clusterID:
		return fmt.Errorf("%s was found as a node of cluster %s, and says that it is one of %s: start again", addr, clusterID, c.ClusterID)
	case s.opts.ClusterID != "" && c.ClusterID != s.opts.ClusterID:
		return fmt.Errorf("%s is a node of cluster %s, and data directory %s belongs to cluster %s: use the directory of a node of that cluster, or an empty one", addr, c.ClusterID, s.opts.DataDir, s.opts.ClusterID)
	}
	for _, e := range c.Etcd {
		if u, err := url.Parse(e); err == nil && local(u.Hostname()) && !local(hostOf(addr)) {
			return fmt.Errorf("%s reaches etcd at %s, which other machines can't: start it with --etcd-endpoints that all nodes reach, or give this node --etcd-endpoints", addr, e)
		}
	}
	if err := s.tls.Check(); err != nil && c.OwnEtcd {
		return err
	}
	s.opts.Logger.Info("found the cluster", "cluster", c.Cluster, "id", c.ClusterID, "through", addr, "nodes", len(c.Nodes), "etcd", strings.Join(c.Etcd, ","))
	return s.member.Joined(c.ClusterID, c.OwnEtcd, c.Etcd)
}

func hostOf(addr string) string {
	host, _, _ := net.SplitHostPort(addr)
	return host
}

// local says whether a host is this machine itself.
func local(host string) bool {
	ip, err := netip.ParseAddr(host)
	return host == "localhost" || err == nil && ip.IsLoopback()
}
