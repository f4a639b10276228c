package profilecmd

import (
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/raftsman/raftsman/internal/base/exitcode"
	"github.com/raftsman/raftsman/internal/cli/cmdutil"
	"github.com/raftsman/raftsman/internal/cli/output"
	"github.com/raftsman/raftsman/internal/client/profile"
	"github.com/raftsman/raftsman/internal/schema"
)

type createFlags struct {
	given                profile.Profile
	registry             schema.Config
	from                 string
	fromStdin, use, over bool
	format               output.Format
}

func newCreate() *cobra.Command {
	var c createFlags
	cmd := &cobra.Command{
		Use:   "create NAME",
		Short: "Save a cluster's addresses and credentials under a name",
		Long: `Saves a profile that only you can read. It refers to the files that it names, and does not
copy them. Flags take precedence over the settings in --from-file.`,
		Example: `  raftsman profile create staging --brokers 10.0.0.1:9092 --use
  raftsman profile create prod --from-file ./client/profile.yaml
  raftsman profile create prod -b 10.1.0.1:9092 --ca ca.pem --user alice --password-stdin < password.txt`,
		Args: cmdutil.ExactArgs("NAME"), ValidArgsFunction: cobra.NoFileCompletions,
	}
	cmd.Flags().StringVar(&c.from, "from-file", "", "profile.yaml to start from, such as the one that a secured cluster writes")
	return c.bind(cmd)
}

func newImport() *cobra.Command {
	return new(createFlags).bind(&cobra.Command{
		Use:   "import NAME FILE",
		Short: "Save a profile from the properties file of a Java or librdkafka client",
		Long: `Takes the addresses, the TLS settings and the login from a client's properties file, and warns
of those that it cannot use. Certificates must be PEM files. Flags take precedence over the file.`,
		Example: `  raftsman profile import prod client.properties --use
  raftsman profile import prod client.properties --ca ca.pem   # instead of a JKS trust store`,
		Args: cmdutil.ExactArgs("NAME", "FILE"),
	})
}

func (c *createFlags) bind(cmd *cobra.Command) *cobra.Command {
	cmd.RunE = c.run
	f, p := cmd.Flags(), &c.given
	f.StringSliceVarP((*[]string)(&p.Brokers), "brokers", "b", nil, "Kafka addresses of one or more nodes, HOST:PORT,...")
	f.StringSliceVar((*[]string)(&p.HTTP), "http", nil, "HTTP addresses of one or more nodes, HOST:PORT,...")
	f.BoolVar(&p.TLS, "tls", false, "use TLS with the system's CAs")
	f.BoolVar(&p.Plaintext, "plaintext", false, "allow PLAIN and tokens without TLS, for a listener that takes them so")
	f.StringVar(&p.CA, "ca", "", "PEM file with the cluster's CA; turns TLS on")
	f.StringVar(&p.Cert, "cert", "", "PEM file with a client certificate")
	f.StringVar(&p.Key, "key", "", "PEM file with the key of --cert")
	f.StringVar(&p.User, "user", "", "user that logs in with a password")
	f.StringVar(&p.Mechanism, "mechanism", "", "SCRAM-SHA-512 (default), SCRAM-SHA-256 or PLAIN")
	f.StringVar(&p.PasswordFile, "password-file", "", "file with the user's password")
	f.StringVar(&p.TokenFile, "token-file", "", "file with an OAuth token, which is read at each login")
	f.BoolVar(&c.fromStdin, "password-stdin", false, "read the password from standard input, and keep it in the profile")
	f.BoolVar(&c.use, "use", false, "make it the current profile")
	f.BoolVar(&c.over, "force", false, "replace a profile of that name")
	cmdutil.BindRegistry(f, &c.registry)
	c.format.Bind(cmd)
	return cmd
}

func (c *createFlags) run(cmd *cobra.Command, args []string) error {
	if err := c.save(cmd, args[0], args[1:]); err != nil {
		return exitcode.Invalid(err)
	}
	s := describe(args[0])
	return output.Render(cmd, c.format, s, func(w io.Writer) {
		if s.Current {
			fmt.Fprintf(w, "saved profile %s, which is the current one\n", s.Name)
		} else {
			fmt.Fprintf(w, "saved profile %s; give --profile %[1]s, or run raftsman profile use %[1]s\n", s.Name)
		}
	})
}

func (c *createFlags) save(cmd *cobra.Command, name string, imported []string) error {
	store := profile.UserStore()
	if _, err := store.Find(name); err == nil && !c.over {
		return exitcode.Refusef("profile %q exists; --force replaces it", name)
	}
	p, err := c.build(cmd, imported)
	if err != nil {
		return err
	}
	if err := store.Save(name, p); err != nil || !c.use {
		return err
	}
	return store.Use(name)
}

func (c *createFlags) build(cmd *cobra.Command, imported []string) (p profile.Profile, err error) {
	if len(imported) > 0 {
		var ignored []string
		if p, ignored, err = profile.Import(imported[0], &c.given); err != nil {
			return p, err
		}
		if len(ignored) > 0 {
			output.Warnf(cmd.ErrOrStderr(), "the profile does not use %s", strings.Join(ignored, ", "))
		}
	}
	if c.from != "" {
		if p, err = profile.Read(c.from); err != nil {
			return p, fmt.Errorf("--from-file: %w", err)
		}
	}
	override(&p, &c.given, cmd.Flags())
	registry := cmdutil.OverrideRegistry(schema.Config(p.Registry), c.registry)
	if _, err := schema.New(registry); err != nil {
		return p, err
	}
	p.Registry = profile.Registry(registry)
	if c.fromStdin {
		p.PasswordFile = ""
		if p.Password, err = cmdutil.ReadPassword(cmd.InOrStdin()); err != nil {
			return p, err
		}
	}
	switch {
	case len(p.Brokers) == 0 && len(p.HTTP) == 0:
		return p, errors.New("a profile needs an address: give --brokers or --http")
	case p.User == "" && (p.Password != "" || p.PasswordFile != ""):
		return p, errors.New("a password needs --user")
	}
	if p.CheckLogin() != nil {
		output.Warnf(cmd.ErrOrStderr(), "commands will refuse this profile, because tokens and PLAIN need TLS: save it again with --force and --ca or --tls, or with --plaintext for a listener without TLS")
	}
	return p, nil
}

// override copies the settings whose flags were given.
func override(p, given *profile.Profile, flags *pflag.FlagSet) {
	if flags.Changed("brokers") || flags.Changed("http") { // one old address may be another cluster's
		p.Brokers, p.HTTP = given.Brokers, given.HTTP
	}
	if flags.Changed("user") && given.User != p.User {
		p.Password, p.PasswordFile = "", ""
	}
	p.TLS, p.Plaintext = p.TLS || given.TLS, p.Plaintext || given.Plaintext
	for name, into := range map[string]*string{
		"ca": &p.CA, "cert": &p.Cert, "key": &p.Key, "user": &p.User, "mechanism": &p.Mechanism,
		"password-file": &p.PasswordFile, "token-file": &p.TokenFile,
	} {
		if f := flags.Lookup(name); f.Changed {
			*into = f.Value.String()
		}
	}
}
