package mirrorcmd

import (
	"cmp"
	"encoding/json"
	"errors"
	"net"
	"strings"

	"github.com/spf13/cobra"

	"github.com/raftsman/raftsman/internal/base/exitcode"
	"github.com/raftsman/raftsman/internal/cli/flagvalue"
	"github.com/raftsman/raftsman/internal/cli/kafkacmd"
	"github.com/raftsman/raftsman/internal/cli/output"
	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/httpapi"
)

// definition has the flags that create and update share.
type definition struct {
	given  cluster.Mirror
	config []string
	to     nodes
	format output.Format
}

func (d *definition) bind(cmd *cobra.Command) {
	f := cmd.Flags()
	f.StringSliceVar(&d.given.From, "from", nil, "HOST:PORT of some of the source's brokers, with commas")
	f.StringSliceVar(&d.given.Topics, "topics", nil, "topic names or patterns such as 'orders-*', with commas; a mirror without any copies all topics")
	f.StringSliceVar(&d.given.Exclude, "exclude", nil, "topic names or patterns to leave out, with commas")
	f.StringVar(&d.given.Credentials, "credentials", "", "NAME of the profile NAME.yaml on each node; see serve --mirror-credentials-dir")
	f.BoolVar(&d.given.ACLs, "acls", false, "also copy the ACLs of topics, groups and transactional ids")
	f.Int64Var(&d.given.Rate, "rate", 0, "bytes per second that each node copies; 0: no limit")
	f.StringArrayVar(&d.config, "config", nil, "override a setting of the local topics, NAME=VALUE; may be repeated")
	f.Int16Var(&d.given.ReplicationFactor, "replication-factor", 0, "replication factor of new local topics; 0: the cluster's default")
	flagvalue.Sizes(f, "rate")
	d.to.Bind(cmd)
	d.format.Bind(cmd)
}

// changes returns what the command line sets.
func (d *definition) changes(cmd *cobra.Command) (httpapi.MirrorUpdate, error) {
	m := &d.given
	config, err := kafkacmd.ParseTopicConfig(d.config)
	if err == nil {
		err = cmp.Or(checkPatterns(cmd, m.Topics), checkSyntax("exclude", m.Exclude), d.check())
	}
	if err != nil {
		return httpapi.MirrorUpdate{}, exitcode.Invalid(err)
	}
	return httpapi.MirrorUpdate{
		From: ifGiven(cmd, "from", &m.From), Topics: ifGiven(cmd, "topics", &m.Topics), Credentials: ifGiven(cmd, "credentials", &m.Credentials),
		Exclude: ifGiven(cmd, "exclude", &m.Exclude), ACLs: ifGiven(cmd, "acls", &m.ACLs), Rate: ifGiven(cmd, "rate", &m.Rate),
		ReplicationFactor: ifGiven(cmd, "replication-factor", &m.ReplicationFactor), Config: config,
	}, nil
}

// check does not repeat values, because a mistaken one may hold a password.
func (d *definition) check() error {
	for _, addr := range d.given.From {
		if _, _, err := net.SplitHostPort(addr); err != nil || strings.ContainsAny(addr, "/@") {
			return errors.New("--from takes HOST:PORT, without a scheme or a login; --credentials sets up TLS and SASL")
		}
	}
	switch m := d.given; {
	case m.Credentials != "" && cluster.ValidateMirrorName(m.Credentials) != nil:
		return errors.New("--credentials takes the NAME of a file NAME.yaml in the nodes' --mirror-credentials-dir, not a path or a password")
	case m.Rate < 0:
		return errors.New("--rate is negative; use 0 for no limit")
	case m.ReplicationFactor < 0:
		return errors.New("--replication-factor is negative; use 0 for the cluster's default")
	}
	return nil
}

func ifGiven[T any](cmd *cobra.Command, flag string, value *T) *T {
	if cmd.Flags().Changed(flag) {
		return value
	}
	return nil
}

func newUpdate() *cobra.Command {
	var (
		d          definition
		unset      []string
		acceptLoss bool
	)
	cmd := &cobra.Command{
		Use:   "set NAME",
		Short: "Change a mirror's addresses, topics, credentials or rate",
		Long: `Changes only what the flags name. --from, --topics and --exclude replace their lists, and
--exclude '' excludes nothing. A topic that is already mirrored is copied until you delete it
here. New addresses must belong to the same source cluster. Check the result with
raftsman mirror status.`,
		Example: `  raftsman mirror set old --rate 50MiB
  raftsman mirror set old --topics 'orders-*,payments' --acls=false`,
		Args: oneName, ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(cmd *cobra.Command, args []string) error {
			u, err := d.changes(cmd)
			if err != nil {
				return err
			}
			for _, name := range unset {
				u.Config[name] = nil
			}
			if encoded, _ := json.Marshal(u); string(encoded) == "{}" {
				return exitcode.Invalid(errors.New("no flag says what to change; see raftsman mirror set --help"))
			}
			u.AcceptLoss = acceptLoss
			warnOfOverrides(cmd, args[0], u.Config)
			return d.to.change(cmd, d.format, "/"+args[0]+"/update", u)
		},
	}
	d.bind(cmd)
	cmd.Flags().StringSliceVar(&unset, "unset", nil, "names of settings that --config no longer overrides, with commas")
	cmd.Flags().BoolVar(&acceptLoss, "accept-loss", false, "go ahead even if --config, such as cleanup.policy=compact, deletes copied records at once")
	return cmd
}
