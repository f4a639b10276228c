package clustercmd

import (
	"fmt"
	"io"
	"net/http"
	"time"

	"github.com/spf13/cobra"

	"github.com/raftsman/raftsman/internal/cli/cmdutil"
	"github.com/raftsman/raftsman/internal/cli/output"
)

func NewHealthcheck() *cobra.Command {
	var (
		to      cmdutil.HTTPFlags
		timeout time.Duration
		format  output.Format
	)
	cmd := &cobra.Command{
		Use:     "healthcheck",
		Short:   "Check whether a node is ready: exit code 0 or 1",
		Example: "  raftsman healthcheck --http 127.0.0.1:8080",
		Args:    cmdutil.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			status, body, err := to.Get(cmd, "/readyz", timeout)
			if err != nil {
				return err
			}
			if status != http.StatusOK {
				return fmt.Errorf("the node responded with %d: %s", status, output.FirstLine(body))
			}
			return output.Render(cmd, format, map[string]bool{"ready": true}, func(w io.Writer) { fmt.Fprintln(w, "ready") })
		},
	}
	cmd.Flags().DurationVar(&timeout, "timeout", 3*time.Second, "how long to wait for the response")
	to.Bind(cmd)
	format.Bind(cmd)
	return cmd
}
