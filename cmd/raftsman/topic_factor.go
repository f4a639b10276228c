package main

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/raftsman/raftsman/internal/cluster/health"
	"github.com/raftsman/raftsman/internal/kafka/config"
)

// alterFactor asks for another replication factor.
func alterFactor(ctx context.Context, adm *kadm.Client, topic string, factor int16, check bool) error {
	change := kadm.AlterConfig{Op: kadm.SetConfig, Name: config.ReplicationFactor, Value: new(strconv.Itoa(int(factor)))}
	return alterTopic(ctx, adm, topic, []kadm.AlterConfig{change}, 0, check)
}

// awaitFactor waits until each partition has so many replicas in sync.
func awaitFactor(ctx context.Context, adm *kadm.Client, topic string, factor int) error {
	poll := time.NewTicker(opPoll)
	defer poll.Stop()
	for {
		details, err := adm.ListTopics(ctx, topic)
		partitions := details[topic].Partitions.Sorted()
		if err == nil && len(partitions) > 0 && !slices.ContainsFunc(partitions, func(p kadm.PartitionDetail) bool { return len(p.Replicas) != factor || len(p.ISR) != factor }) {
			return nil
		}
		select {
		case <-ctx.Done():
			return exitError{exitUnfinished, fmt.Errorf("the replicas of %s are still changing, and that goes on; see it: raftsman ops list", topic)}
		case <-poll.C:
		}
	}
}

// warnOfPairs says what two replicas mean.
func warnOfPairs(cmd *cobra.Command, topic string, factor int) {
	if factor == 2 {
		fmt.Fprintf(cmd.ErrOrStderr(), "warning: a majority of two replicas is both, so %s takes no records while either node is down, also for a restart; use three: raftsman topic alter %[1]s --replication-factor 3\n", topic)
	}
}

// warnBeforeDrain names the partitions that would stop with a node. It is silent if it can't tell.
func (f *opFlags) warnBeforeDrain(cmd *cobra.Command, node string) {
	id, err := strconv.ParseInt(node, 10, 32)
	var partitions []health.Partition
	if err != nil || f.to.call(cmd, http.MethodGet, "/partitions?node="+node, nil, &partitions) != nil {
		return
	}
	partitions = slices.DeleteFunc(partitions, func(p health.Partition) bool {
		others := slices.DeleteFunc(slices.Clone(p.Replicas), func(n int32) bool { return n == int32(id) || slices.Contains(p.Offline, n) })
		return len(others) > len(p.Replicas)/2
	})
	if len(partitions) > 0 {
		fmt.Fprintf(cmd.ErrOrStderr(), "warning: without node %d, %s no majority (first: %s, with %d replicas), and will take no records while it is stopped\n",
			id, plural(len(partitions), "partition has", "partitions have"), partitions[0].TP(), len(partitions[0].Replicas))
	}
}
