package broker

import (
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/kafka/backend"
	"github.com/raftsman/raftsman/internal/limits/budget"
	"github.com/raftsman/raftsman/internal/limits/fair"
)

// An owner that has recently configured at most configuredAllowance groups may go beyond
// cluster.MaxConfiguredGroups, up to mostConfigured.
const (
	configuredAllowance = 64
	mostConfigured      = cluster.MaxConfiguredGroups + cluster.MaxConfiguredGroups/4
)

// configuredGroups shares the number of groups with settings by owner.
type configuredGroups struct {
	creators *fair.Creators // nil: there is no reserve
	refusals atomic.Int64
}

func (g *configuredGroups) shareBy(table *fair.Table, store *cluster.Store) {
	g.creators = table.NewStored(fair.ConfiguredGroups, func() fair.Stats {
		return fair.Stats{Size: cluster.MaxConfiguredGroups, Used: int64(len(store.View().GroupConfigs)), Refusals: g.refusals.Load()}
	})
}

// admit returns an error if there is no room for one more group. The creator may be nil.
func (g *configuredGroups) admit(by budget.Creator, configured int) error {
	if configured < cluster.MaxConfiguredGroups {
		return nil
	}
	hasReserve := g.creators != nil && by != nil && configured < mostConfigured
	if hasReserve && g.creators.CountIfLittle(by.Identity(), 0, configuredAllowance-1) {
		return nil
	}
	g.refusals.Add(1)
	return backend.Errorf(kerr.PolicyViolation, "%d groups have configurations, and the limit is %d: delete those of unused groups; raftsman client list shows who creates them",
		configured, cluster.MaxConfiguredGroups)
}

// count notes that a group has got its first settings.
func (g *configuredGroups) count(by budget.Creator) {
	if g.creators != nil && by != nil {
		g.creators.Count(by.Identity(), 1, configuredAllowance)
	}
}
