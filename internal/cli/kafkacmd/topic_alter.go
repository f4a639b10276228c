package kafkacmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/raftsman/raftsman/internal/base/exitcode"
	"github.com/raftsman/raftsman/internal/cli/cmdutil"
	"github.com/raftsman/raftsman/internal/cli/output"
	"github.com/raftsman/raftsman/internal/client/clientutil"
	"github.com/raftsman/raftsman/internal/client/losses"
	"github.com/raftsman/raftsman/internal/model/config"
)

func newTopicAlter() *cobra.Command {
	var (
		kafka      cmdutil.KafkaFlags
		choice     topicChoice
		set        []string
		unset      []string
		partitions int32
		factor     int16
		check      bool
		acceptLoss bool
		timeout    time.Duration
		format     output.Format
	)
	cmd := &cobra.Command{
		Use:   "set NAME...",
		Short: "Change a topic's settings, its partitions or its replicas",
		Long: `Changes the named settings and leaves the others. Settings take effect at once. A deleted
setting falls back to the nodes' value or to its default. A change of the replication
factor is an operation: the command waits for it until --timeout, after which the
operation continues and the exit code is 5. A change that would delete records that exist
is refused without --accept-loss.` + choiceHelp,
		Example: `  raftsman topic set orders --config retention.ms=1d --delete-config max.message.bytes
  raftsman topic set orders --partitions 24
  raftsman topic set orders --replication-factor 3`,
		Args: cmdutil.AtLeastOne("NAME"),
		RunE: func(cmd *cobra.Command, args []string) error {
			values, err := topicChanges(set, unset)
			resizes := cmd.Flags().Changed("partitions") || cmd.Flags().Changed("replication-factor")
			if err == nil && len(values) == 0 && !resizes {
				err = errors.New("nothing to alter: give --config, --delete-config, --partitions or --replication-factor")
			}
			if err == nil && cmd.Flags().Changed("replication-factor") && factor < 1 {
				err = fmt.Errorf("--replication-factor %d: use the new number, 1 or more", factor)
			}
			if err == nil && cmd.Flags().Changed("partitions") && partitions < 1 {
				err = fmt.Errorf("--partitions %d: use the new number, 1 or more", partitions)
			}
			if err == nil && timeout < 0 {
				err = fmt.Errorf("--timeout %s: it must not be negative", timeout)
			}
			if err != nil {
				return exitcode.Invalid(err)
			}
			names, err := choice.resolve(cmd, &kafka, args)
			if err != nil {
				return err
			}
			return eachTopic(cmd, &kafka, format, names, choice.single(args), func(ctx context.Context, call topicCall) (topicAltered, error) {
				altered := topicAltered{Name: call.name, Altered: !check}
				topic := clientutil.TopicResource(call.name)
				warnings, err := sendChange(ctx, cmd, call.client, losses.Change{Of: topic, Values: values, AcceptLoss: acceptLoss, DryRun: check})
				altered.Warnings = warnings
				if err == nil && partitions > 0 {
					err = call.topics.Grow(ctx, call.name, partitions, check)
				}
				if errors.Is(err, kerr.InvalidPartitions) && call.asked.Repeated() && hasPartitions(ctx, call.adm, call.name, partitions) {
					return altered, fmt.Errorf("topic %q has %d partitions, and this command may have added them: the connection broke before the answer", call.name, partitions)
				}
				if err == nil && factor > 0 {
					replicas := map[string]*string{config.ReplicationFactor: new(fmt.Sprint(factor))}
					warnings, err = sendChange(ctx, cmd, call.client, losses.Change{Of: topic, Values: replicas, DryRun: check})
					altered.Warnings = append(altered.Warnings, warnings...)
				}
				if errors.Is(err, kerr.UnknownTopicOrPartition) {
					return altered, cmdutil.UnknownTopic(ctx, call.adm, call.name)
				}
				if err != nil {
					return altered, fmt.Errorf("alter topic %q: %w%s", call.name, err, nearSetting(set))
				}
				if warnOfPairs(cmd, call.name, int(factor)); factor > 0 && !check {
					err = awaitFactor(cmd.Context(), call.adm, call.name, int(factor), timeout)
				}
				return altered, err
			})
		},
	}
	f := cmd.Flags()
	f.StringArrayVarP(&set, "config", "c", nil, "a setting of the topic, NAME=VALUE, with a unit if you like; may be repeated")
	f.StringArrayVar(&unset, "delete-config", nil, "a setting to reset to its default, NAME; may be repeated")
	f.Int32VarP(&partitions, "partitions", "p", 0, "the new number of partitions; it can't shrink, and keys may map to other partitions afterwards")
	f.Int16VarP(&factor, "replication-factor", "r", 0, "the new number of replicas of each partition")
	f.DurationVar(&timeout, "timeout", cmdutil.AdminTimeout, "how long to wait for each topic's new replication factor; 0: no limit")
	f.BoolVar(&check, "dry-run", false, "validate the request, show what it may lose, and change nothing")
	bindAcceptLoss(cmd, &acceptLoss)
	cmdutil.CompleteFlag(cmd, "config", completeConfigs("="))
	cmdutil.CompleteFlag(cmd, "delete-config", completeConfigs(""))
	choice.bind(cmd, &kafka)
	kafka.Bind(cmd)
	format.Bind(cmd)
	return cmd
}

// nearSetting says what may be meant by a NAME or NAME=VALUE that is not known here.
func nearSetting(settings []string) (hint string) {
	for _, s := range settings {
		name, _, _ := strings.Cut(s, "=")
		hint = cmp.Or(hint, config.TopicHint(name))
	}
	return hint
}

// topicAltered is what topic set shows.
type topicAltered struct {
	Name     string   `json:"name"`
	Altered  bool     `json:"altered"` // false: it was only checked
	Warnings []string `json:"warnings,omitempty"`
}

func (a topicAltered) table(w io.Writer) {
	if a.Altered {
		fmt.Fprintf(w, "altered %s\n", a.Name)
	} else {
		fmt.Fprintf(w, "%s can be altered as requested\n", a.Name)
	}
}

// topicChanges reads what is to be set and deleted.
func topicChanges(set, unset []string) (map[string]*string, error) {
	values, err := ParseTopicConfig(set)
	if err != nil {
		return nil, err
	}
	for _, name := range unset {
		if _, both := values[name]; both || name == "" || strings.Contains(name, "=") {
			return nil, fmt.Errorf("--delete-config %q: it must be the NAME of a setting that --config does not set", name)
		}
		if _, known := config.Topic(name); !known { // Kafka's protocol lets that succeed
			return nil, fmt.Errorf("--delete-config %q: topics have no such setting%s", name, config.TopicHint(name))
		}
	}
	for _, name := range unset {
		values[name] = nil
	}
	return values, nil
}

// completeConfigs offers the names of topics' settings.
func completeConfigs(suffix string) cobra.CompletionFunc {
	return func(*cobra.Command, []string, string) ([]string, cobra.ShellCompDirective) {
		directive := cobra.ShellCompDirectiveNoFileComp
		if suffix != "" {
			directive |= cobra.ShellCompDirectiveNoSpace
		}
		var names []string
		for _, name := range config.TopicNames() {
			d, _ := config.Topic(name)
			names = append(names, name+suffix+"\t"+d.Doc)
		}
		return names, directive
	}
}
