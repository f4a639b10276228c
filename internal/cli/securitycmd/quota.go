package securitycmd

import (
	"cmp"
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

	"github.com/raftsman/raftsman/internal/auth"
	"github.com/raftsman/raftsman/internal/cli/cmdutil"
	"github.com/raftsman/raftsman/internal/cli/exitcode"
	"github.com/raftsman/raftsman/internal/cli/output"
	"github.com/raftsman/raftsman/internal/kafka/clientutil"
	"github.com/raftsman/raftsman/internal/units"
)

const defaultEntity = "<default>"

// quota is what commands show of an entity's quotas.
type quota struct {
	User     string      `json:"user,omitempty"`
	ClientID string      `json:"client_id,omitempty"`
	IP       string      `json:"ip,omitempty"`
	Limits   auth.Limits `json:"limits"`
}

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
			entry, err := quotaChange(entity, values)
			if err != nil {
				return exitcode.Invalid(err)
			}
			return showQuotas(cmd, &kafka, format, func(ctx context.Context, adm *kadm.Client) error {
				altered, err := adm.AlterClientQuotas(ctx, []kadm.AlterClientQuotaEntry{entry})
				for _, a := range altered {
					err = errors.Join(err, clientutil.Explain(a.Err, a.ErrMessage))
				}
				return err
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

func quotaChange(entity auth.Entity, values map[string]*string) (entry kadm.AlterClientQuotaEntry, err error) {
	entity.User.Name = strings.TrimPrefix(entity.User.Name, auth.UserPrefix)
	for _, p := range entity.Parts() {
		if p.Default && p.Name != "" {
			return entry, fmt.Errorf("give either --%[1]s or --default-%[1]s", p.Type)
		}
		if p.Name == defaultEntity { // as quota list shows it
			*p.Selector = auth.Default()
		}
		if p.Present = p.Default || p.Name != ""; p.Present {
			entry.Entity = append(entry.Entity, kadm.ClientQuotaEntityComponent{Type: p.Type, Name: orNil(p.Name)})
		}
	}
	if err := entity.Validate(); err != nil {
		return entry, err
	}
	for _, name := range slices.Sorted(maps.Keys(values)) {
		op := kadm.AlterClientQuotaOp{Key: name, Remove: *values[name] == "none"}
		if *values[name] == "" {
			continue
		}
		if err = entity.CheckQuota(name); err == nil && !op.Remove {
			if op.Value, err = parseRate(name, *values[name]); err == nil {
				err = auth.Limits{name: op.Value}.Validate(entity)
			}
		}
		if err != nil {
			return entry, fmt.Errorf("--%s %q: %w; none removes it", strings.ReplaceAll(name, "_", "-"), *values[name], err)
		}
		entry.Ops = append(entry.Ops, op)
	}
	if len(entry.Ops) == 0 {
		return entry, errors.New("name a quota to set, such as --producer-byte-rate 10MiB")
	}
	return entry, nil
}

func parseRate(name, text string) (float64, error) {
	if value, err := strconv.ParseFloat(text, 64); err == nil {
		return value, nil
	}
	bytes, err := units.ParseSize(text)
	if err != nil || !strings.HasSuffix(name, "_byte_rate") {
		return 0, errors.New("it is not a number")
	}
	return float64(bytes), nil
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
	var described kadm.DescribedClientQuotas
	if err := kafka.Admin(cmd, func(ctx context.Context, adm *kadm.Client) (err error) {
		if err = change(ctx, adm); err == nil {
			described, err = adm.DescribeClientQuotas(ctx, false, nil)
		}
		return err
	}); err != nil {
		return err
	}
	quotas := []quota{}
	for _, d := range described {
		q := quota{Limits: make(auth.Limits)}
		for _, part := range d.Entity {
			if field := map[string]*string{"user": &q.User, "client-id": &q.ClientID, "ip": &q.IP}[part.Type]; field != nil {
				*field = *cmp.Or(part.Name, new(defaultEntity))
			}
		}
		for _, v := range d.Values {
			q.Limits[v.Key] = v.Value
		}
		quotas = append(quotas, q)
	}
	return output.Render(cmd, format, quotas, func(w io.Writer) {
		output.Heading(w, "USER", "CLIENT-ID", "IP", "QUOTA", "VALUE")
		for _, q := range quotas {
			for _, name := range slices.Sorted(maps.Keys(q.Limits)) {
				output.Cells(w, output.OrDash(q.User), output.OrDash(q.ClientID), output.OrDash(q.IP), name, strconv.FormatFloat(q.Limits[name], 'f', -1, 64))
			}
		}
	})
}
