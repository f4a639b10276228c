package tierstore

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/raftsman/raftsman/internal/base/jobs"
	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/model/featurelevel"
	"github.com/raftsman/raftsman/internal/replica/tiering"
	"github.com/raftsman/raftsman/internal/storage/objstore"
	"github.com/raftsman/raftsman/internal/storage/objstore/faulty"
	"github.com/raftsman/raftsman/internal/testkit/expect"
	"github.com/raftsman/raftsman/internal/testkit/testetcd"
	"github.com/raftsman/raftsman/internal/testkit/testwait"
)

var patiently = testwait.Within(2 * time.Minute)

// A running node has all of its tasks.
type running struct {
	*Service
	r     *rig
	crash func()
}

func (r *rig) start(id int32, store objstore.Store) running {
	if r.id() == "" {
		r.set("tiered-storage", cluster.TieredStorage{ID: idA, Nodes: []int32{1, 2}})
		r.set("topics/t", cluster.Topic{ID: "t", Partitions: 1, ReplicationFactor: 1, TieringEpoch: 1})
	}
	r.set(fmt.Sprint("nodes/", id), cluster.Node{Node: id, Incarnation: "i", StoreID: idA, HTTP: "host"})
	s := r.node(id, store)
	s.mayPurge = s.MayDelete
	ctx, cancel := context.WithCancel(r.Context())
	var tasks sync.WaitGroup
	tasks.Go(func() { s.Run(ctx) })
	r.Cleanup(tasks.Wait)
	return running{s, r, func() { cancel(); tasks.Wait() }}
}

// original returns a cluster whose first node may delete.
func original(t *testing.T) (*rig, *faulty.Store, running) {
	r := newRig(t)
	store := r.storeWith(idA)
	return r, store, r.start(1, store).reaches(nil)
}

func (r *rig) signs() cluster.StoreSigns { return r.metadata.View().StoreSigns }

// clone returns a stopped copy of the cluster, in which the topic with the id a is deleted.
func (r *rig) clone(store objstore.Store) *rig {
	c := newRigIn(r.T, r.etcd, "clone", featurelevel.Known)
	c.set("store-signs", r.signs())
	c.set("deleted/a", cluster.Tombstone{Topic: "a", Deleted: time.Now(), Tiered: true})
	r.must(store.Put(r.Context(), "c/a/0/1.log", []byte{1}))
	return c
}

func (r *rig) count(store objstore.Store, prefix string) (n int) {
	r.must(store.List(r.Context(), prefix, func(string, int64) error { n++; return nil }))
	return n
}

// reaches waits for a result of MayDelete, and for the newest sign to be written.
func (n running) reaches(want error) running {
	n.r.Helper()
	patiently.For(n.r, fmt.Sprint("the result ", want), func() error {
		if err := n.MayDelete(n.r.Context()); !errors.Is(err, want) || n.r.signs().Object == "" {
			return fmt.Errorf("%v with %+v", err, n.r.signs())
		}
		return nil
	})
	return n
}

func (n running) Problems() []jobs.Problem { return n.opts.Board.Problems() }

func (n running) reports(kind *jobs.Kind, text string) {
	n.r.Helper()
	patiently.For(n.r, kind.Name, func() error {
		_ = n.MayDelete(n.r.Context()) // a deletion waits
		if all := n.Problems(); len(all) != 1 || !all[0].Is(kind) || !strings.Contains(all[0].Cause, text) {
			return fmt.Errorf("%+v", all)
		}
		return nil
	})
}

func TestCloneOfARunningCluster(t *testing.T) {
	r, store, first := original(t)
	c := r.clone(store)
	second := c.start(1, store).reaches(tiering.ErrStoreContested)
	first.reaches(tiering.ErrStoreContested)
	expect.That(strings.HasPrefix(r.signs().ForeignWriter, "node 1 at host")).Is(t, true)

	c.set(cluster.KeyStoreClaim, c.signs().Foreign)
	patiently.True(t, "the original to contest the claim", func() bool { s := c.signs(); return s.Claimed != "" && s.Foreign != "" })
	first.crash()
	second.crash()
	second = c.start(1, store).reaches(tiering.ErrStoreContested)
	expect.That(r.count(store, "c/a/")).Is(t, 1)

	c.set(cluster.KeyStoreClaim, c.signs().Foreign)
	second.reaches(nil)
	patiently.True(t, "the purge", func() bool { return r.count(store, "c/") == 2 })
}

