package admin

import (
	"cmp"
	"context"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/cluster/health"
)

// PlanResize implements httpapi.Operator.
func (o *Service) PlanResize(size int32, r *health.Reader) (health.Resize, error) {
	return o.input(o.Snapshot(), r).PlanResize(size, o.Peers.All())
}

// CreateOps implements httpapi.Operator.
func (o *Service) CreateOps(ctx context.Context, ops []cluster.NewOp) error {
	if len(ops) == 0 {
		return nil
	}
	return cmp.Or(o.Store.CreateOps(ctx, ops)...)
}
