package replica

import (
	"context"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/cluster/peers"
	"github.com/raftsman/raftsman/pkg/replication"
)

// A replica that its placement no longer names remains in its raft group, and may be needed, until the
// leader removes it. Its data is deleted only when the current leader confirms that the committed
// configuration does not include it. A missing key or an unreachable leader deletes nothing.

const (
	freeCheck = 250 * time.Millisecond
	// The pause between requests for a leader's confirmation doubles from askFirst to askMost.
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

// Run looks for replaced replicas and missed deletions until ctx ends.
func (f *Remover) Run(ctx context.Context) {
	tick := time.NewTicker(freeCheck)
	defer tick.Stop()
	deletions := time.NewTicker(missedDeletionCheck)
	defer deletions.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
			f.round(ctx, f.Store.View(), time.Now())
		case <-deletions.C:
			f.confirmDeletions(ctx)
		}
	}
}

func (f *Remover) confirmDeletions(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	f.Replicas.confirmDeletions(ctx, f.Store.View(), f.Host.Net())
}

// replaced is an open replica that its raft group's placement does not name.
type replaced struct {
	*Replica
	by cluster.Placement
}

// replacedOf returns the open replicas that were replaced, by what a view says.
func replacedOf(v *cluster.View, open []*Replica) (all []replaced) {
	if v.Frozen != "" {
		return nil
	}
	for _, o := range open {
		g, ok := v.RaftGroup(o.RaftGroup)
		if !ok || v.IsInvalid(g.ID) || g.Has(o.ID) {
			continue
		}
		if g.IsGivenUp(o.ID) {
			continue // it is quarantined instead
		}
		all = append(all, replaced{o, g.Placement})
	}
	return all
}

func (f *Remover) round(ctx context.Context, v *cluster.View, now time.Time) {
	open := f.Replicas.Replicas()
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
		a := f.asked[r.ID]
		if now.Before(a.again) {
			continue
		}
		a.pause = min(max(2*a.pause, askFirst), askMost)
		a.again = now.Add(a.pause)
		f.asked[r.ID] = a
		slots <- struct{}{}
		wg.Go(func() {
			defer func() { <-slots }()
			f.try(ctx, r)
		})
	}
	wg.Wait()
}

// same reports whether two results of Manager.Replicas are the same slice.
func same(a, b []*Replica) bool {
	return len(a) == len(b) && (len(a) == 0 || &a[0] == &b[0])
}

// try asks the leader and removes the replica if it may.
func (f *Remover) try(ctx context.Context, r replaced) {
	node, leader := f.leaderOf(r)
	if leader == 0 || leader == r.ID {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	c, err := f.Host.AskMembers(ctx, node, leader, r.ID)
	if err != nil {
		f.Logger.Debug("a replica that no assignment names: its leader could not be asked", r.RaftGroup.LogAttrs("replica", r.ID, "node", node, "err", err)...)
		return
	}
	if !confirmsRemoval(c, r) {
		return
	}
	if !f.Replicas.begin(r.RaftGroup) {
		return
	}
	done, err := f.remove(ctx, r, node, leader)
	f.Replicas.end(r.RaftGroup, err)
	if done {
		f.freed.Inc()
		f.Wake()
	} else {
		f.Rescan() // it is opened again
	}
}

// remove closes a replica, asks the leader a second time, and then deletes the replica. A later
// placement may have added it back since the first response; once closed, it can no longer vote or
// acknowledge.
func (f *Remover) remove(ctx context.Context, r replaced, node int32, leader uint64) (done bool, err error) {
	if err := f.Replicas.closeReplica(r.ID); err != nil {
		return false, fmt.Errorf("close replica %d: %w", r.ID, err)
	}
	c, err := f.Host.AskMembers(ctx, node, leader, r.ID)
	if err != nil || !confirmsRemoval(c, r) {
		f.Logger.Debug("a replica that no assignment names: its leader did not confirm a second time", r.RaftGroup.LogAttrs("replica", r.ID, "node", node, "err", err)...)
		return false, nil
	}
	err = f.Replicas.removeReplaced(r.RaftGroup, r.ID, "its group's leader has confirmed that it was replaced",
		"leader", leader, "node", node, "term", c.Term, "committed_index", c.Index)
	if err != nil {
		return false, err
	}
	return true, f.Replicas.pruneTombstones(r.RaftGroup)
}

// confirmsRemoval reports whether the raft group has reached the placement without the replica, or a
// later one, and does not include the replica.
func confirmsRemoval(c replication.Confirmation, r replaced) bool {
	reached := r.by.Compare(c.Epoch, c.Generation) <= 0
	return reached && !c.Has(r.ID)
}

// leaderOf returns the raft group's last known leader, or zeros if there is none in the placement.
func (f *Remover) leaderOf(r replaced) (node int32, leader uint64) {
	l, ok := f.Leaders.OfRaftGroup(r.RaftGroup)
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
