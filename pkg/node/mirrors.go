package node

import (
	"github.com/raftsman/raftsman/internal/base/jobs"
	"github.com/raftsman/raftsman/internal/client/census"
	"github.com/raftsman/raftsman/internal/mirror"
	"github.com/raftsman/raftsman/internal/mirror/copier"
	"github.com/raftsman/raftsman/internal/mirror/offsets"
	"github.com/raftsman/raftsman/internal/mirror/source"
)

// openMirrors builds what copies topics from other clusters.
func (n *Node) openMirrors() error {
	sources := source.Connector{CredentialsDir: n.cfg.MirrorCredentialsDir, Dial: n.cfg.DialMirror}
	n.copier = copier.New(copier.Options{
		Self: n.ID(), Memory: n.cfg.memory().Mirrors(), Sources: sources, Store: n.store, Replicas: n.replicas,
		DiskFull: n.monitor.Full, Logger: n.log, Now: n.clock.Now,
	})
	n.mirrors = mirror.New(mirror.Options{
		Self: n.ID(), ClusterID: n.ClusterID(), Openness: n.openness(),
		Sources: sources, Store: n.store, Net: n.host.Net(), Peers: n.peers,
		Replicas: n.replicas, Broker: n.broker, Copier: n.copier, Coordinators: n.transactions, Logger: n.log, Audit: n.gate.Record,
		Offsets: offsets.New(offsets.Options{Self: n.ID(), Net: n.host.Net(), Store: n.store, Leaders: n.leaders, Groups: n.groups, Logger: n.log, Now: n.clock.Now, Secured: n.cfg.Security.Enabled}),
	})
	check := mirror.HealthCheck{Copies: n.copier, Latest: n.mirrors.Latest}
	n.cfg.board.Watch(func() []jobs.Problem { return check.Problems(n.store.View(), n.replicas.Partitions()) })
	return n.metrics.Register(mirror.Collector{Copies: n.copier, Latest: n.mirrors.Latest})
}

// openness returns what this node allows without an ACL.
func (n *Node) openness() census.Openness {
	s := n.cfg.Security
	return census.Openness{Everything: !s.Enabled || s.ACLReportOnly, Unnamed: s.ACLAllowUnnamed}
}
