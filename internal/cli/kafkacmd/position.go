package kafkacmd

import (
	"context"
	"fmt"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/raftsman/raftsman/internal/base/exitcode"
	"github.com/raftsman/raftsman/internal/base/units"
	"github.com/raftsman/raftsman/internal/cli/cmdutil"
	"github.com/raftsman/raftsman/internal/client/clientutil"
)

var completeWhere = cobra.FixedCompletions([]string{"start", "end", "@-1h\tan hour ago"}, cobra.ShellCompDirectiveNoFileComp|cobra.ShellCompDirectiveNoSpace)

// readWhere also says which instant a time was taken for.
func readWhere(cmd *cobra.Command, flag, text string) (clientutil.Where, error) {
	where, err := clientutil.ParseWhere(flag, text, time.Now())
	if err != nil {
		return where, exitcode.Invalid(err)
	}
	if where.Kind == clientutil.ToTime {
		noteInstant(cmd, flag, time.UnixMilli(where.Millis))
	}
	return where, nil
}

func noteInstant(cmd *cobra.Command, flag string, t time.Time) {
	fmt.Fprintf(cmd.ErrOrStderr(), "note: %s is %s\n", flag, units.FormatInstant(t))
}

// limitsOf suggests a name for a topic that does not exist.
func limitsOf(ctx context.Context, adm *kadm.Client, to clientutil.Where, topics []string) (clientutil.Limits, error) {
	for _, topic := range topics {
		if _, err := cmdutil.TopicMetadata(ctx, adm, topic); err != nil {
			return clientutil.Limits{}, err
		}
	}
	return clientutil.LimitsOf(ctx, adm, to, topics)
}
