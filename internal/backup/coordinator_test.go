package backup

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/raftsman/raftsman/internal/base/dial"
	"github.com/raftsman/raftsman/internal/client/clientutil"
	"github.com/raftsman/raftsman/internal/testkit/expect"
	"github.com/raftsman/raftsman/internal/testkit/testwait"
)

func TestOffsetsAreReadAfterTheirCoordinatorStops(t *testing.T) {
	t.Parallel()
	ctx, c := t.Context(), start(t)
	src := newSource(c.Client(dial.FollowCoordinators()))
	expect.That(src.adm.CreateTopic(ctx, 1, 3, nil, "t")).Is(t, expect.Any, nil)
	testwait.For(t, "the share group", func() error {
		return clientutil.SetShareOffsets(ctx, src.client, "q", kadm.Offsets{"t": {0: {}}})
	})
	described, err := src.adm.DescribeShareGroups(ctx, "q")
	expect.NoError(t, err)
	c.Stop(described["q"].Coordinator.NodeID)
	got, err := src.shareOffsets(ctx, []string{"q"}, map[string]int{"t": 1}, patience)
	if o, found := got["q"].At.Lookup("t", 0); err != nil || !found || o.At != 0 {
		t.Errorf("got %+v, %v", o, err)
	}
}
