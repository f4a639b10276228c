package cmdutil

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"reflect"
	"sync"
	"syscall"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/raftsman/raftsman/internal/base/dial"
	"github.com/raftsman/raftsman/internal/base/exitcode"
	"github.com/raftsman/raftsman/internal/base/textio"
	"github.com/raftsman/raftsman/internal/cli/output"
	"github.com/raftsman/raftsman/internal/client/adminclient"
	"github.com/raftsman/raftsman/internal/client/profile"
)

// The global flags that choose a profile.
const (
	ProfileFlag     = "profile"
	ProfileFileFlag = "profile-file"
)

// IsProfileFlag reports whether a flag chooses a profile, and so is no setting of a node.
func IsProfileFlag(name string) bool { return name == ProfileFlag || name == ProfileFileFlag }

// connection is how commands reach the cluster.
type connection struct {
	profile profile.Profile
	file    string // of the profile; "" for none
	empty   bool   // the file has no settings
	open    dial.Func
	nodes   *adminclient.Client
}

type (
	connectionKey struct{}
	dialerKey     struct{}
)

// WithDialer makes commands connect through open instead of TCP.
func WithDialer(ctx context.Context, open dial.Func) context.Context {
	return context.WithValue(ctx, dialerKey{}, open)
}

// Dialer returns the function given to WithDialer, or nil.
func Dialer(ctx context.Context) dial.Func {
	open, _ := ctx.Value(dialerKey{}).(dial.Func)
	return open
}

// BindProfile adds the flags that choose a profile to the root command. The profile is read when a
// command first needs it: raftsman dev may be about to write it.
func BindProfile(root *cobra.Command) {
	root.PersistentFlags().String(ProfileFlag, "", "named profile with a cluster's addresses and credentials (environment: RAFTSMAN_PROFILE)")
	root.PersistentFlags().String(ProfileFileFlag, "", "YAML file with a cluster's addresses, CA and credentials (environment: RAFTSMAN_PROFILE_FILE)")
	CompleteFlag(root, ProfileFlag, CompleteProfiles)
	root.PersistentPreRun = func(cmd *cobra.Command, _ []string) { cmd.SetContext(withConnection(cmd.Context(), cmd)) }
}

func withConnection(ctx context.Context, cmd *cobra.Command) context.Context {
	return context.WithValue(ctx, connectionKey{}, sync.OnceValues(func() (*connection, error) {
		if err := checkProfileFlags(cmd); err != nil {
			return nil, err
		}
		file, source, err := chooseProfile(cmd)
		if err != nil {
			return nil, exitcode.Invalid(fmt.Errorf("%s: %w", source, err))
		}
		c, err := connect(ctx, file)
		if err != nil {
			return nil, exitcode.Invalid(fmt.Errorf("%s: %w", source, err))
		}
		return c, nil
	}))
}

// checkProfileFlags refuses the empty flag that an unset variable leaves, unless another flag names
// the cluster. The command would otherwise act on the current profile's.
func checkProfileFlags(cmd *cobra.Command) error {
	if ProfileOnCommandLine(cmd) || flagAddresses(cmd).any() {
		return nil
	}
	for _, name := range []string{ProfileFlag, ProfileFileFlag} {
		if cmd.Flags().Changed(name) {
			return exitcode.Invalid(fmt.Errorf("--%s is empty: give it a value, or leave it out", name))
		}
	}
	return nil
}

// flagText is empty for a flag that was not given, or that the command does not have.
func flagText(cmd *cobra.Command, name string) string {
	if f := cmd.Flag(name); f != nil && f.Changed {
		return f.Value.String()
	}
	return ""
}

// ProfileOnCommandLine reports whether a flag has chosen a profile.
func ProfileOnCommandLine(cmd *cobra.Command) bool {
	return flagText(cmd, ProfileFlag) != "" || flagText(cmd, ProfileFileFlag) != ""
}

// chooseProfile returns the profile's file, which may be none, and what chose it. The current
// profile yields to any address, so that its credentials do not go to another cluster.
func chooseProfile(cmd *cobra.Command) (file, source string, err error) {
	for _, level := range []struct{ name, nameSource, file, fileSource string }{
		{flagText(cmd, ProfileFlag), "--" + ProfileFlag, flagText(cmd, ProfileFileFlag), "--" + ProfileFileFlag},
		{variable("RAFTSMAN_PROFILE"), "RAFTSMAN_PROFILE", TrimLineEnd(os.Getenv("RAFTSMAN_PROFILE_FILE")), "RAFTSMAN_PROFILE_FILE"},
	} {
		switch {
		case level.name != "" && level.file != "":
			return "", level.nameSource, fmt.Errorf("%s also names a profile: give only one of them", level.fileSource)
		case level.file != "":
			return textio.ExpandHome(level.file), level.fileSource, nil
		case level.name != "":
			file, err = profile.UserStore().Find(level.name)
			return file, level.nameSource, err
		}
	}
	if flagAddresses(cmd).any() || variableAddresses().any() {
		return "", "credentials", nil
	}
	name, err := profile.UserStore().Current()
	if name == "" {
		return "", "credentials", err
	}
	file, err = profile.UserStore().Find(name)
	return file, "the current profile", err
}

func connect(ctx context.Context, name string) (*connection, error) {
	return connectAs(ctx, name, variable("RAFTSMAN_USER"), TrimLineEnd(os.Getenv("RAFTSMAN_PASSWORD")))
}

