package mirror

import (
	"context"
	"testing"
	"time"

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

func TestOldViewsAreNoFindings(t *testing.T) {
	for err, want := range map[error]int{nil: 0, cluster.ErrConflict: 0, cluster.ErrTopicUnknown: 0, context.DeadlineExceeded: 1} {
		var r round
		if r.failed("code", "a", err); len(r.result.Findings) != want {
			t.Errorf("%v: %v", err, r.result.Findings)
		}
	}
}

func TestObservationEndsWithItsMirror(t *testing.T) {
	stopped := false
	f := &follower{id: "M", stop: func() { stopped = true }, meter: meter{samples: []sample{{1, 2, 3}}}}
	term := &term{followers: map[string]*follower{"m": f}}
	check := func(left time.Duration, sourceError string, fresh bool) {
		t.Helper()
		f.freshUntil, f.observed.SourceError = time.Now().Add(left), sourceError
		if o, _ := term.lastRound("m"); o.Fresh != fresh || o.Gain != 3 {
			t.Errorf("got %+v", o)
		}
	}
	check(time.Hour, "", true)
	check(time.Hour, "down", false)
	check(0, "", false)
	term.supervise(t.Context(), nil, new(cluster.View))
	if o, _ := term.lastRound("m"); !stopped || o.Rate != nil {
		t.Error("a deleted mirror is still followed")
	}
}
