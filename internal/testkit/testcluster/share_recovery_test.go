package testcluster

import (
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/raftsman/raftsman/internal/client/clientutil"
	"github.com/raftsman/raftsman/internal/testkit/testwait"
)

func TestRecoveryToBeforeTheFirstFetchSkipsNothing(t *testing.T) {
	t.Parallel()
	s := startSharded(t, 3)
	s.create("q", 1)
	s.write("q", 2)
	p := s.probeState("q")
	testwait.For(t, "a group without a start", func() error {
		return clientutil.SetShareOffsets(t.Context(), s.client, "g", kadm.Offsets{"q": {0: {At: -1}}})
	})
	s.write("q", 1)
	s.awaitApplied(3, "q")
	shard := s.assignment("q", 0).Shard
	for _, id := range []int32{3, 1, 2} { // node 3 cannot know whether the others have served a fetch
		s.Stop(id)
	}
	s.launch(3)
	s.recoverShard(3, "q", shard)
	s.write("q", 1)
	if got := p.take([]int32{3}); !slices.Equal(got, []int64{2, 3}) {
		t.Errorf("acquired %v, want all that was written since the group joined", got)
	}
}
