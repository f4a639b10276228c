package node

import (
	"context"
	"net"

	"github.com/raftsman/raftsman/internal/base/dial"
	"github.com/raftsman/raftsman/internal/bootstrap/join"
	"github.com/raftsman/raftsman/internal/bootstrap/seed"
	"github.com/raftsman/raftsman/internal/etcd/etcdmember"
	"github.com/raftsman/raftsman/internal/security/tlsnet"
)

func (c *Config) exposure() tlsnet.Exposure {
	return tlsnet.Exposure{
		Secured: c.Security.Enabled, Plaintext: c.Security.AllowPlaintext, Insecure: c.Insecure,
		HowToSecure: "with --secure and certificates, which --seeds and --join-secret-file provide (docs/operations/security.md)",
	}
}

// validateExposure refuses the first listener that would serve strangers. Either remedy covers the others.
func (c *Config) validateExposure(p *problems) {
	type port struct{ flag, addr string }
	var ports []port
	for _, l := range c.Listeners {
		ports = append(ports, port{l.flag(), l.Addr})
	}
	ports = append(ports, port{"--kafka-gateway-addr", c.KafkaGatewayAddr}, port{"--http-addr", c.HTTPAddr}, port{"--peer-addr", c.PeerAddr})
	for _, port := range ports {
		if err := c.exposure().Check(context.Background(), port.addr); err != nil {
			p.add(port.flag, port.addr, "%v", err)
			return
		}
	}
}

// validateAnonymous refuses a listener without logins at which the ACLs would not keep strangers out.
func (c *Config) validateAnonymous(p *problems) {
	var flag string
	switch {
	case c.Insecure || !c.Security.Enabled:
		return
	case c.Security.ACLAllowUnnamed:
		flag = "--acl-allow-unnamed"
	case c.Security.ACLReportOnly:
		flag = "--acl-report-only"
	default:
		return
	}
	for _, l := range c.Listeners {
		host, _, _ := net.SplitHostPort(l.Addr) // a malformed address is reported elsewhere
		if l.Security == ListenerPlaintext && !dial.IsLoopback(context.Background(), host) {
			p.add(l.flag(), l.Addr, "with security=plaintext and %s, anybody on the network could read and delete topics; "+
				"either remove one of them, or accept that with --insecure", flag)
		}
	}
}

// checkPlacement refuses a way into the cluster that would move the listeners, the embedded etcd or discovery
// beyond loopback. It anticipates the address that join.Open chooses, and changes nothing. record may be nil.
func (e *entry) checkPlacement(ctx context.Context, record *etcdmember.Record) error {
	if e.cfg.exposure().Refusal() == nil {
		return nil
	}
	switch {
	case e.Discover && !isLoopbackInterface(e.Interface):
		return e.refusePlacement("--discover", true)
	case e.Discoverable && !isLoopbackInterface(e.Interface):
		return e.refusePlacement("--discoverable", true)
	case e.Discover:
	case e.Seeds != "":
		seeds, _ := seed.Parse(e.Seeds) // seedClient reports a malformed list
		moves := !e.etcdGiven || len(e.unplaced) > 0
		if moves && !dial.IsLoopback(ctx, join.Locate(ctx, e.at, "", seeds).Host) {
			return e.refusePlacement("--seeds", e.Seeds)
		}
	case e.etcdGiven:
	case e.Via != "":
		if e.cfg.exposure().Check(ctx, e.Via) != nil {
			return e.refusePlacement("--join", e.Via)
		}
	case record != nil && record.Host != "":
		moves := record.OwnEtcd || len(e.unplaced) > 0
		if moves && !dial.IsLoopback(ctx, record.Host) {
			return e.refusePlacement("--data-dir", e.cfg.DataDir)
		}
	case e.Bootstrap && e.at.Host == "":
		return e.refusePlacement("--bootstrap", true)
	}
	return nil
}

// checkEtcdHost is checkPlacement for the address that was chosen, since DNS may have changed. New checks
// the node's own listeners again, but not those of the embedded etcd.
func (e *entry) checkEtcdHost(ctx context.Context, host string) error {
	if e.etcdGiven || host == "" || dial.IsLoopback(ctx, host) {
		return nil
	}
	if err := e.cfg.exposure().Refusal(); err != nil {
		return refusal("--peer-addr", host, "%v", err)
	}
	return nil
}

func (e *entry) refusePlacement(flag string, value any) error {
	return refusal(flag, value, "the node would listen on its cluster's network: %v", e.cfg.exposure().Refusal())
}

func isLoopbackInterface(name string) bool {
	found, err := net.InterfaceByName(name)
	return err == nil && found.Flags&net.FlagLoopback != 0
}
