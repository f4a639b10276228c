package clientcmd

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"

	"github.com/spf13/cobra"

	"github.com/raftsman/raftsman/internal/base/exitcode"
	"github.com/raftsman/raftsman/internal/base/textio"
	"github.com/raftsman/raftsman/internal/cli/cmdutil"
	"github.com/raftsman/raftsman/internal/cli/output"
	"github.com/raftsman/raftsman/internal/cluster/clientlist"
)

type disconnectFlags struct {
	target
	format  output.Format
	consent cmdutil.Confirmation
	dryRun  bool
}

func newDisconnect() *cobra.Command {
	var f disconnectFlags
	cmd := &cobra.Command{
		Use:   "disconnect",
		Short: "Close the connections of a user, client id, software or address",
		Long: `Closes the connections that match all of the given flags, on all nodes, after it has listed them.
Requests in flight fail. Most clients connect again at once: to keep one out, stop it, or
deny it with an ACL.

A client of raftsman gateway stays connected to that gateway unless --http names the gateway.
The command exits with 5 if a node could not be asked.`,
		Example: `  raftsman client disconnect --client-id importer --address 10.0.3.0/24
  raftsman client disconnect --user alice --yes`,
		Args: cmdutil.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error { return f.run(cmd) },
	}
	f.bind(cmd)
	f.format.Bind(cmd)
	f.consent.Bind(cmd)
	cmd.Flags().BoolVar(&f.dryRun, "dry-run", false, "only list what would be closed")
	return cmd
}

func (f *disconnectFlags) run(cmd *cobra.Command) error {
	selector, err := f.selector(cmd)
	if err != nil {
		return err
	}
	if err := selector.ValidateForDisconnect(); errors.Is(err, clientlist.ErrNoSelector) {
		return exitcode.Invalid(errors.New("say whose connections to close, with --user, --client-id, --software or --address; raftsman client list shows them"))
	} else if err != nil {
		return exitcode.Invalid(err)
	}
	found, err := f.list(cmd, clientlist.Query{Selector: selector})
	if err != nil {
		return err
	}
	found.Clients = slices.DeleteFunc(found.Clients, func(r clientlist.Row) bool { return r.Connections == 0 })
	found.Resources = []clientlist.Usage{}
	preview := func(w io.Writer) { printListing(w, first(found, tableRows), false) }
	if f.dryRun {
		return errors.Join(output.Render(cmd, f.format, found, preview), incomplete(found.Coverage, "the list is incomplete"))
	}
	// Without a match the question is not asked, so nothing may be closed that has connected since.
	closed := clientlist.Closed{Selector: selector, Coverage: found.Coverage}
	if len(found.Clients) > 0 || found.More > 0 {
		if err := output.RenderTo(cmd.ErrOrStderr(), preview); err != nil {
			return err
		}
		if err := f.consent.Confirm(cmd, question(found)); err != nil {
			return err
		}
		if err := f.call(cmd, http.MethodPost, clientlist.PathDisconnect, selector, &closed); err != nil {
			return err
		}
	}
	if err := output.Render(cmd, f.format, closed, func(w io.Writer) { printClosed(w, closed) }); err != nil {
		return err
	}
	return incomplete(closed.Coverage, "connections may remain open")
}

func question(found clientlist.Listing) string {
	connections := 0
	for _, r := range found.Clients {
		connections += r.Connections
	}
	count := output.Plural(connections, "connection", "connections")
	if found.More > 0 {
		count = "more than " + count
	}
	return fmt.Sprintf("Close %s of %s?", count, textio.Printable(found.Query.Selector.String()))
}

func printClosed(w io.Writer, closed clientlist.Closed) {
	fmt.Fprintf(w, "closed %s on %s\n", output.Plural(closed.Connections, "connection", "connections"), nodeNames(closed.Nodes))
	if closed.Gateway == "" {
		fmt.Fprintln(w, "Clients of a raftsman gateway stay connected to it, unless --http names that gateway.")
		return
	}
	count := output.Plural(closed.GatewayConnections, "connection", "connections")
	fmt.Fprintf(w, "closed %s on the gateway at %s; no other gateway was asked\n", count, textio.Printable(closed.Gateway))
}
