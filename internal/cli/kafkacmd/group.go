package kafkacmd

import (
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/raftsman/raftsman/internal/cli/cmdutil"
	"github.com/raftsman/raftsman/internal/cli/exitcode"
	"github.com/raftsman/raftsman/internal/cli/output"
	"github.com/raftsman/raftsman/internal/dial"
	"github.com/raftsman/raftsman/internal/kafka/clientutil"
	"github.com/raftsman/raftsman/internal/progress"
	"github.com/raftsman/raftsman/internal/suggest"
)

// groupInfo is what is known of a consumer group.
type groupInfo struct {
	Group        string `json:"group"`
	State        string `json:"state"`
	ProtocolType string `json:"protocol_type"`
	Coordinator  int32  `json:"coordinator"`
	GroupType    string `json:"group_type"` // classic, consumer or share
}

// listedGroup is a consumer group in a list. Its lag is that of all partitions of the topics
// for which it has committed an offset; null where a partition's end is not known.
type listedGroup struct {
	groupInfo
	Lag      *int64            `json:"lag"`
	Progress *progress.Summary `json:"progress,omitempty"`
}

func NewGroup() *cobra.Command {
	return cmdutil.Group("group", "List consumer and share groups, reset their offsets, and delete them",
		newGroupList(), newGroupDescribe(), newGroupReset(), newGroupRedrive(), newGroupConfig(), newGroupDelete(), newGroupDeleteOffsets())
}

func newGroupList() *cobra.Command {
	var (
		kafka  cmdutil.KafkaFlags
		view   output.View
		states []string
	)
	cmd := &cobra.Command{
		Use:   "list",
		Short: "List the consumer and share groups and their lag",
		Long:  "Lists the consumer and share groups. " + verdictHelp,
		Example: `  raftsman group list
  raftsman group list --state Empty -o json`,
		Args: cmdutil.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return view.Run(cmd, kafka.LookWith(cmd, func(ctx context.Context, adm *kadm.Client, client *kgo.Client) (output.Frame, error) {
				listed, err := clientutil.ListGroups(ctx, client, states...)
				if err != nil {
					return output.Frame{}, fmt.Errorf("list groups: %w", err)
				}
				groups, typeOf := []listedGroup{}, clientutil.GroupTypes(ctx, client)
				for _, g := range listed.Sorted() {
					groups = append(groups, listedGroup{groupInfo: groupInfo{g.Group, g.State, g.ProtocolType, g.Coordinator, typeOf(g.Group)}})
				}
				addLags(ctx, adm, groups, typeOf)
				addVerdicts(ctx, client, groups)
				return output.Frame{Value: groups, Table: func(w io.Writer) { verdictTable(w, groups) }}, nil
			}), nil)
		},
	}
	cmd.Flags().StringSliceVar(&states, "state", nil, "only groups in these states: Stable, Empty, PreparingRebalance, CompletingRebalance, Reconciling")
	cmdutil.CompleteFlag(cmd, "state", cobra.FixedCompletions([]string{"Stable", "Empty", "PreparingRebalance", "CompletingRebalance", "Reconciling"}, cobra.ShellCompDirectiveNoFileComp))
	kafka.Bind(cmd)
	view.Bind(cmd)
	return cmd
}

// knownGroup describes a group that must exist.
func knownGroup(ctx context.Context, adm *kadm.Client, name string) (clientutil.Group, error) {
	g, err := clientutil.DescribeGroup(ctx, adm, name)
	switch {
	case errors.Is(err, kerr.GroupIDNotFound):
		return g, unknownGroup(ctx, adm, name)
	case err != nil:
		return g, fmt.Errorf("describe group %q: %w", name, clientutil.Explain(err, g.ErrMessage))
	}
	return g, nil
}

var errNoGroup = errors.New("does not exist")

// unknownGroup says that there is no such group, and which one may be meant.
func unknownGroup(ctx context.Context, adm *kadm.Client, name string) error {
	if near := suggest.NearestName(name, groupsToSuggest(ctx, adm)); near != "" {
		return exitcode.Refusef("group %q %w; did you mean %q? raftsman group list shows all", name, errNoGroup, near)
	}
	return exitcode.Refusef("group %q %w; raftsman group list shows all", name, errNoGroup)
}

// groupsToSuggest lists the groups of the nodes that respond, and leaves time for the command's work.
func groupsToSuggest(ctx context.Context, adm *kadm.Client) []string {
	ctx, cancel := dial.WithTimeout(ctx, cmdutil.BrokerTimeout)
	defer cancel()
	listed, _ := adm.ListGroups(ctx) // a suggestion is optional
	return listed.Groups()
}

func hasMembers(name string) error {
	return exitcode.Refusef("group %q has members: stop them first (raftsman group describe %s shows them)", name, suggest.Operand(name))
}

func notShareGroup(name string) error {
	return exitcode.Refusef("group %q is a consumer group, not a share group: choose another name, or delete it first", name)
}

// confirmGroupDeletion asks only about a group that exists, and otherwise returns errNoGroup.
func confirmGroupDeletion(cmd *cobra.Command, kafka *cmdutil.KafkaFlags, confirm *cmdutil.Confirmation, name string) error {
	err := kafka.Admin(cmd, func(ctx context.Context, adm *kadm.Client) error {
		_, err := knownGroup(ctx, adm, name)
		return err
	})
	if err != nil {
		return err
	}
	return confirm.Confirm(cmd, fmt.Sprintf("Delete group %q and all its offsets?", name))
}

func newGroupDelete() *cobra.Command {
	var (
		kafka    cmdutil.KafkaFlags
		tolerant bool
		confirm  cmdutil.Confirmation
		format   output.Format
	)
	cmd := &cobra.Command{
		Use:     "delete NAME",
		Short:   "Delete a group without members and all its offsets",
		Example: "  raftsman group delete orders-billing",
		Args:    cmdutil.ExactArgs("NAME"),
		RunE: func(cmd *cobra.Command, args []string) error {
			if !confirm.Given() {
				err := confirmGroupDeletion(cmd, &kafka, &confirm, args[0])
				if errors.Is(err, errNoGroup) && tolerant {
					absent := deleted{Name: args[0]}
					return output.Render(cmd, format, absent, absent.table)
				}
				if err != nil {
					return err
				}
			}
			return kafka.Admin(cmd, func(ctx context.Context, adm *kadm.Client) error {
				switch err := clientutil.DeleteGroup(ctx, adm, args[0]); {
				case errors.Is(err, kerr.GroupIDNotFound) && tolerant:
					return output.Render(cmd, format, deleted{args[0], false}, deleted{args[0], false}.table)
				case errors.Is(err, kerr.GroupIDNotFound):
					return unknownGroup(ctx, adm, args[0])
				case errors.Is(err, kerr.NonEmptyGroup):
					return hasMembers(args[0])
				case err != nil:
					return fmt.Errorf("delete group %q: %w", args[0], err)
				}
				return output.Render(cmd, format, deleted{args[0], true}, deleted{args[0], true}.table)
			})
		},
	}
	confirm.Bind(cmd)
	cmd.Flags().BoolVar(&tolerant, "if-exists", false, "succeed if there is no such group")
	cmd.ValidArgsFunction = kafka.CompleteGroups
	kafka.Bind(cmd)
	format.Bind(cmd)
	return cmd
}
