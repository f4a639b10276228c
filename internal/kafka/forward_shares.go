package kafka

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/model/share"
)

// A ShareForwarder serves one share session, whose epochs and partitions the server keeps. Its methods
// are called one at a time.
type ShareForwarder interface {
	// Serve fills in the call's results. It must not fail once it has called Deliver.
	Serve(ctx context.Context, call *ShareCall) error
	// Close has the member's records released.
	Close()
}

func (c *ShareCall) forward(ctx context.Context) error {
	s, via := c.session, c.x.conn.session
	if c.Request.ShareSessionEpoch == sessionInitial && s.via != via {
		s.release()
		s.forwarder, s.via = via.OpenShare(), via
	}
	if s.forwarder == nil { // opening has failed
		return kerr.ShareSessionNotFound
	}
	return s.forwarder.Serve(ctx, c)
}

// ClientID is that of the request's header.
func (c *ShareCall) ClientID() string { return c.x.clientID }

// Partitions are those of the session. The caller must not change them.
func (c *ShareCall) Partitions() []SharePartition { return c.session.order }

// Throttle tells the client to wait for at least d.
func (c *ShareCall) Throttle(d time.Duration) { c.x.tell(d) }

// Deliver adds a node's records to the response, which uses their bytes until it calls release.
func (c *ShareCall) Deliver(p SharePartition, from *kmsg.ShareFetchResponseTopicPartition, release func()) {
	r := c.Result(p)
	if r.records != nil { // the node has listed the partition twice
		return
	}
	for _, a := range from.AcquiredRecords {
		r.Ranges = append(r.Ranges, share.Range{First: a.FirstOffset, End: a.LastOffset + 1, Deliveries: a.DeliveryCount})
	}
	r.Err, r.records = nil, &pieces{[][]byte{from.Records}, len(from.Records), release}
}
