package servecmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/raftsman/raftsman/internal/base/exitcode"
	"github.com/raftsman/raftsman/internal/base/textio"
	"github.com/raftsman/raftsman/internal/bootstrap/enroll"
	"github.com/raftsman/raftsman/internal/bootstrap/seed"
	"github.com/raftsman/raftsman/internal/cli/cmdutil"
	"github.com/raftsman/raftsman/internal/cli/output"
	"github.com/raftsman/raftsman/internal/etcd/etcdclient"
	"github.com/raftsman/raftsman/internal/schema"
	"github.com/raftsman/raftsman/internal/security/access"
	"github.com/raftsman/raftsman/internal/security/oauth"
	"github.com/raftsman/raftsman/internal/security/pki"
	"github.com/raftsman/raftsman/internal/security/tlsnet"
	"github.com/raftsman/raftsman/pkg/node"
)

type checkResult struct {
	Valid     bool   `json:"valid"`
	Unchecked string `json:"unchecked,omitempty"`
}

func (r checkResult) print(w io.Writer) {
	if r.Unchecked == "" {
		fmt.Fprintln(w, "the settings are valid")
		return
	}
	fmt.Fprintf(w, "no fault was found, but the check is incomplete: %s\n", r.Unchecked)
}

func newConfigCheck() *cobra.Command {
	var (
		flags  nodeFlags
		format output.Format
	)
	cmd := &cobra.Command{
		Use:   "check [FILE]",
		Short: "Fail if a node would refuse its settings",
		Long: `Exits with 2 if raftsman serve would refuse the same flags, environment and file on this
machine. FILE is the same as --config. It reads the certificates and secrets that the settings
name, and tries whether a secured node's external etcd serves anybody. It takes no port and
writes nothing, so the node may be running. It does not read the variables of a systemd unit.`,
		Example: `  raftsman config check && systemctl restart raftsman
  raftsman config check ./raftsman.yaml`,
		RunE: func(cmd *cobra.Command, args []string) error {
			for _, file := range args {
				if cmd.Flags().Changed("config") || cmd.Flags().Set("config", file) != nil {
					return exitcode.Invalid(errors.New("config check takes one file"))
				}
			}
			from, err := flags.load(cmd)
			if err == nil {
				err = cmdutil.Explain(flags.check(cmd.Context()), from)
			}
			result := checkResult{Valid: true}
			if errors.Is(err, node.ErrEtcdUnchecked) { // no failure, because a restart does not need etcd
				result.Unchecked = err.Error()
			} else if err != nil {
				return exitcode.Invalid(err)
			}
			return output.Render(cmd, format, result, result.print)
		},
	}
	flags.bind(cmd.Flags())
	cmd.Flags().VisitAll(func(f *pflag.Flag) { f.Hidden = f.Name != "config" && f.Name != "data-dir" })
	format.Bind(cmd)
	return cmd
}

// check does what serve does before it changes anything.
func (n *nodeFlags) check(ctx context.Context) (err error) {
	if n.cfg.Security.AdminPassword, err = n.security.adminPassword(n.cfg.DataDir); err != nil {
		return err
	}
	cfg := n.fitted()
	if err := cfg.Validate(); err != nil {
		return err
	}
	_, err = schema.New(schema.Config(cfg.SchemaRegistry))
	err = errors.Join(err, etcdclient.Target(cfg.Etcd).CheckFiles(), n.checkJoin(&cfg), checkCertificates(&cfg), checkDenyFile(&cfg))
	if err != nil {
		return err
	}
	if n.sharesDataDir {
		err := n.checkSharedDir(ctx)
		if err != nil && !errors.Is(err, errEtcdSilent) { // a node waits for etcd
			return err
		}
	}
	unplaced, way := n.entry()
	return node.Check(ctx, unplaced, way)
}

func checkDenyFile(cfg *node.Config) error {
	security := cfg.WithDefaults().Security
	if !security.Enabled {
		return nil
	}
	return access.CheckDenyFile(security.DenyFile)
}

// checkJoin reads what a node needs to enter its cluster.
func (n *nodeFlags) checkJoin(cfg *node.Config) error {
	if _, err := n.join.secret(); err != nil && n.findsCluster() {
		return err
	}
	switch s, seeded := &cfg.Security, len(n.join.seeds) > 0; {
	case !s.Enabled || s.Cert != "" || enroll.DirOf(cfg.DataDir).Enrolled():
	case n.security.joins():
		return n.security.checkToken()
	case seeded && s.JoinSecretFile != "":
		if err := seed.Secret(s.JoinSecretFile).Check(); err != nil {
			return fmt.Errorf("--join-secret-file: %w", err)
		}
	case seeded || !n.join.bootstrap:
		return enroll.ErrNoCertificate
	}
	return nil
}

func (w *securityFlags) checkToken() (err error) {
	token := w.token
	if token == "" {
		if token, err = textio.ReadSecret(w.tokenFile); err != nil {
			return fmt.Errorf("--join-token-file: %w", err)
		}
	}
	_, err = pki.ParseToken(strings.TrimSpace(token))
	return err
}

func checkCertificates(cfg *node.Config) (err error) {
	s := &cfg.Security
	certificates := enroll.Options{Dir: enroll.DirOf(cfg.DataDir), Cluster: cfg.Cluster, Logger: cfg.Logger, Files: tlsnet.Files{
		Cert: s.Cert, Key: s.Key, CA: s.CA, ClientCA: s.ClientCA, PublicCert: s.PublicCert, PublicKey: s.PublicKey,
	}}
	if !certificates.BuiltIn() {
		_, err = certificates.Load()
	} else if s.PublicCert != "" { // a node renews its own certificate from the built-in CA at the start
		_, err = pki.ReadFile(s.PublicCert).KeyPair(pki.ReadFile(s.PublicKey))
	}
	for _, file := range []string{s.ClientCA, s.OAuth.CA} {
		if err == nil && file != "" {
			_, err = pki.ReadPool(file)
		}
	}
	if err == nil && s.OAuth.ConsoleSecretFile != "" {
		_, err = oauth.ReadSecret(s.OAuth.ConsoleSecretFile)
	}
	return err
}
