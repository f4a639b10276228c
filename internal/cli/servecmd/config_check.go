package servecmd

import (
	"errors"
	"fmt"
	"io"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/raftsman/raftsman/internal/cli/cmdutil"
	"github.com/raftsman/raftsman/internal/cli/exitcode"
	"github.com/raftsman/raftsman/internal/cli/output"
	"github.com/raftsman/raftsman/internal/pki"
	"github.com/raftsman/raftsman/internal/pki/enroll"
	"github.com/raftsman/raftsman/internal/pki/tlsnet"
)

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
name, but opens no port and changes nothing, so the node may be running.`,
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
				err = cmdutil.Explain(flags.check(), from)
			}
			if err != nil {
				return exitcode.Invalid(err)
			}
			return output.Render(cmd, format, map[string]bool{"valid": true}, func(w io.Writer) { fmt.Fprintln(w, "the settings are valid") })
		},
	}
	flags.bind(cmd.Flags())
	cmd.Flags().VisitAll(func(f *pflag.Flag) { f.Hidden = f.Name != "config" && f.Name != "data-dir" })
	format.Bind(cmd)
	return cmd
}

// check does what serve does before it changes anything.
func (n *nodeFlags) check() (err error) {
	if n.cfg.Security.AdminPassword, err = n.security.adminPassword(n.cfg.DataDir); err != nil {
		return err
	}
	cfg := n.fitted()
	if err := cfg.Validate(); err != nil {
		return err
	}
	if _, err := n.join.secret(); err != nil && n.findsCluster() {
		return err
	}
	s := &cfg.Security
	certificates := enroll.Options{Dir: enroll.DirOf(cfg.DataDir), Cluster: cfg.Cluster, Logger: cfg.Logger, Files: tlsnet.Files{
		Cert: s.Cert, Key: s.Key, CA: s.CA, ClientCA: s.ClientCA, PublicCert: s.PublicCert, PublicKey: s.PublicKey,
	}}
	switch {
	case !certificates.BuiltIn():
		_, err = certificates.Load()
		return err
	case s.Enabled && !certificates.Dir.Enrolled() && !n.findsCluster():
		return enroll.ErrNoCertificate
	}
	// A node renews its own certificate from the built-in CA at the start, so only the others are read.
	if s.PublicCert != "" {
		_, err = pki.ReadFile(s.PublicCert).KeyPair(pki.ReadFile(s.PublicKey))
	}
	for _, file := range []string{s.ClientCA, s.OAuth.CA} {
		if err == nil && file != "" {
			_, err = pki.ReadPool(file)
		}
	}
	return err
}
