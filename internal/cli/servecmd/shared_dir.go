package servecmd

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/raftsman/raftsman/internal/bootstrap/shareddir"
	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/etcd/etcdclient"
	"github.com/raftsman/raftsman/internal/storage/vfs"
	"github.com/raftsman/raftsman/pkg/node"
)

// sharedDirEtcdTimeout is how long one question to etcd may take.
const sharedDirEtcdTimeout = 5 * time.Second

var errEtcdSilent = errors.New("etcd does not respond")

// checkSharing refuses the settings that belong to one node, if several share them.
func (n *nodeFlags) checkSharing() error {
	switch {
	case !n.sharesDataDir:
		return nil
	case n.cfg.NodeID != 0 || n.ordinal != "" || n.cfg.WALDir != "":
		return errors.New("with --data-dir-shared a process may run any of the nodes: omit --node-id, --node-ordinal and --wal-dir")
	case n.findsCluster():
		return errors.New("--data-dir-shared needs your own etcd: give --etcd-endpoints, and omit --seeds, --join, --discover and --bootstrap")
	}
	return nil
}

// serveShared runs a node in one of the subdirectories of --data-dir.
func (n *nodeFlags) serveShared(ctx context.Context) (err error) {
	cfg := n.fitted()
	if err := cfg.Validate(); err != nil {
		return err
	}
	claim, err := n.claimSubdirectory(ctx)
	if err != nil && ctx.Err() != nil {
		return nil
	}
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, claim.Close()) }()
	cfg.Logger.Info("took a data directory", "dir", claim.Path)
	cfg.DataDir = claim.Path

	ctx, stop := context.WithCancel(ctx)
	var watcher sync.WaitGroup
	var stopped error
	watcher.Go(func() {
		stopped = claim.Watch(ctx, cfg.Logger)
		stop()
	})
	err = n.serve(ctx, cfg)
	stop()
	watcher.Wait()
	return errors.Join(err, stopped)
}

func (n *nodeFlags) sharedDir() shareddir.Dir {
	return shareddir.Dir{FS: vfs.OS, Path: n.cfg.DataDir}
}

// claimSubdirectory waits for etcd only if all nodes are new, and so need it anyway.
func (n *nodeFlags) claimSubdirectory(ctx context.Context) (*shareddir.Claim, error) {
	for {
		err := n.checkSharedDir(ctx)
		if err == nil {
			return n.sharedDir().Claim(ctx, n.advertisedPeer())
		}
		if !errors.Is(err, errEtcdSilent) {
			return nil, err
		}
		n.cfg.Logger.Warn("a new node needs etcd; waiting for it", "err", err)
		select {
		case <-ctx.Done():
			return nil, ctx.Err()
		case <-time.After(time.Second):
		}
	}
}

// advertisedPeer returns the address that the node will give to its peers, or "" if there is none.
func (n *nodeFlags) advertisedPeer() string {
	bound, err := net.ResolveTCPAddr("tcp", n.cfg.PeerAddr)
	if err != nil {
		return "" // the node reports it
	}
	if bound.IP == nil {
		bound.IP = net.IPv4zero
	}
	peer, _ := node.Advertised(n.cfg.PeerAdvertise, bound)
	return peer
}

// checkSharedDir refuses to start a set of empty nodes in a cluster whose records are elsewhere.
func (n *nodeFlags) checkSharedDir(ctx context.Context) error {
	dir := n.sharedDir()
	if err := dir.Check(); err != nil {
		return err
	}
	hasNodes, err := dir.HasNodes()
	if err != nil || hasNodes {
		return err
	}
	hasPartitions, err := n.etcdHasPartitions(ctx)
	if err != nil || !hasPartitions {
		return err
	}
	hasNodes, err = dir.HasNodes() // another process may have made the first node, and the partitions, meanwhile
	if err != nil || hasNodes {
		return err
	}
	return fmt.Errorf("--data-dir-shared: the cluster in etcd has topics, but %s holds none of its nodes: %s; to give up the records, also delete etcd's data (docker-compose down -v)",
		dir.Path, shareddir.Remedy)
}

func (n *nodeFlags) etcdHasPartitions(ctx context.Context) (bool, error) {
	keys, err := cluster.NewKeys(n.cfg.Etcd.Prefix, n.cfg.Cluster)
	if err != nil {
		return false, err
	}
	client, err := etcdclient.Dial(etcdclient.Target(n.cfg.Etcd), n.cfg.SessionTTL)
	if err != nil {
		return false, err
	}
	defer client.Close()
	ctx, cancel := context.WithTimeout(ctx, sharedDirEtcdTimeout)
	defer cancel()
	resp, err := client.Get(ctx, keys.Assignments(), clientv3.WithPrefix(), clientv3.WithCountOnly())
	if err != nil {
		return false, fmt.Errorf("%w: %w", errEtcdSilent, err)
	}
	return resp.Count > 0, nil
}
