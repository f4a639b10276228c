package node

import (
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/raftsman/raftsman/internal/admin"
	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/cluster/etcdclient"
	"github.com/raftsman/raftsman/internal/storage/datadir"
	"github.com/raftsman/raftsman/internal/storage/identity"
	"github.com/raftsman/raftsman/internal/storage/vfs"
)

// Types that signatures of this package use.
type (
	// FS is a file system.
	FS = vfs.FS
	// File is an open file of an FS.
	File = vfs.File
	// Volume syncs all files of an FS at once.
	Volume = vfs.Volume
	// Identity says which node of which cluster a data directory belongs to.
	Identity = identity.Identity
	// Evidence is a dump of what a node knows of the cluster's metadata.
	Evidence = cluster.Evidence
	// Recovery records that a partition was recovered from a lost majority.
	Recovery = cluster.Recovery
)

// OSFS is the operating system's file system.
var OSFS FS = vfs.OS

// Whose reads whose data directory it is; ok is false if it was never used. If identity.json
// is corrupt and another file has the identity, it returns that, ok, and the error.
func Whose(fsys FS, dir string) (id Identity, ok bool, err error) { return datadir.Owner(fsys, dir) }

// ReadEvidence reads what a stopped node knows from its data directory. name and prefix are
// Config.Cluster and Config.Etcd.Prefix.
func ReadEvidence(fsys FS, dir, name, prefix string) (Evidence, error) {
	return admin.ReadDump(fsys, dir, name, prefix)
}

// DialEtcd makes a client of etcd, which need not answer. ttl is that of the leases which the
// client is to renew in time.
//
// The client avoids a member that has no leader, lags or hangs, and moves its reads, renewals and watches.
func DialEtcd(e Etcd, ttl time.Duration) (*clientv3.Client, error) {
	return etcdclient.Dial(etcdclient.Target(e), ttl)
}