func TestCloneIsSeenWhileTheWatcherLacksTheStore(t *testing.T) {
	r := newRig(t)
	store := r.storeWith(idA)
	lost := faulty.Wrap(store)
	r.start(1, lost).reaches(nil)
	r.start(2, store).reaches(nil)
	lost.Set(faulty.Faults{Down: true})
	r.clone(store).start(1, store).reaches(tiering.ErrStoreContested)
	expect.That(r.count(store, "c/a/")).Is(t, 1)
}

func TestClaimWaitsForAReply(t *testing.T) {
	r, store, first := original(t)
	r.clone(store).start(1, store).reaches(tiering.ErrStoreContested)
	r.set(cluster.KeyStoreClaim, r.signs().Foreign)
	patiently.True(t, "the clone to contest the claim", func() bool {
		expect.That(first.MayDelete(t.Context())).Is(t, tiering.ErrDeletionsHeld)
		s := r.signs()
		return s.Claimed != "" && s.Foreign != ""
	})
}

func TestClustersThatNeverRunTogether(t *testing.T) {
	for _, after := range []string{"stop", "upload"} {
		t.Run(after, func(t *testing.T) {
			r, store, first := original(t)
			c := r.clone(store)
			if after == "stop" {
				first.Leave(t.Context())
			} else {
				r.must(first.Verify(t.Context(), idA))
			}
			patiently.True(t, "a new sign", func() bool { s := r.signs(); return s.Object != "" && s.Newest() != c.signs().Newest() })
			first.crash()
			c.start(1, store).reaches(tiering.ErrStoreContested).crash()
			r.start(1, store).reaches(tiering.ErrStoreContested)
			expect.That(r.count(store, "c/a/")).Is(t, 1)
		})
	}
}

func TestOwnSignsAreNoClone(t *testing.T) {
	r, store, first := original(t)
	outdated, oldest := r.metadata.View(), "c/signs/"+r.signs().Object
	first.crash()
	store.Set(faulty.Faults{Late: true})
	first = r.start(1, store)
	patiently.True(t, "a write that lands late", func() bool { return store.Counts().Writes > 2 })
	first.crash()
	store.Heal()
	first, second := r.start(1, store), r.start(2, store)
	first.reaches(nil)
	second.reaches(nil)
	r.must(store.Land(t.Context()))
	expect.That(r.node(3, store).signer.look(t.Context(), outdated, false)).Is(t, cluster.ErrConflict)

	// The store goes back to an older copy.
	lost := r.signs().Object
	expect.NoError(t, store.Put(t.Context(), oldest, nil), store.Delete(t.Context(), "c/signs/"+lost))
	patiently.True(t, "one new sign", func() bool { return r.signs().Object != lost && r.count(store, "c/signs/") == 1 })
	expect.That(first.reaches(nil).Problems(), second.reaches(nil).Problems()).Is(t, "[]", "[]")
}

func TestIdleClusterOnlyPolls(t *testing.T) {
	r, store, _ := original(t)
	others := faulty.Wrap(store)
	r.start(2, store).reaches(nil)
	r.start(3, others).reaches(nil)
	before, lists, revision := store.Counts(), others.Counts().Lists, r.metadata.View().Revision
	patiently.True(t, "three polls", func() bool { return store.Counts().Lists >= before.Lists+3 })
	after := store.Counts()
	expect.That(after.Writes, after.Deletes, others.Counts().Lists, r.metadata.View().Revision).Is(t, before.Writes, before.Deletes, lists, revision)
}

func TestLockedSignsStayFew(t *testing.T) {
	r, store, n := original(t)
	n.crash()
	store.Set(faulty.Faults{Ops: faulty.Delete, Down: true})
	for range crowded + 2 {
		n.Leave(t.Context())
	}
	expect.That(r.count(store, "c/signs/"), n.MayDelete(t.Context())).Is(t, crowded, nil)
	store.Heal()
	n.Leave(t.Context())
	expect.That(r.count(store, "c/signs/")).Is(t, 1)
}

