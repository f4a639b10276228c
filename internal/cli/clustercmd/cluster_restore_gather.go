package clustercmd

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/raftsman/raftsman/internal/admin"
	"github.com/raftsman/raftsman/internal/cli/cmdutil"
	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/storage/vfs"
)

// gathered is what the nodes have said.
type gathered struct {
	evidence    []cluster.Evidence
	etcd        []string // endpoints that they use
	unreachable []string
	asked       map[string]bool // by address
}

// gather asks the nodes that were named, and those that these know of.
func (f *restoreFlags) gather(cmd *cobra.Command) (*gathered, error) {
	g := &gathered{asked: map[string]bool{}}
	for _, dir := range f.dataDirs {
		e, err := admin.ReadDump(vfs.OS, dir, f.cluster, f.etcd.Prefix)
		if err != nil {
			return nil, err
		}
		g.add(e)
	}
	var addrs []string
	// With data directories all nodes may be stopped, and whoever is at the default address is a guess.
	if len(f.dataDirs) == 0 || cmdutil.AddressGiven(cmd) {
		var err error
		if addrs, err = f.to.Addresses(cmd); errors.As(err, new(cmdutil.UnreachableError)) {
			g.unreachable = append(g.unreachable, err.Error())
		} else if err != nil {
			return nil, err
		}
	}
	f.askAll(cmd.Context(), addrs, g)
	if len(g.evidence) == 0 {
		return nil, fmt.Errorf("no node responds: %s; name one with --http, or give data directories with --data-dir", strings.Join(g.unreachable, "; "))
	}
	return g, nil
}

// askAll asks the nodes at addrs and the nodes that they know, each address once.
func (f *restoreFlags) askAll(ctx context.Context, addrs []string, g *gathered) {
	for ; len(addrs) > 0; addrs = addrs[1:] {
		addr := addrs[0]
		if g.asked[addr] {
			continue
		}
		g.asked[addr] = true
		e, more, err := f.ask(ctx, addr, g)
		if err != nil {
			g.unreachable = append(g.unreachable, fmt.Sprintf("%s: %v", addr, err))
			continue
		}
		addrs = append(addrs, more...)
		g.add(e)
	}
}

// add keeps one view for each node, and prefers a running node's to that of its directory.
func (g *gathered) add(e cluster.Evidence) {
	i := slices.IndexFunc(g.evidence, func(other cluster.Evidence) bool { return other.Node == e.Node })
	if i < 0 {
		g.evidence = append(g.evidence, e)
	} else if e.Live && !g.evidence[i].Live {
		g.evidence[i] = e
	}
}

// plan plans the restore. A frozen view lacks the nodes that were not registered when it froze,
// so plan looks for missing nodes among those that etcd lists now.
func (f *restoreFlags) plan(ctx context.Context, keys cluster.Keys, now cluster.Snapshot, g *gathered) (*cluster.RestorePlan, error) {
	plan, err := cluster.PlanRestore(keys, now, g.evidence)
	if err != nil || len(plan.Missing) == 0 || plan.Foreign != "" {
		return plan, err
	}
	f.askAll(ctx, now.HTTPAddresses(), g)
	return cluster.PlanRestore(keys, now, g.evidence)
}

// ask reads a node's view, and where the others are.
func (f *restoreFlags) ask(ctx context.Context, addr string, g *gathered) (e cluster.Evidence, more []string, err error) {
	ctx, cancel := context.WithTimeout(ctx, viewTimeout)
	defer cancel()
	var info ClusterInfo
	if err := fetchJSON(ctx, addr, "/cluster.json", cmdutil.MaxResponse, &info); err != nil {
		return e, nil, err
	}
	if info.Cluster != f.cluster {
		return e, nil, fmt.Errorf("this node is of cluster %q, not of %q (--cluster)", info.Cluster, f.cluster)
	}
	for _, n := range info.Nodes {
		more = append(more, n.HTTP)
	}
	if g.etcd == nil {
		g.etcd = info.Etcd
	}
	err = fetchJSON(ctx, addr, "/cluster/view", maxView, &e)
	e.Source = addr
	return e, more, err
}

// fetchJSON asks a node for a path.
func fetchJSON(ctx context.Context, addr, path string, limit int64, into any) error {
	nodes, err := cmdutil.Nodes(ctx)
	if err != nil {
		return err
	}
	body, err := nodes.Get(ctx, addr, path, limit)
	if err != nil {
		return err
	}
	if err := json.Unmarshal(body, into); err != nil {
		return fmt.Errorf("GET %s: %w", path, err)
	}
	return nil
}
