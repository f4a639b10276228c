package clustercmd

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/raftsman/raftsman/internal/admin"
	"github.com/raftsman/raftsman/internal/httpapi"
)

// storeFlags say how a recovery treats tiered storage.
type storeFlags struct{ ignore, prefer, acceptLoss bool }

func (f *storeFlags) bind(cmd *cobra.Command) {
	fs := cmd.Flags()
	fs.BoolVar(&f.ignore, "ignore-tiered-storage", false, "give up the uploaded records that the survivor lacks, and reuse their offsets")
	fs.BoolVar(&f.prefer, "prefer-tiered-storage", false, "take uploads over despite signs of a clone, and destroy the survivor's records that precede or contradict them")
	fs.BoolVar(&f.acceptLoss, "accept-loss", false, "take over the uploads that can be taken over, and give up the others")
}

// searchStore asks the chosen node what tiered storage has beyond its replica.
func (r *recoverResult) searchStore(ctx context.Context, chosen admin.SurvivorState, prefer bool) error {
	ctx, cancel := context.WithTimeout(ctx, httpapi.RecoverySearchTimeout+survivorTimeout)
	defer cancel()
	var s admin.SurvivorState
	if err := callNode(ctx, http.MethodGet, r.addrs[chosen.Node], survivorPath(r.Topic, r.Partition)+fmt.Sprint("&uploaded=true&prefer=", prefer), nil, &s); err != nil {
		return fmt.Errorf("query node %d for records in tiered storage: %w", chosen.Node, err)
	}
	r.Uploaded = s.Uploaded
	return nil
}

// checkTakeover corrects the report for partitions whose offsets differ from the plan. It returns
// true if nothing was left behind.
func (r *recoverResult) checkTakeover(ctx context.Context, chosen admin.SurvivorState) bool {
	for i := range r.Uploaded {
		u := &r.Uploaded[i]
		if !u.TakenOver {
			continue
		}
		if s, err := askSurvivor(ctx, r.addrs[chosen.Node], u.Topic, u.Partition); err != nil {
			u.Problem = fmt.Sprint("the result could not be checked: ", err)
		} else {
			correctTakeover(u, s)
		}
	}
	return !slices.ContainsFunc(r.Uploaded, func(u admin.UploadedRecords) bool { return u.Problem != "" })
}

func correctTakeover(u *admin.UploadedRecords, result admin.SurvivorState) {
	switch {
	case result.HighWatermark < u.End:
		u.TakenOver, u.Missing, u.Problem = false, nil, "they were not taken over, because the survivor's raft log has records that the store lacks"
	case len(u.Missing) > 0 && result.LogStart < u.Missing[0][1]: // its raft log had everything
		u.TakenOver, u.Missing = false, nil
	}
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
			fmt.Fprintf(w, "%s: offsets %d to %d have expired in the store or are lost, and will not be readable.\n", name, m[0], m[1]-1)
		}
		if len(u.Missing) > 0 && !r.Recovered {
			fmt.Fprintf(w, "%s: if the survivor turns out to have unexpired copies of those, nothing is taken over, unless --prefer-tiered-storage destroys them.\n", name)
		}
		if affected[u.Problem] = append(affected[u.Problem], name); u.Problem != "" && len(affected[u.Problem]) == 1 {
			problems = append(problems, u.Problem)
		}
	}
	for _, p := range problems {
		fmt.Fprintf(w, "The recovery may leave records of %s behind in tiered storage, and give their offsets out again: %s\n", strings.Join(affected[p], ", "), p)
	}
}
