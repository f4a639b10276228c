package replica

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/cluster/peers"
	"github.com/raftsman/raftsman/pkg/replication"
)

// A replica that its partition's assignment no longer names is still a member of
// its group until the group's leader has removed it, and may be needed until
// then. Its data goes only when the group's present leader confirms, beside the
// assignment, that the committed members do not include it. A key that is
// missing, or a node that can't be asked, removes nothing.

const (
	freeCheck = 250 * time.Millisecond
	// A leader that still has the replica as a member is asked less and less often.
	askFirst, askMost = 250 * time.Millisecond, 10 * time.Second
	askTimeout        = 10 * time.Second
	asksAtOnce        = 8
)

// Remover removes replicas that were replaced.
type Remover struct {
	RemoverOptions
	freed prometheus.Counter

	// What follows belongs to run.
	asked map[uint64]asked // by replica
	// idle are the view and the open replicas of a round that found nothing.
	idle struct {
		view *cluster.View
		open []*Replica
	}
}

type asked struct {
	pause time.Duration
	again time.Time
}

// RemoverOptions configure a Remover.
type RemoverOptions struct {
	Registerer prometheus.Registerer
	Store      *cluster.Store
	Host       *replication.Host
	Peers      *peers.Directory
	Leaders    *peers.Leaders
	Replicas   *Manager
	Logger     *slog.Logger
	// Wake is called when a replica was removed. rescan asks for another Manager.Reconcile.
	Wake, Rescan func()
}

// NewRemover registers its metrics.
func NewRemover(opts RemoverOptions) (*Remover, error) {
	f := &Remover{RemoverOptions: opts, asked: make(map[uint64]asked), freed: prometheus.NewCounter(prometheus.CounterOpts{
		Name: "raftsman_replicas_freed_total",
		Help: "Replicas whose data was removed after their leader confirmed that they were replaced."})}
	if err := opts.Registerer.Register(f.freed); err != nil {
		return nil, fmt.Errorf("register metric of freed replicas: %w", err)
	}
	return f, nil
}

// Run looks for replaced replicas until ctx ends.
func (f *Remover) Run(ctx context.Context) {
	tick := time.NewTicker(freeCheck)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		f.round(ctx, f.Store.View(), time.Now())
	}
}

// replaced is a replica that its partition's assignment does not name.
type replaced struct {
	*Replica
	by cluster.Assignment
}

// replacedOf returns the open replicas that were replaced, by what a view says.
func replacedOf(v *cluster.View, open []*Replica) (all []replaced) {
	if v.Frozen != "" {
		return nil
	}
	for _, o := range open {
		tp := o.TP()
		a, ok := v.Assigned(tp)
		if !ok || a.TopicID != o.ID.TopicID || v.IsBroken(tp) || slices.ContainsFunc(a.Replicas, func(r cluster.Replica) bool { return r.ID == o.ReplicaID }) {
			continue
		}
		if a.IsGivenUp(o.ReplicaID) {
			continue // it is set aside, and kept
		}
		all = append(all, replaced{o, a})
	}
	return all
}

func (f *Remover) round(ctx context.Context, v *cluster.View, now time.Time) {
	open := f.Replicas.Groups()
	if v == f.idle.view && same(open, f.idle.open) {
		return
	}
	all := replacedOf(v, open)
	if len(all) == 0 {
		clear(f.asked)
		f.idle.view, f.idle.open = v, open
		return
	}
	var (
		wg    sync.WaitGroup
		slots = make(chan struct{}, asksAtOnce)
	)
	for _, r := range all {
		a := f.asked[r.ReplicaID]
		if now.Before(a.again) {
			continue
		}
		a.pause = min(max(2*a.pause, askFirst), askMost)
		a.again = now.Add(a.pause)
		f.asked[r.ReplicaID] = a
		slots <- struct{}{}
		wg.Go(func() {
			defer func() { <-slots }()
			f.try(ctx, r)
		})
	}
	wg.Wait()
}

// same says whether two results of replicas.all are one.
func same(a, b []*Replica) bool {
	return len(a) == len(b) && (len(a) == 0 || &a[0] == &b[0])
}

// try asks the leader and removes the replica if it may.
func (f *Remover) try(ctx context.Context, r replaced) {
	node, leader := f.leaderOf(r)
	if leader == 0 || leader == r.ReplicaID {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	c, err := f.Host.AskMembers(ctx, node, leader, r.ReplicaID)
	if err != nil {
		f.Logger.Debug("a replica that no assignment names: its leader could not be asked", "topic", r.Topic, "partition", r.ID.Index, "replica", r.ReplicaID, "node", node, "err", err)
		return
	}
	if !gone(c, r) {
		return
	}
	ok, _ := f.Replicas.begin(r.ID)
	if !ok {
		return
	}
	done, err := f.free(ctx, r, node, leader)
	f.Replicas.end(r.ID, err)
	if done {
		f.freed.Inc()
		f.Wake()
	} else {
		f.Rescan() // it is opened again
	}
}

// free closes a replica and asks again: it may have become a member again since
// the first answer, by a later assignment, but a closed one acknowledges nothing
// and votes for nobody. If it is still none it is removed.
func (f *Remover) free(ctx context.Context, r replaced, node int32, leader uint64) (done bool, err error) {
	if err := f.Replicas.closeOne(r.ReplicaID); err != nil {
		return false, fmt.Errorf("close replica %d: %w", r.ReplicaID, err)
	}
	c, err := f.Host.AskMembers(ctx, node, leader, r.ReplicaID)
	if err != nil || !gone(c, r) {
		f.Logger.Debug("a replica that no assignment names: its leader did not confirm a second time", "topic", r.Topic, "partition", r.ID.Index, "replica", r.ReplicaID, "node", node, "err", err)
		return false, nil
	}
	err = f.Replicas.freeOne(r.ID, r.Topic, r.ReplicaID, "its group's leader has confirmed that it was replaced",
		"topic", r.Topic, "leader", leader, "node", node, "term", c.Term, "committed_index", c.Index)
	if err != nil {
		return false, err
	}
	return true, f.Replicas.pruneFreed(r.ID)
}

// gone says whether a confirmation frees a replica: the group has reached the
// assignment that does not name it, or a later one, and it is no member.
func gone(c replication.Confirmation, r replaced) bool {
	reached := c.Epoch > r.by.Epoch || c.Epoch == r.by.Epoch && c.Generation >= r.by.Generation
	return reached && !c.Has(r.ReplicaID)
}

// leaderOf returns the node and replica that lead the partition, as far as is
// known: 0 when nobody does, or none that the assignment names.
func (f *Remover) leaderOf(r replaced) (node int32, leader uint64) {
	l, ok := f.Leaders.Of(r.ID)
	if !ok {
		return 0, 0
	}
	for _, a := range r.by.Replicas {
		if a.Node == l.Node {
			return a.Node, a.ID
		}
	}
	return 0, 0
}
