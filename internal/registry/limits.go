package registry

import (
	"context"
	"errors"

	"github.com/raftsman/raftsman/internal/httpapi/owner"
	"github.com/raftsman/raftsman/internal/limits/fair"
)

var errBusy = errors.New("the node is busy with other requests to the registry")

// limits are the registry's pools. Those of places have one, and their reserves let other owners in beside it.
type limits struct {
	memory  *fair.Pool // large requests and responses
	parsing *fair.Pool // schemas that are being parsed or compared
	listing *fair.Pool // requests of large routes
	changes *fair.Pool // that wait for their turn to write
}

func newLimits(table *fair.Table) limits {
	return limits{
		memory:  table.NewPool(fair.RegistryMemory, 8*maxListed),
		parsing: table.NewPool(fair.RegistryParsing, 1),
		listing: table.NewPool(fair.RegistryListings, 1),
		changes: table.NewPool(fair.RegistryChanges, 1),
	}
}

// take waits for an amount of a pool. Its only error is errBusy.
func (c *call) take(ctx context.Context, pool *fair.Pool, amount int64) (release func(), _ error) {
	var holder fair.Holder
	if !c.console {
		holder = owner.Of(ctx).Memory()
	}
	member := c.service.opts.Clients.Join(c.caller.Identity(""), nil)
	hold := pool.Hold(member.Client, holder)
	if hold.Wait(ctx, amount) != nil {
		member.Leave()
		return nil, errBusy
	}
	return func() {
		hold.Release()
		member.Leave()
	}, nil
}
