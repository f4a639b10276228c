package kafkacmd

import (
	"context"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/raftsman/raftsman/internal/kafka/clientutil"
)

// addLags completes groups with how many records they have not committed yet. All
// are asked for at once; what can't be told stays open.
func addLags(ctx context.Context, adm *kadm.Client, groups []listedGroup) {
	if len(groups) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, offsetsTimeout)
	defer cancel()
	names := make([]string, len(groups))
	for i, g := range groups {
		names[i] = g.Group
	}
	committed := adm.FetchManyOffsets(ctx, names...)
	positions := make([][]clientutil.Position, len(groups))
	for i, g := range groups {
		positions[i] = clientutil.Positions(committed[g.Group].Fetched, nil)
	}
	positions = clientutil.AddLags(ctx, adm, positions...)
	for i, g := range groups {
		if resp, ok := committed[g.Group]; ok && resp.Err == nil && resp.Fetched.Error() == nil {
			groups[i].Lag = clientutil.TotalLag(positions[i])
		}
	}
}
