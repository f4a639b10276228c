package cmdutil

import (
	"github.com/raftsman/raftsman/internal/cli/output"
	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/cluster/health"
	"github.com/raftsman/raftsman/internal/httpapi"
)

// NodeState is a node's state in a word or two: the worst, then what was asked
// for.
func NodeState(n health.Node) string {
	state := n.State
	switch {
	case !n.Alive:
		state = "away"
	case !n.Registered:
		state = "unregistered"
	}
	if n.Wish != "" {
		return state + "," + n.Wish
	}
	return output.OrDash(state)
}

// OpState is a state in a word.
func OpState(o httpapi.Operation) string {
	switch {
	case o.Cancel && !o.State.Final():
		return "cancelling"
	case o.State == "": // put by hand, and not looked at yet
		return string(cluster.OpPending)
	}
	return string(o.State)
}
