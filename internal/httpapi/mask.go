package httpapi

import (
	"context"

	"github.com/raftsman/raftsman/internal/auth"
	"github.com/raftsman/raftsman/internal/auth/access"
	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/cluster/health"
)

// MaskFor returns what hides names from the caller in ctx, or nil if no ACL applies.
func MaskFor(ctx context.Context, gate *access.Gate, v *cluster.View) *health.Mask {
	caller := auth.CallerOf(ctx)
	if gate.Super(&caller) || gate.ReportOnly() {
		return nil
	}
	return health.NewMask(v, func(r auth.Resource) bool { return gate.Permits(&caller, auth.Describe, r) })
}

// OpMaskFor is MaskFor for operations. A caller who may start and cancel them needs their real ids.
func OpMaskFor(ctx context.Context, gate *access.Gate, v *cluster.View) *health.Mask {
	if gate.Granted(new(auth.CallerOf(ctx)), auth.Alter, auth.Cluster()) {
		return nil
	}
	return MaskFor(ctx, gate, v)
}
