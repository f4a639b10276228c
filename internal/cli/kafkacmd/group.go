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

	"github.com/raftsman/raftsman/internal/base/dial"
	"github.com/raftsman/raftsman/internal/base/exitcode"
	"github.com/raftsman/raftsman/internal/base/suggest"
	"github.com/raftsman/raftsman/internal/cli/cmdutil"
	"github.com/raftsman/raftsman/internal/cli/output"
	"github.com/raftsman/raftsman/internal/client/clientutil"
	"github.com/raftsman/raftsman/internal/model/progress"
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
// that it reads; null where that of a partition is not known.
type listedGroup struct {
	groupInfo
	Lag      *int64            `json:"lag"`
	Progress *progress.Summary `json:"progress,omitempty"`

	reports []progress.Topic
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
				addVerdicts(ctx, client, groups)
				addLags(ctx, adm, groups, typeOf)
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
