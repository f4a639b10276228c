package kafkacmd

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/raftsman/raftsman/internal/base/exitcode"
	"github.com/raftsman/raftsman/internal/cli/cmdutil"
)

// awaitFactor waits until each partition has so many replicas in sync.
func awaitFactor(ctx context.Context, adm *kadm.Client, topic string, factor int, timeout time.Duration) error {
	if timeout > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, timeout)
		defer cancel()
	}
	poll := time.NewTicker(cmdutil.PollInterval)
	defer poll.Stop()
	for {
		details, err := adm.ListTopics(ctx, topic)
		partitions := details[topic].Partitions.Sorted()
		if err == nil && len(partitions) > 0 && !slices.ContainsFunc(partitions, func(p kadm.PartitionDetail) bool { return len(p.Replicas) != factor || len(p.ISR) != factor }) {
			return nil
		}
		select {
		case <-ctx.Done():
			return exitcode.With(exitcode.Unfinished, fmt.Errorf("the replicas of %s are still changing; to follow that: raftsman ops list", topic))
		case <-poll.C:
		}
	}
}

// warnOfPairs says what two replicas mean.
func warnOfPairs(cmd *cobra.Command, topic string, factor int) {
	if factor == 2 {
		fmt.Fprintf(cmd.ErrOrStderr(), "warning: a majority of two replicas is both, so %s takes no records while either node is down, also for a restart; use three: raftsman topic set %[1]s --replication-factor 3\n", topic)
	}
}
