package replication

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/raftsman/raftsman/internal/model/featurelevel"
)

func TestMoveCredits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var c moveCredits
		check := func(written int64, learner uint64, want int64) {
			t.Helper()
			c.written.Add(written)
			if got := c.charge(learner, 100); got != want {
				t.Errorf("%d of 100 bytes are charged, want %d", got, want)
			}
		}
		check(500, 1, 100) // earlier writes are backlog
		check(130, 1, 0)
		check(0, 2, 100)
		check(0, 1, 70)
		check(0, 1, 100)
		time.Sleep(2 * stageIdle)
		check(500, 1, 100)
	})
}

// fetchWatcher calls back after each fetch.
type fetchWatcher struct {
	filed
	fetched func()
}

func (w *fetchWatcher) Stage(ctx context.Context, manifest []byte, fetch Fetch, progress func(done, total int64)) error {
	return w.filed.Stage(ctx, manifest, func(file int64, p []byte, off int64) (int, error) {
		defer w.fetched()
		return fetch(file, p, off)
	}, progress)
}

// After the third fetch, the group commits more than the learner lacks. Neither end throttles the rest.
func TestMoveKeepsUpWithWrites(t *testing.T) {
	t.Parallel()
	const rate = 80 // one fetch a second
	h := startHosts(t, StoreWAL, 2)
	var sending, receiving func() time.Duration
	h.up[1].moves.out, sending = counted(rate)
	h.up[2].moves.in, receiving = counted(rate)
	open := func(id int32, m StateMachine, l *list, initial ...uint64) *Group {
		h.up[id].Net().SetLevel(featurelevel.Merges)
		g, err := h.up[id].OpenGroup(GroupConfig{Replica: uint64(id) * 10, Name: "list", Initial: initial, StateMachine: m, Membership: l})
		if err != nil {
			t.Fatal(err)
		}
		h.lists[id], h.group[id] = l, g
		return g
	}
	source := new(filed)
	leader := open(1, source, &source.list, 10)
	for i := range 40 { // more than goes as entries
		h.propose(fmt.Sprint(i, strings.Repeat("x", 32<<10)))
	}
	var fetches, sentBefore atomic.Int64
	watcher := &fetchWatcher{fetched: func() {
		if fetches.Add(1) != 3 {
			return
		}
		sentBefore.Store(int64(sending()))
		if err := leader.Propose([]byte(strings.Repeat("y", 32<<10)), nil).Error(); err != nil {
			t.Error(err)
		}
	}}
	learner := open(2, watcher, &watcher.list)
	leader.SetTarget(Target{Epoch: 1, Generation: 2, Replicas: []uint64{10, 20}})
	eventually(t, "the new replica to be a voter", func() bool {
		voters, _ := learner.Members()
		return slices.Contains(voters, 20)
	})
	if before := time.Duration(sentBefore.Load()); fetches.Load() < 40 || before < 3*time.Second || sending() != before || receiving() != 3*time.Second {
		t.Errorf("in %d fetches the sender waited %v, of that %v before the write, and the receiver %v", fetches.Load(), sending(), before, receiving())
	}
}