// connectAs reads a profile. A user or password that is not empty replaces the profile's.
func connectAs(ctx context.Context, name, user, password string) (c *connection, err error) {
	c = &connection{open: dial.TCP(dialTimeout)}
	c.nodes = adminclient.Proxied(c.open)
	if open := Dialer(ctx); open != nil {
		c.open, c.nodes = open, adminclient.Once(open)
	}
	p := &c.profile
	if name != "" && name != os.DevNull {
		if *p, err = profile.Read(name); err != nil {
			return nil, err
		}
		c.file, c.empty = name, isEmpty(*p)
	}
	if user != "" {
		p.User, p.Password = user, ""
	}
	if p.Password = cmp.Or(password, p.Password); p.User != "" && p.Password == "" {
		return nil, fmt.Errorf("user %q has no password: give password or password-file, or RAFTSMAN_PASSWORD", p.User)
	}
	cfg, err := p.TLSConfig()
	switch {
	case err != nil:
		return nil, fmt.Errorf("%s: %w", name, err)
	case cfg != nil:
		c.nodes = adminclient.Secured(c.open, cfg, p.Authorization)
	}
	if err := p.CheckLogin(); err != nil {
		return nil, err
	}
	return c, nil
}

func isEmpty(p profile.Profile) bool {
	addresses := len(p.Brokers) + len(p.HTTP) + len(p.EtcdEndpoints)
	p.Brokers, p.HTTP, p.EtcdEndpoints = nil, nil, nil
	return addresses == 0 && reflect.ValueOf(p).IsZero()
}

// checkDefaultAddress is called before a command falls back to the local default address. An empty
// profile was probably meant to name another cluster. One with only credentials may be meant for this one.
func checkDefaultAddress(cmd *cobra.Command, addr string) error {
	switch c, err := connectionOf(cmd.Context()); {
	case err != nil:
		return err
	case c.empty:
		return exitcode.Invalid(fmt.Errorf("the profile %s is empty: add brokers or http to it, or give --brokers or --http", c.file))
	case c.file != "":
		output.Warnf(cmd.ErrOrStderr(), "the profile %s has neither brokers nor http, so %s is used", c.file, addr)
	}
	return nil
}

// missingInProfile says what the profile lacks for a secured cluster, or returns "".
func missingInProfile(ctx context.Context) string {
	c, err := connectionOf(ctx)
	if err != nil || c.file == "" {
		return ""
	}
	p := c.profile
	switch usesTLS := p.TLS || p.CA != "" || p.Cert != ""; {
	case usesTLS && p.User == "" && p.TokenFile == "" && p.Cert == "":
		return "the profile " + c.file + " has no user: add user and password, or token-file, or cert and key"
	case !usesTLS && (p.User != "" || p.Password != ""):
		return "the profile " + c.file + " has no ca, and a secured cluster needs TLS: add ca, or tls: true"
	}
	return ""
}

func closedByNode(err error) bool {
	return errors.Is(err, io.EOF) || errors.Is(err, syscall.ECONNRESET) || errors.As(err, new(*kgo.ErrFirstReadEOF))
}

func connectionOf(ctx context.Context) (*connection, error) {
	if ctx != nil { // a command that was not executed has none
		if load, ok := ctx.Value(connectionKey{}).(func() (*connection, error)); ok {
			return load()
		}
	}
	return connect(context.Background(), "")
}

// Profile returns the command line's profile, which may be empty.
func Profile(ctx context.Context) (profile.Profile, error) {
	c, err := connectionOf(ctx)
	if err != nil {
		return profile.Profile{}, err
	}
	return c.profile, nil
}

// Nodes returns the client for the HTTP ports of nodes. It gives up early on an address where nobody is.
func Nodes(ctx context.Context) (*adminclient.Client, error) {
	c, err := connectionOf(ctx)
	if err != nil {
		return nil, err
	}
	return c.nodes, nil
}

// securityHint says what to change if an error comes from TLS or a login, and is empty otherwise.
func securityHint(ctx context.Context, err error) string {
	p, _ := Profile(ctx) // an invalid profile has failed earlier
	closed := closedByNode(err)
	switch {
	case errors.Is(err, kerr.UnsupportedSaslMechanism) && !p.TLS && p.CA == "" && p.Cert == "":
		return "the listener does not offer the profile's mechanism without TLS: see mechanisms= in the node's --kafka-listener"
	case errors.Is(err, kerr.SaslAuthenticationFailed), errors.Is(err, kerr.UnsupportedSaslMechanism):
		return "check the user and the password in the profile"
	case errors.As(err, new(*tls.CertificateVerificationError)):
		return "check ca in the profile, and that the node's certificate has this host (--tls-hosts)"
	case errors.Is(err, kerr.IllegalSaslState), errors.As(err, new(tls.RecordHeaderError)), errors.Is(err, http.ErrSchemeMismatch):
		return "the node is not secured: use no profile, or one without TLS and credentials"
	case closed && p.Cert != "" && p.User == "" && p.TokenFile == "":
		return "the node may have refused the client certificate " + p.Cert + ": check that it has not expired, that its CA is the cluster's or in --tls-client-ca, and that it is not in the deny file; the node's audit log has the reason"
	case closed:
		return "the node closed the connection: if it is secured, give its profile with --profile or --profile-file, and if it is not, leave that out"
	}
	return ""
}
