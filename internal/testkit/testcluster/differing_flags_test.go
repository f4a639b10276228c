package testcluster

import (
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/raftsman/raftsman/internal/testkit/testwait"
	"github.com/raftsman/raftsman/pkg/node"
)

func TestOffsetsAreKeptByTheLongestRetention(t *testing.T) {
	t.Parallel()
	var lowered atomic.Bool
	o := startOperated(t, 3, ShortLease, func(cfg *node.Config) {
		cfg.Groups.TopicPartitions, cfg.Groups.OffsetsRetention, cfg.Groups.OffsetsRetentionCheck = 1, time.Second, 200*time.Millisecond
		if cfg.NodeID == 3 && !lowered.Load() {
			cfg.Groups.OffsetsRetention = -1
		}
	})
	o.createTopic("t", 1)
	admin := o.admin(t)
	testwait.For(t, "a commit", func() error {
		return admin.CommitAllOffsets(t.Context(), "g", kadm.Offsets{"t": {0: {Topic: "t", At: 0, LeaderEpoch: -1}}})
	})
	kept := func() (found bool) {
		testwait.For(t, "the offsets", func() error {
			offsets, err := admin.FetchOffsets(t.Context(), "g")
			_, found = offsets.Lookup("t", 0)
			return err
		})
		return found
	}
	o.awaitFinding(t, 1, "flags-differ", "--offsets-retention differs: it is 0 on node 3")
	o.await(1, "cluster health", 0)

	o.Stop(3) // its flag still counts, also after the others have restarted
	for _, id := range []int32{1, 2} {
		pass(t, 3*time.Second)
		o.Stop(id)
		o.Restart(id)
	}
	kept()
	if pass(t, 10*time.Second); !kept() {
		t.Fatal("the offset has expired, although node 3 keeps it")
	}
	o.awaitFinding(t, 1, "flags-differ", "0 on node 3")

	lowered.Store(true)
	o.Restart(3)
	testwait.True(t, "the offset to expire", func() bool { return !kept() })
}
