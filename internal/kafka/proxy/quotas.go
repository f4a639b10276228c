package proxy

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/base/pace"
)

// quotasInterval is the time between two questions for the quotas, while a client waits for one.
const quotasInterval = 2 * time.Second

// followQuotas ends the waits of throttled clients when a quota changes, or a mistyped one would hold them for
// minutes after its correction. The first response counts as a change.
func (g *Gateway) followQuotas(ctx context.Context) {
	var known []string
	for pace.Sleep(ctx, quotasInterval) == nil {
		if !g.server.Paused() {
			continue
		}
		quotas, err := g.askQuotas(ctx)
		if err != nil {
			g.log.Debug("cannot ask for the quotas", "err", err)
		} else if !slices.Equal(quotas, known) {
			known = quotas
			g.server.QuotasChanged()
		}
	}
}

// askQuotas returns a sorted line for each value of a quota.
func (g *Gateway) askQuotas(ctx context.Context) (lines []string, _ error) {
	resp, err := g.askHome(ctx, &kmsg.DescribeClientQuotasRequest{})
	if err != nil {
		return nil, err
	}
	described := resp.(*kmsg.DescribeClientQuotasResponse)
	for _, entry := range described.Entries {
		var entity strings.Builder
		for _, part := range entry.Entity {
			entity.WriteString(" " + part.Type)
			if part.Name != nil {
				fmt.Fprintf(&entity, "=%q", *part.Name)
			}
		}
		for _, v := range entry.Values {
			lines = append(lines, fmt.Sprint(entity.String(), " ", v.Key, v.Value))
		}
	}
	slices.Sort(lines)
	return lines, kerr.ErrorForCode(described.ErrorCode)
}
