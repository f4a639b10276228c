package deadletter

import (
	"errors"
	"testing"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/delivery"
	"github.com/raftsman/raftsman/internal/model/config"
	"github.com/raftsman/raftsman/internal/model/share"
	"github.com/raftsman/raftsman/internal/replica/partition"
	"github.com/raftsman/raftsman/internal/testkit/expect"
	"github.com/raftsman/raftsman/internal/testkit/replicatest"
	"github.com/raftsman/raftsman/internal/testkit/testetcd"
)

func TestDiscardNeedsConfirmationFromEtcd(t *testing.T) {
	client := testetcd.Start(t).Client(t)
	store, err := cluster.New(cluster.Options{Client: client, Cluster: "test"})
	expect.NoError(t, err)
	defer store.Close()
	expect.That(store.EnsureMeta(t.Context())).Is(t, expect.Any, nil)
	_, p := replicatest.LeadingManager(t)
	w := Writer{opts: Options{Store: store, Delivery: delivery.New(delivery.Options{})}}
	f := func(stored string, wantCommit bool) {
		t.Helper()
		if stored != "" {
			expect.That(client.Put(t.Context(), "/raftsman/test/"+cluster.GroupConfigKey("g"), stored)).Is(t, expect.Any, nil)
		}
		err := w.discard(t.Context(), origin{p, "g"}, 0, &share.Group{Name: "g"}, []share.Range{{End: 1, Status: share.Rejected}})
		// The partition's feature level has no share groups, so a commit shows as ErrNotTaken.
		if errors.Is(err, partition.ErrNotTaken) != wantCommit || errors.As(err, new(problem)) == wantCommit {
			t.Errorf("got %v, want a commit: %t", err, wantCommit)
		}
	}
	f("", true)
	f(`{"config":{"`+config.DeadLetterTopic+`":" "}}`, true)
	f(`{"config":{"`+config.DeadLetterTopic+`":"letters"}}`, false)
	f("malformed", false)
}
