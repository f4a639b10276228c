package health

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/raftsman/raftsman/internal/base/suggest"
	"github.com/raftsman/raftsman/internal/base/units"
	"github.com/raftsman/raftsman/internal/cluster"
)

const (
	// opsLately is how long an operation that did not succeed is a finding.
	opsLately = time.Hour
	// opsWait is how long nobody may look at an operation.
	opsWait = 30 * time.Second
)

// operations finds those that did not succeed lately, those that nobody looks
// at, and those that run.
func operations(in *Input) (found []Finding) {
	for _, stored := range OpIDs(in.View.Ops) {
		id, op := in.Reader.Op(stored, in.View.Ops[stored])
		f := Finding{Severity: Degraded, Ops: []string{id}, Do: "raftsman ops describe " + suggest.Operand(id)}
		switch {
		case op.State == cluster.OpRefused || op.State == cluster.OpFailed:
			if op.Finished == nil || in.Now.Sub(*op.Finished) > opsLately || repeated(in.View.Ops, in.View.Ops[stored]) {
				continue
			}
			f.Kind, f.Since = "operation-"+string(op.State), op.Finished
			if op.State == cluster.OpRefused { // it has changed nothing
				f.Severity = Info
			}
			verb := map[cluster.OpState]string{cluster.OpRefused: "was refused", cluster.OpFailed: "failed"}[op.State]
			f.What = fmt.Sprintf("%s %s: %s", Title(op), verb, op.Reason)
		case op.State.Final():
			continue
		case (op.State == "" || op.State == cluster.OpPending) && op.Reason == "" && op.Created != nil && in.Now.Sub(*op.Created) > opsWait:
			f.Kind, f.Since = "operation-waiting", op.Created
			f.What = Title(op) + " is waiting: no controller has picked it up"
			f.Do = "check for a controller: raftsman cluster status; to drop it: raftsman ops cancel " + suggest.Operand(id)
		default:
			f.Kind, f.Severity, f.Since = "operation-running", Info, cmp.Or(op.Started, op.Created)
			f.What = fmt.Sprintf("%s is %d%% done", Title(op), Percent(op))
			if p := op.Progress; p != nil && p.EstimateSeconds > 0 {
				f.What += ", " + units.Span(time.Duration(p.EstimateSeconds)*time.Second) + " left"
			}
			if op.Reason != "" {
				f.What += ": " + op.Reason
			}
			f.Do = "raftsman ops wait " + suggest.Operand(id)
		}
		found = append(found, f)
	}
	return found
}

// repeated says that the same was asked for again after it had not succeeded.
func repeated(ops map[string]cluster.Op, o cluster.Op) bool {
	for _, other := range ops {
		if other.Kind == o.Kind && other.Node == o.Node && other.Subject() == o.Subject() && other.CreateRevision > o.CreateRevision {
			return true
		}
	}
	return false
}

// OpIDs returns the ids of operations, the oldest first.
func OpIDs(ops map[string]cluster.Op) []string {
	return slices.SortedFunc(maps.Keys(ops), func(a, b string) int {
		return cmp.Or(cmp.Compare(ops[a].CreateRevision, ops[b].CreateRevision), cmp.Compare(a, b))
	})
}

// Title says what an operation is about.
func Title(o cluster.Op) string {
	switch o.Kind {
	case cluster.OpDrain, cluster.OpUndrain, cluster.OpDecommission:
		return fmt.Sprintf("%s of node %d", o.Kind, o.Node)
	case cluster.OpMove:
		return fmt.Sprintf("move of %s to %s", o.Subject(), named(o.Replicas))
	case cluster.OpMerge:
		return "merge of shards"
	case cluster.OpRaise:
		return "raising of the cluster's level"
	case cluster.OpAcceptRollback:
		return "acceptance of a rollback"
	case cluster.OpReplicationFactor:
		return fmt.Sprintf("change of %s to %s", o.Topic, plural(int(o.ReplicationFactor), "replica"))
	case cluster.OpTransfer:
		return fmt.Sprintf("transfer of %s to node %d", o.Subject(), o.Node)
	}
	return fmt.Sprintf("operation of unknown kind %q", o.Kind)
}

// Percent is how much is done, from 0 to 100; 100 only of what is done.
func Percent(o cluster.Op) int {
	switch {
	case o.State == cluster.OpDone:
		return 100
	case o.Progress == nil:
		return 0
	}
	return int(min(max(o.Progress.Fraction(), 0)*100, 99))
}
