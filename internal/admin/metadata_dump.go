package admin

import (
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/raftsman/raftsman/internal/bootstrap/datadir"
	"github.com/raftsman/raftsman/internal/broker/producerid"
	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/replica"
	"github.com/raftsman/raftsman/internal/storage/vfs"
)

// MetadataDump is what this node knows of the cluster, for a restore of the
// metadata: its view, its replicas and what their groups have agreed upon, and
// the producer ids that it holds.
func (o *Service) MetadataDump(verifiers bool) (any, error) {
	picture := o.Store.PublicPicture
	if verifiers {
		picture = o.Store.Picture
	}
	view, err := picture()
	if err != nil {
		return nil, fmt.Errorf("encode the view: %w", err)
	}
	e := cluster.Evidence{
		Format: cluster.EvidenceFormat, Cluster: o.Cluster, ClusterID: o.ID.ClusterID,
		Node: o.Self, Incarnation: o.ID.Incarnation, Live: true, View: view, ProducerIDs: o.ProducerIDs.End(),
	}
	e.Replicas = o.Replicas.Evidence()
	return e, nil
}

// ReadDump reads what a stopped node knows from its data directory. cluster
// and prefix are those of the node's settings.
func ReadDump(fsys vfs.FS, dir, name, prefix string) (e cluster.Evidence, err error) {
	fail := func(err error) (cluster.Evidence, error) {
		return e, fmt.Errorf("data directory %s: %w", dir, err)
	}
	id, ok, err := datadir.Owner(fsys, dir)
	if err != nil && !ok {
		return fail(err)
	}
	if !ok {
		return fail(errors.New("the directory has no identity.json: it is not a node's data directory, or was never used"))
	}
	keys, err := cluster.NewKeys(prefix, name)
	if err != nil {
		return fail(err)
	}
	e = cluster.Evidence{
		Format: cluster.EvidenceFormat, Cluster: name, ClusterID: id.ClusterID, Node: id.NodeID, Incarnation: id.Incarnation, Source: dir,
	}
	if e.View, err = cluster.ReadPicture(fsys, dir, keys); err != nil {
		return fail(err)
	}
	if e.ProducerIDs, err = producerid.ReadEnd(fsys, dir); err != nil {
		return fail(err)
	}
	if e.Replicas, err = replica.ReadStored(fsys, vfs.Join(dir, "partitions")); err != nil {
		return fail(err)
	}
	return e, nil
}

// ClusterJSON is what any node tells of the cluster.
func (o *Service) ClusterJSON() any {
	v := o.Store.View()
	nodes := make([]cluster.Node, 0, len(v.Nodes))
	for _, id := range slices.Sorted(maps.Keys(v.Nodes)) {
		nodes = append(nodes, v.Nodes[id])
	}
	var epoch int64
	if v.Meta != nil {
		epoch = v.Meta.Epoch
	}
	others := any([]struct{}{})
	if o.OtherClusters != nil {
		others = o.OtherClusters()
	}
	return map[string]any{
		"own_etcd": o.OwnEtcd, "other_clusters": others, "etcd_reachable": o.Store.Connected(),
		"epoch": epoch, "level": v.Level.Level,
		"cluster": o.Cluster, "cluster_id": o.ID.ClusterID, "etcd": o.Endpoints(), "nodes": nodes,
		"self": map[string]any{"node": o.Self, "incarnation": o.ID.Incarnation}, "winner": o.Broker.ControllerID(), "frozen": v.Frozen, "source": v.Source,
	}
}
