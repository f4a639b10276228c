package clientcmd

import (
	"errors"
	"io"

	"github.com/spf13/cobra"

	"github.com/raftsman/raftsman/internal/base/exitcode"
	"github.com/raftsman/raftsman/internal/cli/cmdutil"
	"github.com/raftsman/raftsman/internal/cli/output"
	"github.com/raftsman/raftsman/internal/cluster/clientlist"
)

// tableRows is how many rows a table has by default.
const tableRows = 20

type listFlags struct {
	target
	view  output.View
	by    string
	limit int
}

func newList() *cobra.Command {
	var f listFlags
	cmd := &cobra.Command{
		Use:   "list",
		Short: "List the clients of all nodes, with their rates and what they hold",
		Long: `Lists the clients of all nodes. Those that hold much of a shared resource come first, then those
that a quota throttles, and then the busiest. Rates and times cover the last 30 to 40 seconds.
Resources that are at least half full follow, with their largest owners.

It uses the HTTP port, so give --http if the Kafka port is full. Through a gateway, it also
lists that gateway's own connections and memory. It exits with 5 if a node could not be asked.`,
		Example: `  raftsman client list
  raftsman client list --by address
  raftsman client list --user alice -o json`,
		Args: cmdutil.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error { return f.run(cmd) },
	}
	f.bind(cmd)
	f.view.Bind(cmd)
	cmd.Flags().StringVar(&f.by, "by", "", "add the clients up by user, client-id or address")
	cmd.Flags().IntVar(&f.limit, "limit", 0, "maximum rows, up to 1000 (default: 20 in a table, otherwise 1000)")
	choices := []string{clientlist.ByUser, clientlist.ByClientID, clientlist.ByAddress}
	cmdutil.CompleteFlag(cmd, "by", cobra.FixedCompletions(choices, cobra.ShellCompDirectiveNoFileComp))
	return cmd
}

func (f *listFlags) run(cmd *cobra.Command) error {
	selector, err := f.selector(cmd)
	if err != nil {
		return err
	}
	q := clientlist.Query{Selector: selector, By: f.by}
	if err := q.Validate(); err != nil {
		return exitcode.Invalid(err)
	}
	limited := cmd.Flags().Changed("limit")
	if limited && (f.limit < 1 || f.limit > clientlist.MaxRows) {
		return exitcode.Invalid(errors.New("--limit must be from 1 to 1000"))
	}
	var coverage clientlist.Coverage
	look := func() (output.Frame, error) {
		whole, err := f.list(cmd, q)
		coverage = whole.Coverage
		shown := first(whole, tableRows)
		if limited {
			whole = first(whole, f.limit)
			shown = whole
		}
		return output.Frame{Value: whole, Table: func(w io.Writer) { printListing(w, shown, f.view.Watch) }}, err
	}
	return f.view.Run(cmd, look, func() error { return incomplete(coverage, "the list is incomplete") })
}

// first returns a listing with at most n rows.
func first(l clientlist.Listing, n int) clientlist.Listing {
	n = min(n, len(l.Clients))
	l.More += len(l.Clients) - n
	l.Clients = l.Clients[:n]
	return l
}
