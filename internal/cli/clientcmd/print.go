package clientcmd

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/raftsman/raftsman/internal/base/textio"
	"github.com/raftsman/raftsman/internal/base/units"
	"github.com/raftsman/raftsman/internal/cli/output"
	"github.com/raftsman/raftsman/internal/cluster/clientlist"
	"github.com/raftsman/raftsman/internal/cluster/health"
	"github.com/raftsman/raftsman/internal/security/auth"
)

// longestName is how many characters of a client's text a table shows.
const longestName = 48

// printListing writes the tables. A command that watches has no last error, so it needs withUnasked.
func printListing(w io.Writer, l clientlist.Listing, withUnasked bool) {
	if len(l.Clients) == 0 {
		fmt.Fprintln(w, "no client was found")
	} else {
		printClients(w, l)
	}
	if l.More > 0 {
		fmt.Fprintf(w, "… and up to %d more: raise --limit, use a filter, or add them up with --by\n", l.More)
	}
	printScarce(w, l.Resources)
	if l.Gateway != "" {
		fmt.Fprintf(w, "\nThe rows at \"gateway\" are from %s. The nodes count the same requests again.\n", textio.Printable(l.Gateway))
	}
	if len(l.NodeGateways) > 0 {
		fmt.Fprintf(w, "\nClients of a node's own gateway (on %s) count twice: there, and on the nodes that serve them.\n", nodeNames(l.NodeGateways))
	}
	if withUnasked {
		for _, u := range l.Unasked {
			fmt.Fprintln(w, "incomplete:", textio.Printable(u.String()))
		}
	}
}

func nodeNames(nodes []int32) string {
	if len(nodes) == 1 {
		return "node " + output.Numbers(nodes)
	}
	return "nodes " + output.Numbers(nodes)
}

// A column is one of the table of clients.
type column struct {
	title string
	cell  func(clientlist.Row) any
}

func columnsOf(l clientlist.Listing) []column {
	var columns []column
	by := l.Query.By
	hasUsers := slices.ContainsFunc(l.Clients, func(r clientlist.Row) bool { return r.User != "" })
	if by == clientlist.ByUser || hasUsers {
		columns = append(columns, column{title: "USER", cell: func(r clientlist.Row) any { return name(strings.TrimPrefix(r.User, auth.UserPrefix)) }})
	}
	if by == "" || by == clientlist.ByClientID {
		columns = append(columns, column{title: output.Essential("CLIENT ID"), cell: func(r clientlist.Row) any { return name(r.ClientID) }})
	}
	if by == "" || by == clientlist.ByAddress {
		columns = append(columns, column{title: output.Essential("ADDRESS"), cell: func(r clientlist.Row) any { return name(r.Address) }})
	}
	place := output.Minor("AT")
	if l.Gateway != "" {
		place = output.Essential("AT")
	}
	return append(columns,
		column{title: output.Minor("SOFTWARE"), cell: func(r clientlist.Row) any { return name(strings.Join(r.Software, ", ")) }},
		column{title: place, cell: placeOf},
		column{title: output.Essential("CONNS"), cell: func(r clientlist.Row) any { return r.Connections }},
		column{title: output.Minor("REQ/S"), cell: func(r clientlist.Row) any { return requestRate(r.Requests) }},
		column{title: "IN/S", cell: func(r clientlist.Row) any { return byteRate(r.Received) }},
		column{title: "OUT/S", cell: func(r clientlist.Row) any { return byteRate(r.Sent) }},
		column{title: "THROTTLED", cell: func(r clientlist.Row) any { return seconds(r.Throttled) }},
		column{title: "WAITED", cell: func(r clientlist.Row) any { return seconds(r.Waited) }},
		column{title: output.Essential("HOLDS"), cell: holdings},
	)
}

func printClients(w io.Writer, l clientlist.Listing) {
	columns := columnsOf(l)
	titles := make([]string, len(columns))
	for i, c := range columns {
		titles[i] = c.title
	}
	output.Heading(w, titles...)
	for _, r := range l.Clients {
		cells := make([]any, len(columns))
		for i, c := range columns {
			cells[i] = c.cell(r)
		}
		output.Cells(w, cells...)
	}
}

func printScarce(w io.Writer, all []clientlist.Usage) {
	scarce := slices.DeleteFunc(slices.Clone(all), func(u clientlist.Usage) bool { return !u.Scarce() })
	if len(scarce) == 0 {
		return
	}
	fmt.Fprintln(w)
	output.Heading(w, "RESOURCE", output.Essential("AT"), "USED", "WAITING", output.Essential("LARGEST OWNER"), output.Minor("FLAG"))
	for _, u := range scarce {
		place := "gateway"
		if u.Node != 0 {
			place = fmt.Sprint(u.Node)
		}
		used := clientlist.FormatAmount(u.Used, u.Unit) + " of " + clientlist.FormatAmount(u.Size, u.Unit)
		owner := "-"
		if u.LargestOwner != "" {
			owner = fmt.Sprintf("%s (%s)", u.LargestOwner, clientlist.FormatAmount(u.LargestHolds, u.Unit))
		}
		output.Cells(w, u.Resource, place, used, u.Waiting, owner, output.OrDash(u.Flag))
	}
}

func name(text string) string {
	if runes := []rune(textio.Printable(text)); len(runes) > longestName {
		return string(runes[:longestName-1]) + "…"
	}
	return output.OrDash(text)
}

func placeOf(r clientlist.Row) any {
	if r.AtGateway {
		return "gateway"
	}
	return output.Numbers(r.Nodes)
}

func requestRate(perSecond float64) string {
	switch {
	case perSecond == 0:
		return "-"
	case perSecond < 10:
		return fmt.Sprintf("%.1f", perSecond)
	}
	return fmt.Sprintf("%.0f", perSecond)
}

func byteRate(perSecond float64) string {
	if perSecond < 1 {
		return "-"
	}
	return health.Size(int64(perSecond))
}

func seconds(s float64) string {
	switch {
	case s < 0.001:
		return "-"
	case s < 1:
		return fmt.Sprintf("%.0fms", 1000*s)
	}
	return units.SpanSeconds(s)
}

// holdings shows the resources of which a row holds a hundredth or more.
func holdings(r clientlist.Row) any {
	var shown []string
	for _, h := range r.Holds {
		if h.Share >= 0.01 {
			shown = append(shown, fmt.Sprintf("%.0f%% %s", 100*h.Share, h.Resource))
		}
	}
	text := output.OrDash(strings.Join(shown, ", "))
	if len(r.Holds) > 0 && r.Holds[0].Share >= 0.5 {
		return output.Warn(text)
	}
	return text
}
