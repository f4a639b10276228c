package kafkacmd

import (
	"context"
	"fmt"
	"slices"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/base/exitcode"
	"github.com/raftsman/raftsman/internal/base/suggest"
	"github.com/raftsman/raftsman/internal/cli/cmdutil"
	"github.com/raftsman/raftsman/internal/cli/output"
	"github.com/raftsman/raftsman/internal/client/clientutil"
	"github.com/raftsman/raftsman/internal/model/config"
)

// NewClusterConfig returns the commands for broker settings.
func NewClusterConfig() *cobra.Command {
	return cmdutil.Group("config", "Show and change broker settings while the nodes run",
		configOf(kmsg.ConfigResourceTypeBroker).getCommand(&cobra.Command{
			Use: "get [NAME...]", Short: "Show the named broker settings, or those that are not at their default",
			Example: "  raftsman cluster config get\n  raftsman cluster config get log.retention.ms --node 1",
		}),
		configOf(kmsg.ConfigResourceTypeBroker).alterCommand(parseAssignments, &cobra.Command{
			Use: "set NAME=VALUE...", Short: "Change broker settings for all nodes, or for one",
			Example: "  raftsman cluster config set log.retention.ms=14d message.max.bytes=2MiB",
		}),
		configOf(kmsg.ConfigResourceTypeBroker).alterCommand(parseResets, &cobra.Command{
			Use: "unset NAME...", Short: "Remove broker settings that were set for all nodes, or for one",
			Example: "  raftsman cluster config unset log.retention.ms",
		}))
}

func newGroupConfig() *cobra.Command {
	return cmdutil.Group("config", "Show and change the settings of a share group, or of a group with group.protocol=consumer",
		configOf(kmsg.ConfigResourceTypeGroupConfig).getCommand(&cobra.Command{
			Use: "get GROUP [NAME...]", Short: "Show a group's settings",
			Example: "  raftsman group config get orders-billing",
		}),
		configOf(kmsg.ConfigResourceTypeGroupConfig).alterCommand(parseAssignments, &cobra.Command{
			Use: "set GROUP NAME=VALUE...", Short: "Change the settings of a group, which need not exist yet",
			Example: "  raftsman group config set orders-billing consumer.session.timeout.ms=1m\n  raftsman group config set orders-workers share.auto.offset.reset=earliest",
		}),
		configOf(kmsg.ConfigResourceTypeGroupConfig).alterCommand(parseResets, &cobra.Command{
			Use: "unset GROUP NAME...", Short: "Reset a group's settings to the brokers' values",
			Example: "  raftsman group config unset orders-billing consumer.session.timeout.ms",
		}))
}

func newTopicConfig() *cobra.Command {
	return cmdutil.Group("config", "Show and change a topic's settings",
		configOf(kmsg.ConfigResourceTypeTopic).getCommand(&cobra.Command{
			Use: "get TOPIC [NAME...]", Short: "Show a topic's settings, also those at their default, and where each comes from",
			Example: "  raftsman topic config get orders\n  raftsman topic config get orders retention.ms",
		}),
		configOf(kmsg.ConfigResourceTypeTopic).alterCommand(parseAssignments, &cobra.Command{
			Use: "set TOPIC NAME=VALUE...", Short: "Change a topic's settings",
			Example: "  raftsman topic config set orders retention.ms=30d max.message.bytes=2MiB",
		}),
		configOf(kmsg.ConfigResourceTypeTopic).alterCommand(parseResets, &cobra.Command{
			Use: "unset TOPIC NAME...", Short: "Reset a topic's settings to the brokers' values",
			Example: "  raftsman topic config unset orders retention.ms",
		}))
}

// configFlags are shared by the commands for broker, topic and group settings.
type configFlags struct {
	kind   kmsg.ConfigResourceType
	kafka  cmdutil.KafkaFlags
	format output.Format
	node   int32

	names    []string
	lists    string               // the command that shows all names
	operand  string               // the argument that names the resource; brokers have none
	complete cobra.CompletionFunc // of operand
}

func configOf(kind kmsg.ConfigResourceType) *configFlags {
	c := &configFlags{kind: kind, names: config.BrokerNames(), lists: "cluster config get --all"}
	switch kind {
	case kmsg.ConfigResourceTypeTopic:
		c.names, c.lists, c.operand, c.complete = config.TopicNames(), "topic config get TOPIC", "TOPIC", c.kafka.CompleteTopics
	case kmsg.ConfigResourceTypeGroupConfig:
		c.names, c.lists, c.operand, c.complete = config.GroupNames(), "group config get GROUP", "GROUP", c.kafka.CompleteGroups
	}
	return c
}

func (c *configFlags) ofBrokers() bool { return c.kind == kmsg.ConfigResourceTypeBroker }

func (c *configFlags) bind(cmd *cobra.Command) *cobra.Command {
	if !c.ofBrokers() {
		cmd.Args = cmdutil.AtLeastOne(c.operand)
	} else {
		cmd.Flags().Int32Var(&c.node, "node", 0, "id of one node, whose own settings override those for all nodes (default: all nodes)")
	}
	cmd.ValidArgsFunction = func(cmd *cobra.Command, args []string, typed string) ([]string, cobra.ShellCompDirective) {
		if !c.ofBrokers() && len(args) == 0 {
			return c.complete(cmd, args, typed)
		}
		return c.names, cobra.ShellCompDirectiveNoFileComp
	}
	c.kafka.Bind(cmd)
	c.format.Bind(cmd)
	return cmd
}

// resource returns whose settings are meant, and the arguments that name settings.
func (c *configFlags) resource(args []string) (clientutil.ConfigResource, []string) {
	if !c.ofBrokers() {
		return clientutil.ConfigResource{Type: c.kind, Name: args[0]}, args[1:]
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
		if slices.Contains(c.names, name) {
			continue
		}
		hint, meant := "raftsman "+c.lists+" lists them", suggest.NearestName(name, c.names)
		if synonyms := config.Synonyms(name); c.ofBrokers() && len(synonyms) > 0 {
			meant = synonyms[0].Name
		}
		if meant != "" {
			hint = "did you mean " + meant + "?"
		}
		return exitcode.Invalid(fmt.Errorf("unknown setting %q; %s", name, hint))
	}
	return nil
}

// locate checks that a topic exists. For brokers it returns the running nodes that --node selects.
func (c *configFlags) locate(ctx context.Context, cmd *cobra.Command, adm *kadm.Client, name string) ([]int32, error) {
	if c.kind == kmsg.ConfigResourceTypeTopic {
		_, err := cmdutil.TopicMetadata(ctx, adm, name)
		return nil, err
	}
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
