package kubecmd

import (
	"fmt"
	"net/http"
	"net/url"
	"os"

	"github.com/spf13/cobra"

	"github.com/raftsman/raftsman/internal/cli/cmdutil"
)

func (p *pod) newWriteRack() *cobra.Command {
	return &cobra.Command{
		Use:     "write-rack NODE LABEL FILE",
		Short:   "Take the rack from a label of a Kubernetes node",
		Long:    `Writes a file for raftsman serve --config that sets rack to the value of the label.`,
		Example: `  raftsman kubernetes write-rack worker-1 topology.kubernetes.io/zone rack.yaml`,
		Args:    cmdutil.ExactArgs("NODE", "LABEL", "FILE"),
		RunE: func(cmd *cobra.Command, args []string) error {
			name, label, file := args[0], args[1], args[2]
			node, err := p.callAPI(cmd, http.MethodGet, "/api/v1/nodes/"+url.PathEscape(name), nil)
			if err != nil {
				return err
			}
			rack := node.Metadata.Labels[label]
			if rack == "" {
				return fmt.Errorf("the Kubernetes node %s has no label %s: add it, or change the chart's racks.nodeLabel", name, label)
			}
			return os.WriteFile(file, fmt.Appendf(nil, "rack: %q\n", rack), 0o644)
		},
	}
}
