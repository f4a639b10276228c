package kafkacmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/base/exitcode"
	"github.com/raftsman/raftsman/internal/cli/cmdutil"
	"github.com/raftsman/raftsman/internal/cli/output"
	"github.com/raftsman/raftsman/internal/client/clientutil"
)

const choiceHelp = `
A NAME with * or ? is a pattern; quote it. Patterns match internal topics only if they begin
with an underscore. For several names or a pattern, -o json prints a list.`

// topicChoice turns names and patterns into topics.
type topicChoice struct {
	regex    bool
	tolerant bool // of what matches nothing
}

func (c *topicChoice) bind(cmd *cobra.Command, kafka *cmdutil.KafkaFlags) {
	cmd.Flags().BoolVar(&c.regex, "regex", false, "each NAME is a regular expression that must match a whole name")
	cmd.ValidArgsFunction = func(cmd *cobra.Command, _ []string, typed string) ([]string, cobra.ShellCompDirective) {
		return kafka.CompleteTopics(cmd, nil, typed)
	}
}

func (c *topicChoice) isPattern(arg string) bool { return c.regex || hasWildcard(arg) }

func (c *topicChoice) single(args []string) bool { return len(args) == 1 && !c.isPattern(args[0]) }

// resolve checks several names before anything is done to one of them.
func (c *topicChoice) resolve(cmd *cobra.Command, kafka *cmdutil.KafkaFlags, args []string) (names []string, err error) {
	if c.single(args) {
		return args, nil
	}
	err = kafka.Admin(cmd, func(ctx context.Context, adm *kadm.Client) error {
		all, err := adm.ListTopicsWithInternal(ctx)
		if err != nil {
			return fmt.Errorf("list topics: %w", err)
		}
		names, err = c.among(all, args)
		return err
	})
	return names, err
}

func (c *topicChoice) among(all kadm.TopicDetails, args []string) (names []string, err error) {
	for _, arg := range args {
		if !c.isPattern(arg) {
			if !all.Has(arg) && !c.tolerant {
				return nil, cmdutil.NoTopic(arg, all.Names())
			}
			names = append(names, arg)
			continue
		}
		matches, err := nameMatcher(arg, c.regex)
		if err != nil {
			return nil, err
		}
		before := len(names)
		for name, t := range all {
			if matches(name) && (!t.IsInternal || strings.HasPrefix(arg, "_")) {
				names = append(names, name)
			}
		}
		if len(names) == before && !c.tolerant {
			return nil, exitcode.Refusef("no topic matches %q; raftsman topic list shows all", arg)
		}
	}
	slices.Sort(names)
	return slices.Compact(names), nil
}

func topicsText(names []string) string { return namesText("topic", names) }

// topicCall is what the change of one topic works with.
type topicCall struct {
	name   string
	adm    *kadm.Client
	client *kgo.Client
	topics clientutil.Topics
	asked  *cmdutil.Sends
}

// eachTopic changes topics in turn, each with its own timeout, and shows those that succeeded. A
// refusal of one does not stop the others.
func eachTopic[R interface{ table(io.Writer) }](cmd *cobra.Command, kafka *cmdutil.KafkaFlags, format output.Format, names []string, single bool,
	change func(context.Context, topicCall) (R, error)) error {
	asked := cmdutil.Sends{Of: []kmsg.Key{kmsg.CreateTopics, kmsg.CreatePartitions, kmsg.DeleteTopics}}
	results := []R{}
	err := kafka.AdminWith(cmd, []kgo.Opt{kgo.WithHooks(&asked)}, func(_ context.Context, adm *kadm.Client, client *kgo.Client) (failed error) {
		for i, name := range names {
			asked.Reset()
			ctx, cancel := context.WithTimeout(cmd.Context(), cmdutil.AdminTimeout)
			result, err := change(ctx, topicCall{name, adm, client, clientutil.Topics{Client: client, Timeout: cmdutil.BrokerTimeout}, &asked})
			late := ctx.Err() != nil
			cancel()
			if failed = errors.Join(failed, err); err == nil {
				results = append(results, result)
			} else if late && i+1 < len(names) {
				return errors.Join(failed, fmt.Errorf("not tried: %s", topicsText(names[i+1:])))
			}
		}
		return failed
	})
	if err != nil && len(results) == 0 {
		return err
	}
	var value any = results
	if single {
		value = results[0]
	}
	return errors.Join(output.Render(cmd, format, value, func(w io.Writer) {
		for _, r := range results {
			r.table(w)
		}
	}), err)
}
