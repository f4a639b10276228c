package kafkacmd

import (
	"context"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/raftsman/raftsman/internal/cli/cmdutil"
	"github.com/raftsman/raftsman/internal/client/clientutil"
)

var completeWhere = cobra.FixedCompletions([]string{"start", "end", "@-1h\tan hour ago"}, cobra.ShellCompDirectiveNoFileComp|cobra.ShellCompDirectiveNoSpace)

// limitsOf suggests a name for a topic that does not exist.
func limitsOf(ctx context.Context, adm *kadm.Client, to clientutil.Where, topics []string) (clientutil.Limits, error) {
	for _, topic := range topics {
		if _, err := cmdutil.TopicMetadata(ctx, adm, topic); err != nil {
			return clientutil.Limits{}, err
		}
	}
	return clientutil.LimitsOf(ctx, adm, to, topics)
}
