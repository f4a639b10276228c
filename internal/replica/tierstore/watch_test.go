package tierstore

import (
	"context"
	"errors"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/storage/objstore/faulty"
	"github.com/raftsman/raftsman/internal/testkit/testwait"
)

const idA, idB = "aaaaaaaa-0000-4000-8000-000000000000", "bbbbbbbb-0000-4000-8000-000000000000"

// signalled reports whether a task was woken since the last call.
func signalled(t task) bool {
	select {
	case <-t.wake:
		return true
	default:
		return false
	}
}

// storeWith returns a store with the given marker, or none for "".
func (r *rig) storeWith(marker string) *faulty.Store {
	store := newStore()
	if marker != "" {
		r.must(store.Put(r.Context(), "c/store", []byte(marker)))
	}
	return store
}

func TestRegistrationFollowsTheMarker(t *testing.T) {
	r, changes := newRig(t), 0
	r.set("tiered-storage", cluster.TieredStorage{ID: idA, Nodes: []int32{1}})
	store := r.storeWith(idA)
	s := r.node(1, store)
	s.opts.Changed = func() { changes++ }
	verify := func(id string, ok, rereads bool) {
		t.Helper()
		if err := s.Verify(t.Context(), id); (err == nil) != ok || signalled(s.watching) != rereads {
			t.Errorf("%v; want success %t, and another reading %t", err, ok, rereads)
		}
	}
	stopped, cancel := context.WithCancel(t.Context())
	cancel()
	_, _ = s.watch(stopped, r.metadata.View())
	_, _ = s.watch(t.Context(), &cluster.View{})
	if _, problem := s.Registration(); problem != cluster.ErrStorePending.Error() {
		t.Errorf("before the first reading: %q", problem)
	}
	verify(idB, false, false)
	verify(idA, true, true)
	r.registers(s, idA, "")
	verify(idA, true, false)
	verify(idB, false, false)
	r.must(store.Put(t.Context(), "c/store", []byte(idB)))
	verify(idA, false, true)
	r.set("tiered-storage", cluster.TieredStorage{ID: idB})
	if r.registers(s, idB, ""); changes != 2 {
		t.Errorf("%d changes were announced, want 2", changes)
	}

	// An outage keeps only an id that is still the cluster's.
	store.Set(faulty.Faults{Down: true})
	r.set("tiered-storage", cluster.TieredStorage{ID: idA})
	r.registers(s, "", "store is up")
	r.set("tiered-storage", nil)
	r.registers(r.node(2, store), "", "store is up")
	r.registers(r.node(2, r.storeWith("?")), "", "corrupt")
	old := *r.metadata.View()
	old.Level.Level = 5
	_, _ = s.watch(t.Context(), &old)
	if _, problem := s.Registration(); !strings.Contains(problem, "feature level") || changes != 4 {
		t.Errorf("%q after %d changes", problem, changes)
	}
}

func TestSpareCountsOnlyBesideAValidMarker(t *testing.T) {
	r := newRig(t)
	for marker, want := range map[string]string{"": "missing", strings.ToUpper(idA): "corrupt", idA + strings.Repeat(" ", maxMarkerBytes): "corrupt"} {
		store := r.storeWith(marker)
		r.must(store.Put(t.Context(), "c/store-"+idA, []byte(idA)))
		if err := r.node(1, store).Verify(t.Context(), idA); !isMismatch(err) || !strings.Contains(err.Error(), want) {
			t.Errorf("marker %q: %v, want %s", marker, err, want)
		}
	}
	store := r.storeWith(idB)
	store.Set(faulty.Faults{Suffix: idA, Down: true})
	if err := r.node(1, store).Verify(t.Context(), idA); err == nil || isMismatch(err) {
		t.Errorf("with an unreadable spare: %v", err)
	}
}

func TestRunEstablishesSharesAndPurges(t *testing.T) {
	r, store := newRig(t), newStore()
	r.node(2, nil).Run(t.Context()) // returns at once
	s := r.node(1, store)
	if id, err := s.Shared(); id != "" || !errors.Is(err, cluster.ErrStorePending) {
		t.Errorf("before the marker exists: %q, %v", id, err)
	}
	if !signalled(s.writing) || !signalled(s.purges) {
		t.Error("an election does not start the controller's work")
	}
	store.Set(faulty.Faults{Down: true})
	var running sync.WaitGroup
	t.Cleanup(running.Wait)
	running.Go(func() { s.Run(t.Context()) })
	testwait.True(t, "retries", func() bool { return store.Counts().Reads > 2 })
	store.Heal()
	testwait.True(t, "a shared store", func() bool { id, _ := s.Shared(); return id != "" && id == s.ID() })
	old := cluster.Tombstone{Topic: "t", Deleted: time.Now().AddDate(0, -1, 0), Tiered: true}
	r.must(store.Put(t.Context(), "c/a/0/1.log", []byte{1}))
	r.set("deleted/a", old)
	testwait.True(t, "the purge", func() bool { return s.Purged("a", old) })
	r.set("nodes/2", cluster.Node{Node: 2, Incarnation: "i"})
	if id, err := s.Shared(); id != "" || err == nil {
		t.Errorf("with a node that has no store: %q, %v", id, err)
	}
}

// A task that ignores the layout still follows the level and the store's key, and retries a failure soon.
func TestTaskRepeatsItsStep(t *testing.T) {
	r, failure := newRig(t), errors.New("the first step fails")
	var count atomic.Int32
	var running sync.WaitGroup
	t.Cleanup(running.Wait)
	running.Go(func() {
		task{step: func(context.Context, *cluster.View) (_ time.Duration, err error) {
			count.Add(1)
			err, failure = failure, nil
			return idlePause, err
		}}.run(t.Context(), r.metadata)
	})
	steps := func(n int32) {
		t.Helper()
		testwait.True(t, "the next step", func() bool { return count.Load() == n })
	}
	steps(2)
	r.set("nodes/2", cluster.Node{Node: 2, Incarnation: "i"})
	r.set("tiered-storage", cluster.TieredStorage{ID: idA})
	steps(3)
	r.set("level", r.metadata.View().Level)
	steps(4)
}
