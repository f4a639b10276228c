package kafka

import (
	"context"
	"slices"
	"time"

	"github.com/raftsman/raftsman/internal/client/clientutil"
	"github.com/raftsman/raftsman/internal/delivery"
	"github.com/raftsman/raftsman/internal/model/share"
	"github.com/raftsman/raftsman/internal/security/auth"
)

// ShareErrorBackoff delays a response that has errors and no records, because clients fetch again at once.
const ShareErrorBackoff = 250 * time.Millisecond

// elsewhereWait limits the wait of a member that another node has claimed. librdkafka fetches from one node at a time.
const elsewhereWait = 10 * time.Millisecond

// begin fixes the group's start in the session's new partitions. That cannot wait for their turn in
// acquire: with share.auto.offset.reset=latest, the records that arrive until then would be skipped.
//
// The client learns of a failure at once, because it may have to find another leader. Only a request that
// just acknowledges or watches gets no such error.
func (c *ShareCall) begin() {
	reports := c.Request.MaxRecords > 0 || c.MaxWait() == 0 && len(c.Acks) == 0
	c.session.fresh = slices.DeleteFunc(c.session.fresh, func(p SharePartition) (begun bool) {
		part, err := c.lookup(p)
		if err == nil {
			begun, err = c.s.opts.Shares.Begin(part, c.session.group)
		}
		if err != nil && reports {
			c.Result(p).Err = err
		}
		return begun
	})
}

// fetch waits until it has acquired records. It does not wait for MinBytes, because their locks run.
//
// A request for no records waits until the session's last attempt is worth repeating. The gateway uses
// that to wait at several nodes without acquiring at all of them.
func (c *ShareCall) fetch(ctx context.Context) {
	deadline, watching := c.arrived.Add(c.MaxWait()), c.Request.MaxRecords <= 0
	for last := false; ctx.Err() == nil && c.stillAllowed(); {
		changed := c.s.backend.TopicsChanged()
		if !watching && c.acquire() || c.quota.denied {
			return
		}
		if c.grant.needs > 0 {
			c.acquireWithRoom()
			return
		}
		if last {
			return
		}
		switch failed, redirected := c.failures(); {
		case redirected:
			return
		case c.elsewhere:
			deadline = c.arrived.Add(min(c.MaxWait(), elsewhereWait))
		case failed:
			deadline = c.arrived.Add(min(c.MaxWait(), ShareErrorBackoff))
		default:
			changed = nil
		}
		wait := time.Until(deadline)
		if wait <= 0 {
			return
		}
		select {
		case <-c.session.bell:
			last = watching
		case <-changed:
		case <-time.After(wait):
			last = true
		case <-c.Superseded:
			return
		case <-c.x.conn.stop:
			return
		case <-ctx.Done():
		}
	}
}

// acquireWithRoom waits for memory for the batch that did not fit, and tries once more.
func (c *ShareCall) acquireWithRoom() {
	if c.grant.await() && c.stillAllowed() {
		c.acquire()
	}
}

// stillAllowed reports whether records may be acquired. If not, the response keeps the results of its
// acknowledgements, and the client's next request is refused.
func (c *ShareCall) stillAllowed() bool {
	conn := c.x.conn
	return !conn.draining.Load() && !conn.mute.Load() && c.x.sees(auth.Read, auth.Group(c.session.group)) && c.s.opts.Gate.Check(c.x.caller) == nil
}

// failures reports whether a partition has an error, and whether the response can name its new leader.
func (c *ShareCall) failures() (failed, redirected bool) {
	hints := hints{s: c.s, listener: c.x.conn.listener}
	for p, r := range c.results {
		if c.leader(&hints, p, r) != noHint {
			return true, true
		}
		failed = failed || r.Err != nil || r.AckErr != nil
	}
	return failed, false
}

// acquire reserves response memory, tries each partition, and reports whether it got records.
func (c *ShareCall) acquire() bool {
	req, session := c.Request, c.session
	select {
	case <-session.bell: // this attempt sees that change
	default:
	}
	maxBytes := c.quota.limit(min(int(max(req.MaxBytes, 0)), c.s.opts.Limits.MaxFetchBytes))
	if c.quota.denied {
		return false
	}
	f := delivery.Fetch{Group: session.group, Arrived: c.arrived, Bell: session.bell, Request: share.Request{
		Member: session.member, MaxRecords: int64(req.MaxRecords), BatchSize: int64(max(req.BatchSize, 0)), RecordLimit: req.ShareAcquireMode == acquireRecords,
	}}
	f.Committed = c.ClientID() == clientutil.CommittedShareClient
	granted := c.grant.begin(maxBytes)
	f.MaxBytes, f.MinOne, f.Room = granted, true, c.grant.room
	first := session.first
	for i := range session.order {
		at := (first + i) % len(session.order)
		got := c.acquireFrom(session.order[at], f)
		if got.Records == 0 {
			continue
		}
		if !f.Accompanied { // each partition gets to be first, which a large batch or a suspect record needs
			session.first = at + 1
		}
		f.MaxRecords, f.MaxBytes, f.MinOne, f.Accompanied = f.MaxRecords-got.Records, f.MaxBytes-got.Bytes, false, true
		if got.Alone || f.MaxRecords <= 0 || f.MaxBytes <= 0 {
			break
		}
	}
	c.grant.settle(granted - f.MaxBytes)
	return f.Accompanied
}

func (c *ShareCall) acquireFrom(p SharePartition, f delivery.Fetch) (got delivery.Acquired) {
	if r := c.results[p]; r != nil && r.Err != nil {
		if code := codeOf(r.Err); !movedLeader(code) && !unknownTopic(code) {
			return got // another read could start a download, and so hide a storage error
		}
		r.Err = nil
	}
	part, err := c.lookup(p)
	if err == nil {
		got, err = c.s.opts.Shares.Acquire(part, f)
		c.elsewhere = c.elsewhere || got.Elsewhere
	}
	if err != nil {
		c.Result(p).Err = err
	} else if got.Records > 0 {
		r := c.Result(p)
		r.Ranges, r.records = got.Ranges, &pieces{got.Pieces, got.Bytes, got.Release}
		c.s.shareMetrics.acquired.Add(float64(got.Records))
	}
	return got
}
