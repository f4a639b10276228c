package backup

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/raftsman/raftsman/internal/testkit/testcluster"
	"github.com/raftsman/raftsman/internal/testkit/testwait"
)

func TestFactorOfAMovingTopic(t *testing.T) {
	t.Parallel()
	ctx, c := t.Context(), testcluster.Start(t, 2, nil)
	adm := kadm.NewClient(c.Client())
	_, err := adm.CreateTopic(ctx, 1, 1, nil, "orders")
	noError(t, err)
	var replicas []int32
	awaitReplicas := func(n int) {
		testwait.True(t, "the replicas", func() bool {
			topics, _ := newSource(c.Client()).topics(ctx)
			replicas = topics["orders"].Partitions[0].Replicas
			return len(replicas) == n
		})
	}
	awaitReplicas(1)
	c.Network.Cut(1, 2) // the move cannot finish
	_, err = adm.AlterPartitionAssignments(ctx, kadm.AlterPartitionAssignmentsReq{"orders": {0: {3 - replicas[0]}}})
	noError(t, err)
	awaitReplicas(2)

	m, err := Create(ctx, tempPlace(t), c.Client(), CreateOptions{})
	noError(t, err)
	if got := m.Topics[0].ReplicationFactor; got != 1 {
		t.Errorf("replication factor %d, want 1", got)
	}
}
