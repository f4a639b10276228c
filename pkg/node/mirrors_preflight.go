package node

import (
	"context"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/mirror/preflight"
	"github.com/raftsman/raftsman/internal/mirror/report"
	"github.com/raftsman/raftsman/internal/mirror/source"
)

// preflight checks a mirror against the cluster as it is now.
func (n *Node) preflight(ctx context.Context, name string, m cluster.Mirror) (report.Preflight, error) {
	v, err := n.store.CurrentMirrors(ctx) // like a creation, it fails without etcd or while the metadata is frozen
	if err != nil {
		return report.Preflight{}, err
	}
	return preflight.Target{
		View: v, DefaultFactor: n.broker.Defaults().ReplicationFactor, LargestBatch: n.replicas.LargestBatch(v),
		Brokers: n.replicas.Configs(v), Openness: n.openness(),
		Sources: source.Connector{CredentialsDir: n.cfg.MirrorCredentialsDir, Dial: n.cfg.DialMirror}, CheckNodes: n.mirrors.CheckNodes,
	}.Check(ctx, name, m)
}
