package securitycmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/raftsman/raftsman/internal/base/exitcode"
	"github.com/raftsman/raftsman/internal/cli/cmdutil"
	"github.com/raftsman/raftsman/internal/cli/output"
	"github.com/raftsman/raftsman/internal/client/clientutil"
	"github.com/raftsman/raftsman/internal/client/userinput"
	"github.com/raftsman/raftsman/internal/security/auth"
)

// NewQuota returns raftsman quota.
func NewQuota() *cobra.Command {
	return cmdutil.Group("quota", "Limit what users and client ids may use on each node", newQuotaSet(), newQuotaList())
}

func newQuotaSet() *cobra.Command {
	var (
		kafka  cmdutil.KafkaFlags
		format output.Format
		entity auth.Entity
		values = make(map[string]*string)
	)
	cmd := &cobra.Command{
		Use: "set", Short: "Set or remove the quotas of a user, a client id, both, or an address", Args: cmdutil.NoArgs,
		Long: `Sets quotas. Each node enforces them by itself. The value "none" removes a quota, and those that
are not named stay. The most specific quota applies: of the user, then of the default user, then
of the client id.`,
		Example: `  raftsman quota set --user alice --producer-byte-rate 10MiB --consumer-byte-rate 20MiB
  raftsman quota set --default-user --controller-mutation-rate 10
  raftsman quota set --user alice --producer-byte-rate none`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			change, err := quotaChange(entity, values)
			if err != nil {
				return exitcode.Invalid(err)
			}
			return showQuotas(cmd, &kafka, format, func(ctx context.Context, adm *kadm.Client) error {
				return change.Apply(ctx, adm)
			})
		},
	}
	for _, p := range entity.Parts() {
		cmd.Flags().StringVar(&p.Name, p.Type, "", "the "+p.Type+" that the quotas are for")
		cmd.Flags().BoolVar(&p.Default, "default-"+p.Type, false, "for each "+p.Type+" without a quota of its own")
	}
	for name, usage := range map[string]string{
		auth.ProducerByteRate:       "bytes per second that may be produced, such as 10MiB",
		auth.ConsumerByteRate:       "bytes per second that may be fetched",
		auth.RequestPercentage:      "percent of one core that produce and fetch requests may take to start",
		auth.ControllerMutationRate: "partitions per second that may be created or deleted",
		auth.ConnectionCreationRate: "new connections per second, for --ip",
	} {
		values[name] = cmd.Flags().String(strings.ReplaceAll(name, "_", "-"), "", usage)
	}
	kafka.Bind(cmd)
	format.Bind(cmd)
	return cmd
}

func quotaChange(entity auth.Entity, values map[string]*string) (*clientutil.QuotaChange, error) {
	for _, p := range entity.Parts() {
		if p.Default && p.Name != "" {
			return nil, fmt.Errorf("give either --%[1]s or --default-%[1]s", p.Type)
		}
		if p.Default {
			p.Name = userinput.DefaultEntity
		}
	}
	change, err := clientutil.NewQuotaChange(entity.User.Name, entity.ClientID.Name, entity.IP.Name)
	if err != nil {
		return nil, err
	}
	for _, name := range slices.Sorted(maps.Keys(values)) {
		if err := change.Set(name, *values[name]); err != nil {
			return nil, fmt.Errorf("--%s %q: %w; none removes it", strings.ReplaceAll(name, "_", "-"), *values[name], err)
		}
	}
	if change.Empty() {
		return nil, errors.New("name a quota to set, such as --producer-byte-rate 10MiB")
	}
	return change, change.Check()
}

func newQuotaList() *cobra.Command {
	var (
		kafka  cmdutil.KafkaFlags
		format output.Format
	)
	cmd := &cobra.Command{
		Use: "list", Short: "List the quotas", Example: "  raftsman quota list", Args: cmdutil.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return showQuotas(cmd, &kafka, format, func(context.Context, *kadm.Client) error { return nil })
		},
	}
	kafka.Bind(cmd)
	format.Bind(cmd)
	return cmd
}

// showQuotas lists all quotas after a change.
func showQuotas(cmd *cobra.Command, kafka *cmdutil.KafkaFlags, format output.Format, change func(context.Context, *kadm.Client) error) error {
	var quotas []clientutil.Quota
	if err := kafka.Change(cmd, func(ctx context.Context, adm *kadm.Client) (err error) {
		if err = change(ctx, adm); err == nil {
			quotas, err = clientutil.ListQuotas(ctx, adm)
		}
		return err
	}); err != nil {
		return err
	}
	return output.Render(cmd, format, quotas, func(w io.Writer) {
		output.Heading(w, "USER", output.Essential("CLIENT-ID"), "IP", output.Essential("QUOTA"), output.Essential("VALUE"))
		for _, q := range quotas {
			for _, name := range slices.Sorted(maps.Keys(q.Limits)) {
				output.Cells(w, output.OrDash(q.User), output.OrDash(q.ClientID), output.OrDash(q.IP), name, strconv.FormatFloat(q.Limits[name], 'f', -1, 64))
			}
		}
	})
}
