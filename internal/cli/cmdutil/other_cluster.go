package cmdutil

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/raftsman/raftsman/internal/base/exitcode"
	"github.com/raftsman/raftsman/internal/base/textio"
	"github.com/raftsman/raftsman/internal/client/profile"
)

// OtherCluster names a command's second cluster. Neither the environment nor the current profile applies to
// it, so the first cluster's credentials are never sent there.
type OtherCluster struct {
	role, profile, file string
	http                []string
}

// Bind adds --ROLE-profile, --ROLE-profile-file and --ROLE-http.
func (o *OtherCluster) Bind(cmd *cobra.Command, role string) {
	o.role = role
	f := cmd.Flags()
	f.StringVar(&o.profile, role+"-profile", "", "named profile with the "+role+"'s addresses and credentials")
	f.StringVar(&o.file, role+"-profile-file", "", "YAML file with the "+role+"'s addresses, CA and credentials")
	f.StringSliceVar(&o.http, role+"-http", nil, "HTTP addresses of the "+role+"'s nodes, HOST:PORT,... (default: those in its profile)")
	CompleteFlag(cmd, role+"-profile", CompleteProfiles)
}

// Open returns the flags that reach the cluster, and the command to use them with.
func (o *OtherCluster) Open(cmd *cobra.Command) (_ *cobra.Command, _ *HTTPFlags, err error) {
	file := textio.ExpandHome(o.file)
	if o.profile != "" && o.file != "" {
		err = fmt.Errorf("give only one of --%s-profile and --%[1]s-profile-file", o.role)
	} else if o.profile != "" {
		file, err = profile.UserStore().Find(o.profile)
	}
	var c *connection
	if err == nil {
		c, err = connectAs(cmd.Context(), file, "", "")
	}
	if err != nil {
		return nil, nil, exitcode.Invalid(fmt.Errorf("the %s: %w", o.role, err))
	}
	other, addrs := new(cobra.Command), o.http
	other.SetErr(cmd.ErrOrStderr())
	other.SetContext(context.WithValue(cmd.Context(), connectionKey{}, func() (*connection, error) { return c, nil }))
	if len(addrs) == 0 {
		addrs = c.profile.HTTP
	}
	if len(addrs) == 0 && len(c.profile.Brokers) > 0 {
		addrs, err = httpOfBrokers(other, c.profile.Brokers)
	}
	if len(addrs) == 0 && err == nil {
		err = exitcode.Invalid(fmt.Errorf("the %s has no address: give --%[1]s-profile, --%[1]s-profile-file or --%[1]s-http", o.role))
	}
	return other, &HTTPFlags{found: resolved{addrs: addrs}, namedBy: fmt.Sprintf("--%s-http or the %[1]s's profile", o.role)}, err
}
