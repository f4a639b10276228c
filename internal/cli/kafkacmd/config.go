package kafkacmd

import (
	"context"
	"fmt"
	"slices"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/cli/cmdutil"
	"github.com/raftsman/raftsman/internal/cli/exitcode"
	"github.com/raftsman/raftsman/internal/cli/output"
	"github.com/raftsman/raftsman/internal/kafka/clientutil"
	"github.com/raftsman/raftsman/internal/kafka/config"
	"github.com/raftsman/raftsman/internal/suggest"
)

// NewClusterConfig returns the commands for broker settings.
func NewClusterConfig() *cobra.Command {
	return cmdutil.Group("config", "Show and change broker settings while the nodes run",
		new(configFlags).getCommand(&cobra.Command{
			Use: "get [NAME...]", Short: "Show the named broker settings, or those that are not at their default",
			Example: "  raftsman cluster config get\n  raftsman cluster config get log.retention.ms --node 1",
		}),
		new(configFlags).alterCommand(parseAssignments, &cobra.Command{
			Use: "set NAME=VALUE...", Short: "Change broker settings for all nodes, or for one",
			Example: "  raftsman cluster config set log.retention.ms=14d message.max.bytes=2MiB",
		}),
		new(configFlags).alterCommand(parseResets, &cobra.Command{
			Use: "unset NAME...", Short: "Remove broker settings that were set for all nodes, or for one",
			Example: "  raftsman cluster config unset log.retention.ms",
		}))
}

func newGroupConfig() *cobra.Command {
	return cmdutil.Group("config", "Show and change the settings of a share group, or of a group with group.protocol=consumer",
		(&configFlags{ofGroup: true}).getCommand(&cobra.Command{
			Use: "get GROUP [NAME...]", Short: "Show a group's settings",
			Example: "  raftsman group config get orders-billing",
		}),
		(&configFlags{ofGroup: true}).alterCommand(parseAssignments, &cobra.Command{
			Use: "set GROUP NAME=VALUE...", Short: "Change the settings of a group, which need not exist yet",
			Example: "  raftsman group config set orders-billing consumer.session.timeout.ms=1m\n  raftsman group config set orders-workers share.auto.offset.reset=earliest",
		}),
		(&configFlags{ofGroup: true}).alterCommand(parseResets, &cobra.Command{
			Use: "unset GROUP NAME...", Short: "Reset a group's settings to the brokers' values",
			Example: "  raftsman group config unset orders-billing consumer.session.timeout.ms",
		}))
}

// configFlags are shared by the commands for broker and group settings.
type configFlags struct {
	ofGroup bool
	kafka   cmdutil.KafkaFlags
	format  output.Format
	node    int32
}

func (c *configFlags) bind(cmd *cobra.Command) *cobra.Command {
	if c.ofGroup {
		cmd.Args = cmdutil.AtLeastOne("GROUP")
	} else {
		cmd.Flags().Int32Var(&c.node, "node", 0, "id of one node, whose own settings override those for all nodes (default: all nodes)")
	}
	cmd.ValidArgsFunction = func(cmd *cobra.Command, args []string, typed string) ([]string, cobra.ShellCompDirective) {
		if c.ofGroup && len(args) == 0 {
			return c.kafka.CompleteGroups(cmd, args, typed)
		}
		return c.names(), cobra.ShellCompDirectiveNoFileComp
	}
	c.kafka.Bind(cmd)
	c.format.Bind(cmd)
	return cmd
}

func (c *configFlags) names() []string {
	if c.ofGroup {
		return config.GroupNames()
	}
	return config.BrokerNames()
}

// resource returns whose settings are meant, and the arguments that name settings.
func (c *configFlags) resource(args []string) (clientutil.ConfigResource, []string) {
	if c.ofGroup {
		return clientutil.ConfigResource{Type: kmsg.ConfigResourceTypeGroupConfig, Name: args[0]}, args[1:]
	}
	r := clientutil.ConfigResource{Type: kmsg.ConfigResourceTypeBroker}
	if c.node != 0 {
		r.Name = fmt.Sprint(c.node)
	}
	return r, args
}

// checkNames refuses unknown settings, which Kafka's protocol would skip when it reads or resets them.
func (c *configFlags) checkNames(names []string) error {
	for _, name := range names {
		if slices.Contains(c.names(), name) {
			continue
		}
		hint, meant := "raftsman cluster config get --all lists them", suggest.NearestName(name, c.names())
		if c.ofGroup {
			hint = "raftsman group config get GROUP lists them"
		} else if synonyms := config.Synonyms(name); len(synonyms) > 0 {
			meant = synonyms[0].Name
		}
		if meant != "" {
			hint = "did you mean " + meant + "?"
		}
		return exitcode.Invalid(fmt.Errorf("unknown setting %q; %s", name, hint))
	}
	return nil
}

// nodes returns the running nodes that --node selects.
func (c *configFlags) nodes(ctx context.Context, cmd *cobra.Command, adm *kadm.Client) ([]int32, error) {
	brokers, err := adm.ListBrokers(ctx)
	switch ids := brokers.NodeIDs(); {
	case err != nil:
		return nil, fmt.Errorf("list the nodes: %w", err)
	case !cmd.Flags().Changed("node"):
		return ids, nil
	case !slices.Contains(ids, c.node):
		return nil, exitcode.Refusef("--node %d: the running nodes are %s", c.node, output.Numbers(ids))
	}
	return []int32{c.node}, nil
}
