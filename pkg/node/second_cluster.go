package node

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"slices"

	"github.com/raftsman/raftsman/internal/raftnet"
	"github.com/raftsman/raftsman/internal/storage/vfs"
)

// calledFile says that a cluster has dialled this node while it was empty. The calls end when the
// lost node is decommissioned, but the cluster still exists.
const calledFile = "cluster-exists"

const joinInstead = "instead of --bootstrap give --join, and on a secured cluster --join-token (raftsman security join-token)"

// refuseSecondCluster implements join.Options.MayCreate. A node that has lost its disk may know nobody
// to ask, but the other nodes of its cluster keep dialling it.
func (e *entry) refuseSecondCluster(ctx context.Context, host string) error {
	if e.Seeds != "" {
		caller, err := e.awaitCaller(ctx, host)
		if caller == "" {
			return err
		}
		return fmt.Errorf("a node at %s expects this one in its cluster, so this empty node creates no second cluster: "+
			"name its surviving nodes in --seeds; for a new cluster, first stop the old nodes", caller)
	}
	if err := e.refuseIfCalled(); err != nil {
		return err
	}
	caller, err := e.awaitCaller(ctx, host)
	if caller == "" {
		return err
	}
	if err := vfs.WriteFileAtomic(vfs.OS, e.calledPath(), []byte(caller+"\n")); err != nil {
		return err
	}
	return e.refuseIfCalled()
}

func (e *entry) calledPath() string { return filepath.Join(e.cfg.DataDir, calledFile) }

func (e *entry) refuseIfCalled() error {
	_, err := os.Stat(e.calledPath())
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	return refusal("--bootstrap", true, "another node has expected this one in its cluster, so this empty node creates no second cluster: "+
		"%s; for a new cluster, first stop the old nodes and delete %s", joinInstead, e.calledPath())
}

// awaitCaller returns the host of a node that dials this one's peer port, or "".
func (e *entry) awaitCaller(ctx context.Context, host string) (string, error) {
	c := e.cfg
	addr := c.PeerAddr
	if slices.Contains(e.unplaced, &c.PeerAddr) {
		_, port, _ := net.SplitHostPort(addr) // a default
		addr = net.JoinHostPort(host, port)
	}
	ln, err := c.Listen("tcp", addr)
	if err != nil {
		return "", fmt.Errorf("can't listen on %s (--peer-addr): %w", addr, err)
	}
	caller := raftnet.AwaitCaller(ctx, ln)
	if caller == nil {
		return "", ctx.Err()
	}
	from, _, _ := net.SplitHostPort(caller.String())
	return from, nil
}
