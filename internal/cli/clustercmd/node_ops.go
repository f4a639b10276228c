package clustercmd

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/raftsman/raftsman/internal/cli/cmdutil"
	"github.com/raftsman/raftsman/internal/cli/output"
	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/cluster/health"
)

func newDrain() *cobra.Command {
	var ask OpFlags
	cmd := &cobra.Command{
		Use:   "drain NODE",
		Short: "Transfer a node's leaderships and stop placing replicas on it",
		Long: `Transfers every partition that the node leads to another replica, and places no new
replicas on the node until raftsman node undrain. Its replicas stay as followers.` + opHelp,
		Example: `  raftsman node drain 2
  raftsman node drain 2 && raftsman node may-stop 2 --timeout 10m && systemctl restart raftsman`,
		Args: cmdutil.ExactArgs("NODE"),
		RunE: func(cmd *cobra.Command, args []string) error {
			ask.warnBeforeDrain(cmd, args[0])
			return ask.runOnNode(cmd, cluster.OpDrain, args[0])
		},
	}
	ask.bind(cmd)
	cmd.ValidArgsFunction = ask.To.CompleteNodes
	return cmd
}

func newUndrain() *cobra.Command {
	var ask OpFlags
	cmd := &cobra.Command{
		Use:     "undrain NODE",
		Short:   "Put a node back into service, after drain or decommission",
		Long:    "Ends a drain or decommission. Replicas that have moved stay where they are until the\ncluster is balanced again." + opHelp,
		Example: "  raftsman node undrain 2",
		Args:    cmdutil.ExactArgs("NODE"),
		RunE:    func(cmd *cobra.Command, args []string) error { return ask.runOnNode(cmd, cluster.OpUndrain, args[0]) },
	}
	ask.bind(cmd)
	cmd.ValidArgsFunction = ask.To.CompleteNodes
	return cmd
}

func newDecommission() *cobra.Command {
	var (
		ask     OpFlags
		confirm cmdutil.Confirmation
	)
	cmd := &cobra.Command{
		Use:   "decommission NODE",
		Short: "Move all replicas off a node permanently",
		Long: `Moves all replicas off the node, after which you can stop it and wipe its disk. If the
node is dead, its replicas are rebuilt from the others at once. The command asks first, and
a script needs --yes.` + opHelp,
		Example: `  raftsman node decommission 2
  raftsman node decommission 2 --yes --no-wait`,
		Args: cmdutil.ExactArgs("NODE"),
		RunE: func(cmd *cobra.Command, args []string) error {
			if !confirm.Given() {
				if err := confirmDecommission(cmd, &confirm, &ask.To, args[0]); err != nil {
					return err
				}
			}
			return ask.runOnNode(cmd, cluster.OpDecommission, args[0])
		},
	}
	confirm.Bind(cmd)
	ask.bind(cmd)
	cmd.ValidArgsFunction = ask.To.CompleteNodes
	return cmd
}

func confirmDecommission(cmd *cobra.Command, confirm *cmdutil.Confirmation, to *cmdutil.HTTPFlags, text string) error {
	n, err := findLeaving(to, cmd, text)
	if err != nil {
		return err
	}
	return confirm.Confirm(cmd, decommissionQuestion(n))
}

func decommissionQuestion(n health.Node) string {
	size := ""
	if n.Bytes > 0 {
		size = ", about " + health.Size(n.Bytes)
	}
	return fmt.Sprintf("Permanently move %s%s off node %d?", output.Plural(n.Replicas, "replica", "replicas"), size, n.Node.Node)
}

// findLeaving finds a node that is to be decommissioned. One that is gone and holds nothing
// is not among the nodes any more; the winner knows whether there was one.
func findLeaving(h *cmdutil.HTTPFlags, cmd *cobra.Command, text string) (n health.Node, err error) {
	if n.Node.Node, err = nodeNumber(text); err != nil {
		return n, err
	}
	nodes, err := listNodes(h, cmd)
	if i := indexNode(nodes, n.Node.Node); i >= 0 {
		n = nodes[i]
	}
	return n, err
}

func (o *OpFlags) runOnNode(cmd *cobra.Command, kind cluster.OpKind, text string) error {
	node, err := nodeNumber(text)
	if err != nil {
		return err
	}
	return o.run(cmd, cluster.Op{Kind: kind, Node: node})
}
