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
	"strings"
	"sync"
	"syscall"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/raftsman/raftsman/internal/auth"
	"github.com/raftsman/raftsman/internal/cli/exitcode"
	"github.com/raftsman/raftsman/internal/dial"
	"github.com/raftsman/raftsman/internal/httpapi/adminclient"
	"github.com/raftsman/raftsman/internal/profile"
)

// ProfileFlag is the global flag that names the profile.
const ProfileFlag = "profile-file"

// connection is how commands reach the cluster.
type connection struct {
	profile profile.Profile
	nodes   *adminclient.Client
}

type connectionKey struct{}

// BindProfile adds ProfileFlag to the root command. The profile is read when a command first needs
// it: raftsman dev may be about to write it.
func BindProfile(root *cobra.Command) {
	name := root.PersistentFlags().String(ProfileFlag, "", "YAML file with a cluster's addresses, CA and credentials (environment: RAFTSMAN_PROFILE_FILE)")
	load := sync.OnceValues(func() (*connection, error) {
		c, err := connect(cmp.Or(*name, os.Getenv("RAFTSMAN_PROFILE_FILE")))
		if err != nil {
			return nil, exitcode.Invalid(fmt.Errorf("--%s: %w", ProfileFlag, err))
		}
		return c, nil
	})
	root.PersistentPreRun = func(cmd *cobra.Command, _ []string) {
		cmd.SetContext(context.WithValue(cmd.Context(), connectionKey{}, load))
	}
}

func connect(name string) (c *connection, err error) {
	c = &connection{nodes: adminclient.Proxied(dial.TCP(dialTimeout))}
	p := &c.profile
	if name != "" {
		if *p, err = profile.Read(name); err != nil {
			return nil, err
		}
	}
	if user := os.Getenv("RAFTSMAN_USER"); user != "" {
		p.User, p.Password = user, ""
	}
	if p.Password = cmp.Or(os.Getenv("RAFTSMAN_PASSWORD"), p.Password); p.User != "" && p.Password == "" {
		return nil, fmt.Errorf("user %q has no password: give password or password-file, or RAFTSMAN_PASSWORD", p.User)
	}
	cfg, err := p.TLSConfig()
	switch {
	case err != nil:
		return nil, fmt.Errorf("%s: %w", name, err)
	case cfg != nil:
		c.nodes = adminclient.Secured(dial.TCP(dialTimeout), cfg, p.Authorization)
	case p.TokenFile != "" || p.Mechanism == auth.Plain:
		return nil, errors.New("tokens and PLAIN need TLS: give ca, or tls: true")
	}
	return c, nil
}

func connectionOf(ctx context.Context) (*connection, error) {
	if ctx != nil { // a command that was not executed has none
		if load, ok := ctx.Value(connectionKey{}).(func() (*connection, error)); ok {
			return load()
		}
	}
	return connect(os.Getenv("RAFTSMAN_PROFILE_FILE"))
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

// addresses are those of a flag if it was given, else of a variable, else of the profile, else the flag's default.
func addresses(cmd *cobra.Command, flag, variable string, list []string, of func(profile.Profile) []string) (addrs []string, err error) {
	p, err := Profile(cmd.Context())
	if err != nil {
		return nil, err
	}
	if env := os.Getenv(variable); !cmd.Flags().Changed(flag) && env != "" {
		list = strings.Split(env, ",")
	} else if !cmd.Flags().Changed(flag) && len(of(p)) > 0 {
		list = of(p)
	}
	for _, a := range list {
		if a = strings.TrimSpace(a); a != "" {
			addrs = append(addrs, a)
		}
	}
	if len(addrs) == 0 {
		return nil, exitcode.Invalid(fmt.Errorf("--%s: no address", flag))
	}
	return addrs, nil
}

// securityHint says what to change if an error comes from TLS or a login, and is empty otherwise.
func securityHint(err error) string {
	switch {
	case errors.Is(err, kerr.SaslAuthenticationFailed), errors.Is(err, kerr.UnsupportedSaslMechanism):
		return "check the user and the password in the profile"
	case errors.As(err, new(*tls.CertificateVerificationError)):
		return "check ca in the profile, and that the node's certificate has this host (--tls-hosts)"
	case errors.Is(err, kerr.IllegalSaslState), errors.As(err, new(tls.RecordHeaderError)), errors.Is(err, http.ErrSchemeMismatch):
		return "the node is not secured: leave --profile-file and RAFTSMAN_PROFILE_FILE out"
	case errors.Is(err, io.EOF), errors.Is(err, syscall.ECONNRESET), errors.As(err, new(*kgo.ErrFirstReadEOF)):
		return "the node closed the connection: if it is secured, give its profile with --profile-file or RAFTSMAN_PROFILE_FILE, and if it is not, leave that out"
	}
	return ""
}
