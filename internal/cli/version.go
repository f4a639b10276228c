package cli

import (
	"fmt"
	"io"
	"runtime"

	"github.com/spf13/cobra"

	"github.com/raftsman/raftsman/internal/cli/cmdutil"
	"github.com/raftsman/raftsman/internal/cli/output"
)

type versionInfo struct {
	Version  string `json:"version"`
	Go       string `json:"go"`
	Platform string `json:"platform"`
}

func newVersion() *cobra.Command {
	var format output.Format
	cmd := &cobra.Command{
		Use:   "version",
		Short: "Print the version",
		Example: `  raftsman version
  raftsman version -o json`,
		Args: cmdutil.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			v := versionInfo{cmdutil.Version(), runtime.Version(), runtime.GOOS + "/" + runtime.GOARCH}
			return output.Render(cmd, format, v, func(w io.Writer) {
				fmt.Fprintf(w, "raftsman %s %s %s\n", v.Version, v.Go, v.Platform)
			})
		},
	}
	format.Bind(cmd)
	return cmd
}
