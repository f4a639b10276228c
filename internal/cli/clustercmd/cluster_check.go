package clustercmd

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/raftsman/raftsman/internal/base/dial"
	"github.com/raftsman/raftsman/internal/base/exitcode"
	"github.com/raftsman/raftsman/internal/cli/cmdutil"
	"github.com/raftsman/raftsman/internal/cli/output"
	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/cluster/health"
)

type clusterCheck struct {
	to      cmdutil.HTTPFlags
	named   []string
	timeout time.Duration
	format  output.Format
}

// checkResult is what cluster check shows.
type checkResult struct {
	Cluster   string  `json:"cluster"`
	ClusterID string  `json:"cluster_id"`
	Nodes     []int32 `json:"nodes"` // that are in service
}

func newClusterCheck() *cobra.Command {
	var c clusterCheck
	cmd := &cobra.Command{
		Use:   "check",
		Short: "Test the cluster by writing and reading a temporary topic",
		Long: `Creates a topic with a partition for each node in service, writes and reads a record in
each, waits until all replicas are in sync, and deletes the topic. Each node of --nodes
must also be ready, not decommissioned, and in the same cluster. Failures are retried
until --timeout, so the cluster may still be starting.

Exit codes: 0 passed; 1 not passed in time; 2 usage; 3 the nodes are in different clusters,
or delete.topic.enable is false.`,
		Example: `  raftsman cluster check
  raftsman cluster check --nodes vm1:8080,vm2:8080,vm3:8080 --timeout 5m`,
		Args: cmdutil.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error { return c.run(cmd) },
	}
	cmd.Flags().StringSliceVar(&c.named, "nodes", nil, "HTTP addresses of nodes that must all be in the cluster, HOST:PORT,...; also the default of --http")
	cmd.Flags().DurationVar(&c.timeout, "timeout", 2*time.Minute, "how long to retry; 0: until the check passes")
	c.to.Bind(cmd)
	new(cmdutil.KafkaFlags).Bind(cmd)
	c.format.Bind(cmd)
	return cmd
}

func (c *clusterCheck) run(cmd *cobra.Command) error {
	if err := c.readFlags(cmd); err != nil {
		return err
	}
	defer cmdutil.LimitTime(cmd, c.timeout)()
	var result checkResult
	topic := newCheckTopic()
	err := cmdutil.Retry(cmd, func() (err error) {
		if result, err = c.checkNodes(cmd); err != nil {
			return err
		}
		return topic.exercise(cmd, result)
	})
	if err != nil && !exitcode.Chosen(err) {
		err = exitcode.With(exitcode.Failed, fmt.Errorf("%s: %w", cmdutil.WhyEnded(cmd), err))
	}
	if err := errors.Join(err, topic.delete(cmd)); err != nil {
		return err
	}
	return output.Render(cmd, c.format, result, func(w io.Writer) {
		output.Cells(w, "cluster", result.Cluster)
		output.Cells(w, "cluster id", result.ClusterID)
		output.Cells(w, "nodes", output.Numbers(result.Nodes))
		output.Cells(w, "check", output.Good("passed: a topic was created, written, read and deleted"))
	})
}

// readFlags finds the mistakes that no retry cures, and lets --nodes stand in for --http.
func (c *clusterCheck) readFlags(cmd *cobra.Command) error {
	if c.timeout < 0 {
		return cmdutil.ErrNegativeTimeout
	}
	for _, addr := range c.named {
		if _, err := dial.URL(addr, "/"); err != nil {
			return exitcode.Invalid(fmt.Errorf("--nodes: %w", err))
		}
	}
	if _, err := cmdutil.Nodes(cmd.Context()); err != nil || len(c.named) == 0 || cmdutil.AddressGiven(cmd) {
		return err
	}
	return cmd.Flags().Set("http", strings.Join(c.named, ","))
}

// checkNodes checks through HTTP that the named nodes and those in service are ready.
func (c *clusterCheck) checkNodes(cmd *cobra.Command) (checkResult, error) {
	var info ClusterInfo
	if err := c.to.GetJSON(cmd, "/cluster.json", &info); err != nil {
		return checkResult{}, err
	}
	result := checkResult{Cluster: info.Cluster, ClusterID: info.ClusterID}
	nodes, err := listNodes(&c.to, cmd)
	if err != nil {
		return result, err
	}
	for _, addr := range c.named {
		if err := checkMember(cmd, addr, info.ClusterID, nodes); err != nil {
			return result, fmt.Errorf("%s: %w", addr, err)
		}
	}
	for _, n := range slices.DeleteFunc(nodes, func(n health.Node) bool { return n.Wish != "" }) {
		if !n.Alive || !n.Registered || n.State != cluster.StateReady {
			return result, fmt.Errorf("node %d is not ready (%s); see raftsman cluster health", n.Node.Node, cmdutil.NodeState(n))
		}
		result.Nodes = append(result.Nodes, n.Node.Node)
	}
	if len(result.Nodes) == 0 {
		return result, errors.New("no node is in service; see raftsman node list")
	}
	return result, nil
}

// checkMember checks that the node at an address is ready, and is one of a cluster's nodes.
func checkMember(cmd *cobra.Command, addr, clusterID string, nodes []health.Node) error {
	to := cmdutil.HTTPAt(addr)
	status, body, err := to.Get(cmd, "/readyz", cmdutil.BrokerTimeout)
	if err != nil {
		return err
	}
	if status != http.StatusOK {
		return fmt.Errorf("the node is not ready: %s", strings.TrimPrefix(output.FirstLine(body), "not ready: "))
	}
	var info ClusterInfo
	if err := to.GetJSON(cmd, "/cluster.json", &info); err != nil {
		return err
	}
	if err := sameCluster(info.ClusterID, clusterID); err != nil {
		return err
	}
	var report health.Report
	if err := to.GetJSON(cmd, "/health.json", &report); err != nil {
		return err
	}
	switch i := indexNode(nodes, report.Node); {
	case i < 0:
		return fmt.Errorf("the other nodes do not know node %d; see its log", report.Node)
	case nodes[i].Wish == cluster.WishDecommissioned:
		return fmt.Errorf("node %d is decommissioned; to readmit it: raftsman node undrain %[1]d", report.Node)
	}
	return nil
}

func sameCluster(got, want string) error {
	switch {
	case got == "" || want == "":
		return errors.New("a node does not know its cluster id yet; see raftsman cluster health")
	case got != want:
		return exitcode.With(exitcode.Refused, fmt.Errorf("the nodes are in different clusters, with the ids %q and %q; check the addresses, and compare raftsman cluster status of each", got, want))
	}
	return nil
}
