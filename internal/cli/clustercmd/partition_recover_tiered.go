package clustercmd

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"strings"

	"github.com/raftsman/raftsman/internal/httpapi"
	"github.com/raftsman/raftsman/pkg/node"
)

// searchStore asks the chosen node what tiered storage has beyond its replica.
func (r *recoverResult) searchStore(ctx context.Context, chosen node.SurvivorState) error {
	ctx, cancel := context.WithTimeout(ctx, httpapi.RecoverySearchTimeout+survivorTimeout)
	defer cancel()
	var s node.SurvivorState
	if err := callNode(ctx, http.MethodGet, r.addrs[chosen.Node], survivorPath(r.Topic, r.Partition)+"&uploaded=true", nil, &s); err != nil {
		return fmt.Errorf("query node %d for records in tiered storage: %w", chosen.Node, err)
	}
	r.Uploaded = s.Uploaded
	return nil
}

// takenOver counts the partitions that get records from tiered storage.
func (r *recoverResult) takenOver() (n int) {
	for _, u := range r.Uploaded {
		if u.TakenOver {
			n++
		}
	}
	return n
}

func (r *recoverResult) describeUploaded(w io.Writer) {
	if len(r.Uploaded) > 0 {
		fmt.Fprintln(w)
	}
	var problems []string
	affected := make(map[string][]string)
	for _, u := range r.Uploaded {
		name := fmt.Sprintf("%s/%d", u.Topic, u.Partition)
		if u.TakenOver {
			fmt.Fprintf(w, "%s: the recovery takes over offsets %d to %d from tiered storage.\n", name, u.First, u.End-1)
		} else if u.End > 0 {
			fmt.Fprintf(w, "%s: tiered storage has offsets %d to %d.\n", name, u.First, u.End-1)
		}
		for _, m := range u.Missing {
			fmt.Fprintf(w, "%s: offsets %d to %d have expired in the store or are lost, and will not be readable. The survivor has no unexpired copy of them.\n", name, m[0], m[1]-1)
		}
		if affected[u.Problem] = append(affected[u.Problem], name); u.Problem != "" && len(affected[u.Problem]) == 1 {
			problems = append(problems, u.Problem)
		}
	}
	for _, p := range problems {
		fmt.Fprintf(w, "The recovery may leave records of %s behind in tiered storage, and give their offsets out again: %s\n", strings.Join(affected[p], ", "), p)
	}
}
