package node

import (
	"context"
	"fmt"

	"github.com/raftsman/raftsman/internal/base/dial"
	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/model/featurelevel"
)

// checkTokenLevel refuses groups and single sign-on while a node of an earlier release may run, because that
// node would ignore a group's deny, and a logout.
func (n *Node) checkTokenLevel(stop context.Context) error {
	var flag string
	switch o := n.cfg.Security.OAuth; {
	case o.GroupsClaim != "":
		flag = "--oauth-groups-claim"
	case o.ConsoleClientID != "":
		flag = "--oauth-console-client-id"
	default:
		return nil
	}
	wait, cancel := dial.WithTimeout(stop, recheckTimeout)
	defer cancel()
	// The view may be from before this node created the cluster, and its level with it.
	v, err := n.store.WaitFor(wait, func(v *cluster.View) bool {
		hasCluster := v.Source == cluster.SourceEtcd && v.Meta != nil
		return hasCluster || v.Level.Level >= featurelevel.TokenGroups
	})
	switch {
	case err != nil:
		return unlessStopped(stop, fmt.Errorf("%s needs feature level %d, and etcd does not respond to confirm it", flag, featurelevel.TokenGroups))
	case v.Level.Level < featurelevel.TokenGroups:
		return fmt.Errorf("%s needs feature level %d: upgrade all nodes without that flag, and run raftsman cluster level --raise", flag, featurelevel.TokenGroups)
	}
	return nil
}
