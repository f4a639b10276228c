package clustercmd

import (
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/raftsman/raftsman/internal/base/exitcode"
	"github.com/raftsman/raftsman/internal/cli/cmdutil"
	"github.com/raftsman/raftsman/internal/cli/output"
	"github.com/raftsman/raftsman/internal/cluster/health"
)

func NewNode() *cobra.Command {
	return cmdutil.Group("node", "List nodes, and take them out of service",
		newNodeList(), newNodeDescribe(), newMayStop(), newDrain(), newUndrain(), newDecommission())
}

func newNodeList() *cobra.Command {
	var (
		to   cmdutil.HTTPFlags
		view output.View
	)
	cmd := &cobra.Command{
		Use:   "list",
		Short: "List the nodes, including those that are down",
		Example: `  raftsman node list
  raftsman node list --watch --interval 1s
  raftsman node list --http 10.0.0.1:8080,10.0.0.2:8080 -o json`,
		Args: cmdutil.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return view.Run(cmd, func() (output.Frame, error) {
				nodes, err := listNodes(&to, cmd)
				return output.Frame{Value: nodes, Table: func(w io.Writer) { nodeTable(w, nodes) }}, err
			}, nil)
		},
	}
	to.Bind(cmd)
	view.Bind(cmd)
	return cmd
}

func nodeTable(w io.Writer, nodes []health.Node) {
	output.Heading(w, "NODE", output.Essential("KAFKA"), "HTTP", output.Minor("PEER"), "RACK", output.Essential("STATE"), output.Minor("VERSION"), "LEADS", "REPLICAS", output.Minor("STARTED"))
	for _, n := range nodes {
		output.Cells(w, n.Node.Node, output.OrDash(n.Kafka), output.OrDash(n.HTTP), output.OrDash(n.Peer), output.OrDash(n.Rack), stateTone(cmdutil.NodeState(n)), output.OrDash(n.Version), n.Leads, n.Replicas,
			started(n.Started))
	}
}

func listNodes(h *cmdutil.HTTPFlags, cmd *cobra.Command) (nodes []health.Node, err error) {
	nodes = []health.Node{}
	return nodes, h.GetJSON(cmd, "/nodes", &nodes)
}

// stateTone colours a state by its first word.
func stateTone(state string) output.Tone {
	word, _, _ := strings.Cut(state, ",")
	switch {
	case word == "away", state == "refused", state == "failed":
		return output.Bad(state)
	case state == "ready", state == "done":
		return output.Good(state)
	}
	return output.Warn(state)
}

// nodeDescription is what node describe shows.
type nodeDescription struct {
	health.Node
	Partitions []health.Partition `json:"partitions"`
}

func newNodeDescribe() *cobra.Command {
	var (
		to   cmdutil.HTTPFlags
		view output.View
	)
	cmd := &cobra.Command{
		Use:   "describe NODE",
		Short: "Show a node and the partitions it holds",
		Example: `  raftsman node describe 2
  raftsman node describe 2 -o json`,
		Args: cmdutil.ExactArgs("NODE"),
		RunE: func(cmd *cobra.Command, args []string) error {
			return view.Run(cmd, func() (output.Frame, error) {
				n, err := findNode(&to, cmd, args[0])
				if err != nil {
					return output.Frame{}, err
				}
				d := nodeDescription{Node: n, Partitions: []health.Partition{}}
				err = to.GetJSON(cmd, fmt.Sprintf("/partitions?node=%d", n.Node.Node), &d.Partitions)
				return output.Frame{Value: d, Table: d.table}, err
			}, nil)
		},
	}
	cmd.ValidArgsFunction = to.CompleteNodes
	to.Bind(cmd)
	view.Bind(cmd)
	return cmd
}

// findNode finds a node by its number as it was typed.
func findNode(h *cmdutil.HTTPFlags, cmd *cobra.Command, text string) (n health.Node, err error) {
	id, err := nodeNumber(text)
	if err != nil {
		return n, err
	}
	nodes, err := listNodes(h, cmd)
	if err != nil {
		return n, err
	}
	i := indexNode(nodes, id)
	if i < 0 {
		var ids []int32
		for _, n := range nodes {
			ids = append(ids, n.Node.Node)
		}
		return n, exitcode.Refusef("there is no node %d, the nodes are %s; raftsman node list shows them", id, output.Numbers(ids))
	}
	return nodes[i], nil
}

func indexNode(nodes []health.Node, id int32) int {
	return slices.IndexFunc(nodes, func(n health.Node) bool { return n.Node.Node == id })
}

func nodeNumber(text string) (int32, error) {
	id, err := strconv.ParseInt(text, 10, 32)
	if err != nil || id < 1 {
		return 0, exitcode.Invalid(fmt.Errorf("%q is not a node id; raftsman node list shows them", text))
	}
	return int32(id), nil
}

func (d *nodeDescription) table(w io.Writer) {
	output.Cells(w, "node", d.Node.Node.Node)
	output.Cells(w, "state", stateTone(cmdutil.NodeState(d.Node)))
	if d.AwaySince != nil {
		output.Cells(w, "down since", d.AwaySince.Format(time.RFC3339))
	}
	output.Cells(w, "kafka", output.OrDash(d.Kafka))
	output.Cells(w, "http", output.OrDash(d.HTTP))
	output.Cells(w, "peer", output.OrDash(d.Peer))
	output.Cells(w, "rack", output.OrDash(d.Rack))
	output.Cells(w, "version", output.OrDash(d.Version))
	output.Cells(w, "incarnation", output.OrDash(d.Incarnation))
	output.Cells(w, "started", started(d.Started))
	output.Cells(w, "leads", d.Leads)
	output.Cells(w, "replicas", fmt.Sprintf("%d, %d not in sync", d.Replicas, d.Behind))
	if d.Bytes > 0 {
		output.Cells(w, "data", "about "+health.Size(d.Bytes))
	}
	fmt.Fprintln(w)
	partitionTable(w, d.Partitions)
}

func started(t time.Time) string {
	if t.IsZero() {
		return "unknown"
	}
	return t.UTC().Format(time.RFC3339)
}
