package kafka

import (
	"context"
	"errors"
)

// A small request can ask for a copy of all that the coordinators hold. So only a few listings are
// built at once, and large responses do not pile up for clients that do not read them.

const maxListings = 2

var errResponseMemory = errors.New("no memory for a large response (--kafka-max-response-memory)")

// beginListing waits for a turn to list all groups or transactional ids. Unless it fails, the caller
// must call end.
func (x *exchange) beginListing(ctx context.Context) (end func(), _ error) {
	turn := x.conn.srv.listings.Hold(x.client, nil)
	return turn.Release, turn.Wait(ctx, 1)
}

// overflows reports whether a coordinator's response of a size must be dropped with its connection,
// because responses take twice their memory already, and its owner gets none of the reserve. Clients then ask again.
func (x *exchange) overflows(size int) bool {
	s := x.conn.srv
	fromCoordinators := x.api.confirm != notForGroups || x.api.listsAll
	if size <= maxPooled || !fromCoordinators || s.backend == nil {
		return false
	}
	return s.responses.Stats().Used > 2*s.responses.Size() && !x.memory.Try(int64(size))
}
