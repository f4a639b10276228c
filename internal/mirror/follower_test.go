package mirror

import (
	"testing"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/mirror/offsets"
	"github.com/raftsman/raftsman/internal/mirror/source"
	"github.com/raftsman/raftsman/internal/replica"
	"github.com/raftsman/raftsman/internal/testkit/testetcd"
	"github.com/raftsman/raftsman/pkg/election"
)

func TestForcedRoundKeepsTheLastKnownEnds(t *testing.T) {
	t.Parallel()
	store, err := cluster.New(cluster.Options{Client: testetcd.Start(t).Client(t), Cluster: "standby"})
	if err != nil {
		t.Fatal(err)
	}
	defer store.Close()
	f := &follower{
		term:     &term{Service: &Service{opts: Options{Store: store, Replicas: new(replica.Manager)}}, fenced: store.Fenced(election.Token{})},
		name:     "m",
		offsets:  new(offsets.Follower),
		observed: observation{Ends: source.Ends{"a": {9}}},
	}
	v := viewWith(1)
	v.Mirrors["m"] = cluster.Mirror{ID: "M", Promote: &cluster.Promotion{Force: true}}
	f.runRound(t.Context(), v)
	if end, _ := f.observed.Ends.Of("a", 0); end != 9 || !f.freshUntil.IsZero() {
		t.Errorf("the source's end is %d, fresh until %v; want 9, and not fresh", end, f.freshUntil)
	}
}
