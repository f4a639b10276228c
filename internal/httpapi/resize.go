package httpapi

import (
	"errors"
	"fmt"
	"net/http"
	"strconv"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/cluster/health"
)

// planResize refuses with 409 if waiting can help, and with 422 if it cannot.
func planResize(r *http.Request, o Operator, reader *health.Reader) (health.Resize, error) {
	size, err := strconv.ParseInt(r.PathValue("size"), 10, 32)
	if err != nil || size < 1 {
		return health.Resize{}, refusal(http.StatusBadRequest, fmt.Sprintf("%.20q is not a number of nodes", r.PathValue("size")), "use 1 or more")
	}
	plan, err := o.PlanResize(int32(size), reader)
	if refused, ok := errors.AsType[*health.ResizeError](err); ok {
		status := http.StatusConflict
		if refused.Permanent {
			status = http.StatusUnprocessableEntity
		}
		return plan, refusal(status, refused.What, refused.Remedy)
	}
	return plan, err
}

// startResize submits the operations that a resize lacks, and returns the plan with their ids.
func startResize(r *http.Request, o Operator, reader *health.Reader) (any, error) {
	plan, err := planResize(r, o, reader)
	if err != nil {
		return nil, err
	}
	submit := func(kind cluster.OpKind, nodes []int32) error {
		var ops []cluster.NewOp
		for _, node := range nodes {
			op := cluster.Op{Kind: kind, Node: node}
			id := cluster.NewOpID(op)
			ops, plan.Operations = append(ops, cluster.NewOp{ID: id, Op: op}), append(plan.Operations, id)
		}
		return o.CreateOps(r.Context(), ops)
	}
	// Readmitted nodes come first, because the decommissions may need them.
	if err := submit(cluster.OpUndrain, plan.Readmit); err != nil {
		return nil, err
	}
	// The controller sees these together, and so moves no replica from one leaving node to another.
	if err := submit(cluster.OpDecommission, plan.Decommission); err != nil {
		return nil, err
	}
	return plan, nil
}