func TestNodeOnACopyOfTheStore(t *testing.T) {
	r, store, first := original(t)
	other := r.storeWith(idA)
	r.must(other.Put(t.Context(), "c/signs/"+r.signs().Object, nil))
	second := r.start(2, other)
	second.reports(jobs.StoreApart, "which node 1 wrote")
	expect.That(second.MayDelete(t.Context()), first.reaches(nil).Problems()).Is(t, tiering.ErrDeletionsHeld, "[]")
	first.crash()
	r.start(1, other).reaches(nil)
	expect.That(second.reaches(nil).Problems(), r.count(store, "c/signs/")).Is(t, "[]", 1)
}

// fullStore has no room for an object of this size.
type fullStore struct {
	objstore.Store
	size int
}

func (s fullStore) Put(ctx context.Context, name string, data []byte) error {
	if len(data) >= s.size {
		return syscall.ENOSPC
	}
	return s.Store.Put(ctx, name, data)
}

func TestFullStoreIsFreedOnlyFromTheSameAddress(t *testing.T) {
	r, store, n := original(t)
	n.crash()
	n = r.start(1, fullStore{store, 0})
	patiently.For(t, "deletions", func() error { return n.MayDelete(t.Context()) })

	c := r.clone(store)
	second := c.start(1, fullStore{store, 0})
	c.set("nodes/1", cluster.Node{Node: 1, Incarnation: "i", StoreID: idA, HTTP: "elsewhere"})
	second.reports(jobs.StoreDelete, cluster.KeyStoreClaim)
	expect.That(r.count(store, "c/a/"), n.MayDelete(t.Context())).Is(t, 1, nil)
}

func TestFullStoreGetsAnEmptySign(t *testing.T) {
	r, store, n := original(t)
	n.crash()
	expect.That(r.start(1, fullStore{store, 1}).reaches(nil).Problems()).Is(t, "[]")
}

func TestUnwritableStoreNeedsAClaim(t *testing.T) {
	r, store, n := original(t)
	n.crash()
	store.Set(faulty.Faults{Ops: faulty.Write, Down: true})
	n = r.start(1, store)
	n.reports(jobs.StoreDelete, cluster.KeyStoreClaim)
	expect.That(len(r.signs().Own)).Is(t, 2)
	r.set(cluster.KeyStoreClaim, r.signs().Newest().Token)
	patiently.For(t, "deletions", func() error { return n.MayDelete(t.Context()) })
	expect.That(n.Problems()).Is(t, "[]")
}

func TestLostStoreIsReportedAndGetsNoSign(t *testing.T) {
	r, store, n := original(t)
	store.Set(faulty.Faults{Down: true})
	n.reports(jobs.StoreUnreachable, "read the marker")
	expect.That(n.MayDelete(t.Context())).Is(t, expect.Error)
	store.Heal()
	expect.NoError(t, store.Delete(t.Context(), "c/store"), store.Delete(t.Context(), "c/signs/"+r.signs().Object))
	patiently.True(t, "the missing marker", func() bool { return n.ID() == "" })
	n.reaches(tiering.ErrDeletionsHeld)
	expect.That(n.Problems(), r.count(store, "c/")).Is(t, "[]", 0)
}

func TestSignsNeedTheMarker(t *testing.T) {
	r, store, n := original(t)
	n.crash()
	for _, lost := range []string{"c/store", "c/signs/" + r.signs().Object} {
		r.must(store.Delete(t.Context(), lost))
		writes := store.Counts().Writes
		expect.That(isMismatch(n.signer.look(t.Context(), r.metadata.View(), true)), store.Counts().Writes).Is(t, true, writes)
	}
}

func TestNoSignsBelowTheirLevel(t *testing.T) {
	t.Parallel()
	r := newRigIn(t, testetcd.Start(t).Client(t), "test", featurelevel.Tiering)
	store := r.storeWith(idA)
	n := r.start(1, store)
	patiently.True(t, "the marker", func() bool { return n.ID() != "" })
	r.must(r.settle(n.signing))
	n.Leave(t.Context())
	expect.That(n.MayDelete(t.Context()), store.Counts().Lists, r.signs().Own).Is(t, nil, 0, "[]")
}
