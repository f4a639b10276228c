package cluster

import (
	"context"
	"time"
)

// CatchUpWait is how long a response waits until this node's view has the request's change.
const CatchUpWait = 2 * time.Second

// AwaitRevision blocks until the view contains an etcd revision, or returns why ctx ended.
func (s *Store) AwaitRevision(ctx context.Context, rev int64) error {
	_, err := s.WaitFor(ctx, func(v *View) bool { return v.Revision >= rev })
	return err
}

// CatchUp waits up to CatchUpWait for the revision of a write, so that the client's next request finds it
// on this node. The write is in etcd whether or not it arrives in time.
func (s *Store) CatchUp(ctx context.Context, rev int64) {
	ctx, cancel := context.WithTimeout(ctx, CatchUpWait)
	defer cancel()
	_ = s.AwaitRevision(ctx, rev)
}
