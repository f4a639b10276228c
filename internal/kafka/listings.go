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
// must call endListing.
func (s *Server) beginListing(ctx context.Context) error {
	select {
	case s.listings <- struct{}{}:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (s *Server) endListing() { <-s.listings }

// overflows reports whether a coordinator's response of a size must be dropped with its connection,
// because responses take twice their memory already. Clients then ask again.
func (x *exchange) overflows(size int) bool {
	s := x.conn.srv
	if size <= maxPooled || !x.api.grouped || s.backend == nil {
		return false
	}
	used, _ := s.outgoing.inUse()
	return used > 2*s.outgoing.limit
}
