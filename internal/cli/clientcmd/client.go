// Package clientcmd has the commands that list and disconnect clients.
package clientcmd

import (
	"fmt"
	"net/http"
	"strings"

	"github.com/spf13/cobra"

	"github.com/raftsman/raftsman/internal/base/exitcode"
	"github.com/raftsman/raftsman/internal/cli/cmdutil"
	"github.com/raftsman/raftsman/internal/cluster/clientlist"
)

// New returns the commands about clients.
func New() *cobra.Command {
	return cmdutil.Group("client", "Find the clients that load the cluster, and close their connections", newList(), newDisconnect())
}

// target holds the flags that say which clients of which cluster a command is about.
type target struct {
	to cmdutil.HTTPFlags
}

func (t *target) bind(cmd *cobra.Command) {
	t.to.SkipNotFound = true // a node of an older version lacks the routes
	t.to.Bind(cmd)
	flags := cmd.Flags()
	flags.String("user", "", "only this user; ANONYMOUS: those without a login")
	flags.String("client-id", "", "only this client id")
	flags.String("software", "", "only this software, such as librdkafka or librdkafka/2.3.0")
	flags.String("address", "", "only this IP address, or a range such as 10.0.3.0/24")
}

// selector refuses an empty value, which is more likely a script's unset variable than a choice.
func (t *target) selector(cmd *cobra.Command) (clientlist.Selector, error) {
	var s clientlist.Selector
	for name, field := range map[string]**string{"user": &s.User, "client-id": &s.ClientID, "software": &s.Software, "address": &s.Address} {
		flag := cmd.Flags().Lookup(name)
		if !flag.Changed {
			continue
		}
		value := flag.Value.String()
		if value == "" {
			return s, exitcode.Invalid(fmt.Errorf("--%s is empty: give a value, or leave the flag out", name))
		}
		*field = &value
	}
	return s, nil
}

func (t *target) list(cmd *cobra.Command, q clientlist.Query) (clientlist.Listing, error) {
	var l clientlist.Listing
	path := strings.TrimSuffix(clientlist.PathList+"?"+q.Values().Encode(), "?")
	err := t.call(cmd, http.MethodGet, path, nil, &l)
	return l, err
}

func (t *target) call(cmd *cobra.Command, method, path string, in, into any) error {
	err := t.to.Call(cmd, method, path, in, into)
	if cmdutil.HasStatus(err, http.StatusNotFound) {
		return exitcode.Refusef("the node or gateway runs an older version, which cannot list or disconnect clients; name an upgraded node with --http")
	}
	return err
}

// incomplete returns an error that names the nodes which a result lacks, or nil.
func incomplete(c clientlist.Coverage, consequence string) error {
	if len(c.Unasked) == 0 {
		return nil
	}
	var reasons []string
	for _, u := range c.Unasked {
		reasons = append(reasons, u.String())
	}
	return exitcode.With(exitcode.Unfinished, fmt.Errorf("%s: %s", consequence, strings.Join(reasons, "; ")))
}
