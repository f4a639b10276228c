package clustercmd

import (
	"bytes"
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/raftsman/raftsman/internal/base/dial"
	"github.com/raftsman/raftsman/internal/cli/cmdutil"
	"github.com/raftsman/raftsman/internal/cli/output"
	"github.com/raftsman/raftsman/internal/client/adminclient"
	"github.com/raftsman/raftsman/internal/security/tlsnet"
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
			to.OneNode(cmd)
			status, body, err := to.Get(cmd, "/readyz", timeout)
			if bytes.Contains(body, []byte(tlsnet.PlaintextRefusal)) {
				status, body, err = readyOverTLS(cmd, &to, timeout)
			}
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

// readyOverTLS asks a secured node without a profile, as a container's health check has to. It
// sends no credentials, and like the probes of Kubernetes it does not verify the node.
func readyOverTLS(cmd *cobra.Command, to *cmdutil.HTTPFlags, timeout time.Duration) (status int, body []byte, err error) {
	addrs, err := to.Addresses(cmd)
	if err != nil {
		return 0, nil, err
	}
	withTimeout := dial.WithTimeout
	if cmd.Flags().Changed("timeout") {
		withTimeout = context.WithTimeout
	}
	ctx, cancel := withTimeout(cmd.Context(), timeout)
	defer cancel()
	client := adminclient.Secured(dial.TCP(0), &tls.Config{InsecureSkipVerify: true}, nil)
	defer client.Close()
	var resp adminclient.Response
	for _, addr := range addrs {
		if resp, err = client.Do(ctx, adminclient.Request{Addr: strings.TrimPrefix(addr, "http://"), Path: "/readyz"}, cmdutil.MaxResponse); err == nil {
			break
		}
	}
	return resp.Code, resp.Body, err
}
