package broker

import (
	"context"

	"github.com/raftsman/raftsman/internal/kafka/backend"
	"github.com/raftsman/raftsman/internal/security/auth"
)

var _ backend.AccessStore = (*Broker)(nil)

// Policy implements backend.AccessStore.
func (b *Broker) Policy() *auth.Policy { return b.Store.View().Policy() }

// CreateACLs implements backend.AccessStore.
func (b *Broker) CreateACLs(ctx context.Context, acls []auth.ACL) []error {
	errs, rev := b.Store.CreateACLs(ctx, acls)
	b.Store.CatchUp(ctx, rev)
	return b.clusterErrors(errs)
}

// DeleteACLs implements backend.AccessStore.
func (b *Broker) DeleteACLs(ctx context.Context, match func(auth.ACL) bool) ([]auth.ACL, error) {
	deleted, rev, err := b.Store.DeleteACLs(ctx, match)
	b.Store.CatchUp(ctx, rev)
	return deleted, b.clusterError(err)
}

// EditUser implements backend.AccessStore.
func (b *Broker) EditUser(ctx context.Context, name string, change func(map[string]auth.Verifier) error) error {
	rev, err := b.Store.EditUser(ctx, name, change)
	b.Store.CatchUp(ctx, rev)
	return b.clusterError(err)
}

// EditQuota implements backend.AccessStore.
func (b *Broker) EditQuota(ctx context.Context, e auth.Entity, change func(auth.Limits)) error {
	rev, err := b.Store.EditQuota(ctx, e, change)
	b.Store.CatchUp(ctx, rev)
	return b.clusterError(err)
}
