package delivery

import (
	"errors"
	"testing"

	"github.com/raftsman/raftsman/internal/model/share"
	"github.com/raftsman/raftsman/internal/replica/partition"
)

func TestRedriveNeedsItsLevel(t *testing.T) {
	r, result := newRig(t, nil), make(chan error, 1)
	g, _, _ := stateOf(r.p, "g")
	r.p.Shares().Commit(0, share.Change{Op: share.Redrive, Group: "g", Epoch: g.Epoch, Redrives: share.Redrives{Count: 1}}, func(err error) { result <- err })
	if err := <-result; !errors.Is(err, partition.ErrNotTaken) {
		t.Errorf("at level 6: %v", err)
	}
}
