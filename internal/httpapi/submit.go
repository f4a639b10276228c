package httpapi

import (
	"context"
	"net/http"

	"github.com/raftsman/raftsman/internal/cluster"
)

// OpStore is the part of cluster.Store that Submit needs.
type OpStore interface {
	// View is the metadata as the node knows it. It must not block.
	View() *cluster.View
	CreateOp(ctx context.Context, id string, op cluster.Op) error
}

// Submit checks and stores one operation, and returns it as this node sees it. It generates an id if
// none is given. Invalid input is an *Error, and all other errors are the store's.
func Submit(ctx context.Context, store OpStore, id string, op cluster.Op) (Operation, error) {
	if err := op.Sensible(); err != nil {
		return Operation{}, refusal(http.StatusBadRequest, err.Error(), "see docs/reference/etcd-keys.md for the fields of each kind")
	}
	if id == "" {
		id = cluster.NewOpID(op)
	}
	if err := cluster.ValidateOpID(id); err != nil {
		return Operation{}, refusal(http.StatusBadRequest, err.Error(), `omit "id" to have one generated`)
	}
	if err := store.CreateOp(ctx, id, op); err != nil {
		return Operation{}, err
	}
	if seen, ok := store.View().Ops[id]; ok {
		return Operation{id, seen}, nil
	}
	op.State = cluster.OpPending
	return Operation{id, op}, nil
}
