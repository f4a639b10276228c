package node

// diskFailed ends the node: what a failed write or fsync has left on the disk is
// unknown, and trying again would only hide it. Peers and etcd are told nothing
// more from the moment of the failure (replication.Host.Healthy).
func (n *Node) diskFailed(err error) {
	if n.cfg.OnDiskFailure != nil {
		n.cfg.OnDiskFailure(err)
	}
	n.fail(err)
}
