package httpapi

import (
	"cmp"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/raftsman/raftsman/internal/cluster/health"
)

// MayStop is the response of GET /nodes/ID/may-stop if the node may stop. Otherwise the status is
// 409 if waiting can help, and 422 if it cannot.
type MayStop struct {
	Node    int32    `json:"node"`
	MayStop bool     `json:"may_stop"`
	Ignored []string `json:"ignored,omitempty"` // the permanent obstacles
}

func mayStop(r *http.Request, opts Options, reader *health.Reader) (any, error) {
	o := opts.Operator
	id, err := strconv.ParseInt(r.PathValue("id"), 10, 32)
	if err != nil || !slices.ContainsFunc(o.Snapshot().Nodes, func(n health.Node) bool { return n.Node.Node == int32(id) }) {
		return nil, refusal(http.StatusNotFound, fmt.Sprintf("node %.20q is unknown", r.PathValue("id")), "see raftsman node list")
	}
	ignore, err := strconv.ParseBool(cmp.Or(r.URL.Query().Get("ignore_permanent"), "false"))
	if err != nil {
		return nil, refusal(http.StatusBadRequest, "ignore_permanent is not a boolean", "use true or false")
	}
	result := MayStop{Node: int32(id), MayStop: true}
	status, remedy := http.StatusConflict, "wait until the other nodes are up and have caught up: raftsman cluster health"
	var reasons []string
	for _, obstacle := range o.StopObstacles(result.Node, reader) {
		if obstacle.Permanent && ignore {
			result.Ignored = append(result.Ignored, obstacle.What)
			continue
		}
		if reasons = append(reasons, obstacle.What); obstacle.Permanent {
			status, remedy = http.StatusUnprocessableEntity, "add nodes or replicas, or accept the outage: raftsman node may-stop --ignore-permanent"
		}
	}
	if len(reasons) == 0 && opts.MissingCopies != nil {
		for _, obstacle := range opts.MissingCopies(r.Context(), result.Node) {
			reasons = append(reasons, obstacle.What)
		}
	}
	if len(reasons) > 0 {
		return nil, refusal(status, fmt.Sprintf("without node %d, %s", id, strings.Join(reasons, "; ")), remedy)
	}
	return result, nil
}
