package backup

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/raftsman/raftsman/internal/testkit/testcluster"
	"github.com/raftsman/raftsman/internal/testkit/testwait"
	"github.com/raftsman/raftsman/pkg/node"
)

// TestGroupsWithoutCoordinator: a backup waits for groups that nobody coordinates, and
// does not leave them out.
func TestGroupsWithoutCoordinator(t *testing.T) {
	t.Parallel()
	ctx := t.Context()
	c := testcluster.Start(t, 2, func(cfg *node.Config) { cfg.Groups.TopicReplicationFactor = 1 })
	client := c.Client()
	adm := kadm.NewClient(client)
	if _, err := adm.CreateTopic(ctx, 1, -1, nil, "orders"); err != nil {
		t.Fatal(err)
	}
	var want []string
	offsets := make(kadm.Offsets)
	offsets.Add(kadm.Offset{Topic: "orders", At: 0, LeaderEpoch: -1})
	for i := range 20 {
		name := fmt.Sprintf("group-%02d", i)
		want = append(want, name)
		testwait.True(t, "a commit", func() bool { return adm.CommitAllOffsets(ctx, name, offsets) == nil })
	}
	backup := creator{src: newSource(client), opts: CreateOptions{LeaderWait: patience}}
	groups := func(ctx context.Context) (names []string, err error) {
		m := Manifest{Topics: []Topic{{Name: "orders", Partitions: make([]Partition, 1)}}}
		err = backup.groups(ctx, &m)
		for _, g := range m.Groups {
			names = append(names, g.Group)
		}
		return names, err
	}
	c.Stop(2)
	testwait.True(t, "partitions without a leader", func() bool {
		topics, err := adm.ListTopics(ctx, "__consumer_offsets")
		return err == nil && slices.ContainsFunc(topics["__consumer_offsets"].Partitions.Sorted(), func(p kadm.PartitionDetail) bool { return p.Leader < 0 })
	})
	short, cancel := context.WithTimeout(ctx, 3*time.Second)
	defer cancel()
	if got, err := groups(short); err == nil {
		t.Errorf("%d of %d groups were all, while some had no coordinator", len(got), len(want))
	}
	c.Restart(2)
	if got, err := groups(ctx); err != nil || !slices.Equal(got, want) {
		t.Errorf("%q, %v", got, err)
	}
}
