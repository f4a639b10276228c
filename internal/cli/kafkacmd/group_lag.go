package kafkacmd

import (
	"context"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/raftsman/raftsman/internal/base/dial"
	"github.com/raftsman/raftsman/internal/client/clientutil"
)

// addLags completes groups with how many records they have not committed yet. All
// are asked for at once; what can't be told stays open.
func addLags(ctx context.Context, adm *kadm.Client, groups []listedGroup, typeOf func(string) string) {
	if len(groups) == 0 {
		return
	}
	fetching, cancel := dial.WithTimeout(ctx, offsetsTimeout)
	defer cancel()
	names := make([]string, len(groups))
	for i, g := range groups {
		names[i] = g.Group
	}
	committed := clientutil.FetchOffsets(fetching, adm, names, typeOf)
	positions := make([][]clientutil.Position, len(groups))
	for i, g := range groups {
		positions[i] = committed[g.Group].Positions(nil, g.reports)
	}
	ctx, cancel = dial.WithTimeout(ctx, offsetsTimeout)
	defer cancel()
	positions = clientutil.AddLags(ctx, adm, positions...)
	for i, g := range groups {
		if committed[g.Group].Err == nil {
			groups[i].Lag = clientutil.TotalLag(positions[i])
		}
	}
}
