package peers

import (
	"context"
	"encoding/json"
	"fmt"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/raftsman/raftsman/internal/base/pace"
	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/raftnet"
)

const revisionPoll, revisionTimeout = 10 * time.Millisecond, 10 * time.Second

// Revisions finds out whether the nodes have received a change from etcd.
type Revisions struct {
	net   Transport
	store *cluster.Store
	peers func() []int32
	self  int32
}

type revisionStatus struct {
	Revision  int64 `json:"revision"`
	Connected bool  `json:"connected"` // to etcd
}

// NewRevisions must be called before the network starts.
func NewRevisions(self int32, net Transport, store *cluster.Store, peers func() []int32) *Revisions {
	r := &Revisions{net, store, peers, self}
	net.Handle(kindRevision, func(int32, []byte) ([]byte, error) { return json.Marshal(r.own()) })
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

func (r *Revisions) status(ctx context.Context, node int32) (s revisionStatus, ok bool) {
	if node == r.self {
		return r.own(), true
	}
	reply, err := r.net.Call(ctx, node, raftnet.Control, kindRevision, nil)
	ok = err == nil && json.Unmarshal(reply, &s) == nil
	return s, ok
}
