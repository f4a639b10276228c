package peers

import (
	"context"
	"fmt"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/raftsman/raftsman/internal/base/pace"
	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/raftnet/peercall"
)

const revisionPoll, revisionTimeout = 10 * time.Millisecond, 10 * time.Second

// Revisions finds out whether the nodes have received a change from etcd.
type Revisions struct {
	net   Transport
	store *cluster.Store
	peers func() []int32
	self  int32
}

var revisionCall = peercall.NewCall(peercall.KindRevision, peercall.Empty(), peercall.JSON[revisionStatus]())

type revisionStatus struct {
	Revision  int64 `json:"revision"`
	Connected bool  `json:"connected"` // to etcd
}

// NewRevisions must be called before the network starts.
func NewRevisions(self int32, net Transport, store *cluster.Store, peers func() []int32) *Revisions {
	r := &Revisions{net: net, store: store, peers: peers, self: self}
	revisionCall.Handle(net, func(int32, peercall.None) (revisionStatus, error) { return r.own(), nil })
	return r
}

func (r *Revisions) own() revisionStatus {
	return revisionStatus{r.store.View().Revision, r.store.Connected()}
}

// Await returns nil once all nodes that respond have the revision. It needs featurelevel.ShareGroups.
func (r *Revisions) Await(ctx context.Context, revision int64) error {
	ctx, cancel := context.WithTimeout(ctx, revisionTimeout)
	defer cancel()
	group, ctx := errgroup.WithContext(ctx)
	for _, node := range append([]int32{r.self}, r.peers()...) {
		group.Go(func() error { return r.awaitNode(ctx, node, revision) })
	}
	return group.Wait()
}

func (r *Revisions) awaitNode(ctx context.Context, node int32, revision int64) error {
	s, responds := r.status(ctx, node)
	for responds && s.Revision < revision {
		if !s.Connected || pace.Sleep(ctx, revisionPoll) != nil {
			return fmt.Errorf("node %d has not received the change from etcd", node)
		}
		s, _ = r.status(ctx, node) // a node that was behind and now fails still counts as behind
	}
	return nil
}

// status returns a node's revision. ok is false if the node has not responded.
func (r *Revisions) status(ctx context.Context, node int32) (status revisionStatus, ok bool) {
	if node == r.self {
		return r.own(), true
	}
	status, err := revisionCall.Do(ctx, r.net, node, peercall.None{})
	return status, err == nil
}
