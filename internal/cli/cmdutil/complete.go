package cmdutil

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"
	"unicode"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/raftsman/raftsman/internal/base/textio"
	"github.com/raftsman/raftsman/internal/client/profile"
	"github.com/raftsman/raftsman/internal/cluster/health"
	"github.com/raftsman/raftsman/internal/httpapi"
)

// completeTimeout is short: a person waits with a finger on the tab key.
const completeTimeout = time.Second

// complete offers what a node names; nothing when none answers.
func complete[T any](h *HTTPFlags, cmd *cobra.Command, args []string, path string, name func(T) string) ([]string, cobra.ShellCompDirective) {
	const none = cobra.ShellCompDirectiveNoFileComp
	if len(args) > 0 {
		return nil, none
	}
	ctx, cancel := context.WithTimeout(context.Background(), completeTimeout)
	defer cancel()
	cmd.SetContext(withConnection(ctx, cmd))
	var list []T
	if err := h.GetJSON(cmd, path, &list); err != nil {
		return nil, none
	}
	var names []string
	for _, one := range list {
		names = append(names, name(one))
	}
	return completable(slices.Compact(names)), none
}

// complete offers what the cluster names through the Kafka protocol; nothing when
// it does not answer.
func (k *KafkaFlags) complete(cmd *cobra.Command, args []string, list func(ctx context.Context, adm *kadm.Client) ([]string, error)) (names []string, _ cobra.ShellCompDirective) {
	const none = cobra.ShellCompDirectiveNoFileComp
	if len(args) > 0 {
		return nil, none
	}
	ctx, cancel := context.WithTimeout(context.Background(), completeTimeout)
	defer cancel()
	cmd.SetContext(withConnection(ctx, cmd))
	err := k.Admin(cmd, func(ctx context.Context, adm *kadm.Client) (err error) {
		names, err = list(ctx, adm)
		return err
	})
	if err != nil {
		return nil, none
	}
	slices.Sort(names)
	return completable(slices.DeleteFunc(names, func(name string) bool { return strings.Contains(name, "\t") })), none
}

// completable keeps the names that are one plain shell word, since not every shell's script quotes
// them. What follows a tab is a description.
func completable(entries []string) (safe []string) {
	for _, entry := range entries {
		name, description, described := strings.Cut(entry, "\t")
		if name == "" || strings.HasPrefix(name, "_activeHelp_") || strings.ContainsFunc(name, func(r rune) bool {
			return !unicode.IsLetter(r) && !unicode.IsDigit(r) && !strings.ContainsRune("_@%+=:,./-", r)
		}) {
			continue
		}
		if described {
			name += "\t" + textio.Printable(description)
		}
		safe = append(safe, name)
	}
	return safe
}

// CompleteProfiles offers the named profiles.
func CompleteProfiles(_ *cobra.Command, args []string, _ string) (names []string, _ cobra.ShellCompDirective) {
	if len(args) == 0 {
		names, _ = profile.UserStore().Names() // without them nothing is offered
	}
	return names, cobra.ShellCompDirectiveNoFileComp
}

func (k *KafkaFlags) CompleteTopics(cmd *cobra.Command, args []string, _ string) ([]string, cobra.ShellCompDirective) {
	return k.complete(cmd, args, func(ctx context.Context, adm *kadm.Client) ([]string, error) {
		topics, err := adm.ListTopics(ctx)
		return topics.Names(), err
	})
}

func (h *HTTPFlags) CompleteNodes(cmd *cobra.Command, args []string, _ string) ([]string, cobra.ShellCompDirective) {
	return complete(h, cmd, args, "/nodes", func(n health.Node) string { return fmt.Sprintf("%d\t%s, %s", n.Node.Node, n.HTTP, NodeState(n)) })
}

func (h *HTTPFlags) CompleteTopics(cmd *cobra.Command, _ []string, _ string) ([]string, cobra.ShellCompDirective) {
	return complete(h, cmd, nil, "/partitions", func(p health.Partition) string { return p.Topic })
}

func (h *HTTPFlags) CompletePartitions(cmd *cobra.Command, args []string, _ string) ([]string, cobra.ShellCompDirective) {
	return complete(h, cmd, args, "/partitions", func(p health.Partition) string { return p.TP().String() })
}

// CompleteShards offers the numbers of the shards.
func (h *HTTPFlags) CompleteShards(cmd *cobra.Command, args []string, _ string) ([]string, cobra.ShellCompDirective) {
	names, directive := complete(h, cmd, args, "/partitions", func(p health.Partition) string { return fmt.Sprint(p.Shard) })
	return slices.DeleteFunc(names, func(name string) bool { return name == "0" }), directive
}

func (h *HTTPFlags) CompleteOps(cmd *cobra.Command, args []string, _ string) ([]string, cobra.ShellCompDirective) {
	return complete(h, cmd, args, "/ops", func(o httpapi.Operation) string { return o.ID + "\t" + health.Title(o.Op) + ", " + OpState(o) })
}

// CompleteFlag completes a flag's value.
func CompleteFlag(cmd *cobra.Command, flag string, f cobra.CompletionFunc) {
	err := cmd.RegisterFlagCompletionFunc(flag, func(cmd *cobra.Command, _ []string, typed string) ([]string, cobra.ShellCompDirective) {
		return f(cmd, nil, typed)
	})
	if err != nil {
		panic(fmt.Sprintf("BUG: completion of --%s: %v", flag, err))
	}
}

// CompleteGroups offers the groups that there are.
func (k *KafkaFlags) CompleteGroups(cmd *cobra.Command, args []string, _ string) ([]string, cobra.ShellCompDirective) {
	return k.complete(cmd, args, func(ctx context.Context, adm *kadm.Client) ([]string, error) {
		listed, err := adm.ListGroups(ctx)
		return listed.Groups(), err
	})
}
