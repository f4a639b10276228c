package copier

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"slices"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/base/pace"
)

const (
	// pipelineDepth is how many of a fetcher's responses can be in flight or wait for their commits.
	pipelineDepth                = 3
	minFetchBytes, maxFetchBytes = 16 << 10, 4 << 20
	maxWait                      = 500 * time.Millisecond
	// After a response below smallResponse a fetcher lingers, because a round costs time for each feed.
	smallResponse, linger, lingerPerFeed = 64 << 10, 5 * time.Millisecond, 20 * time.Microsecond
	// maxIdle keeps a connection through a wait for the rate limit. A new one would fetch the last
	// batches again, and so wait again. It is the most that kgo allows.
	maxIdle = 15 * time.Minute
	// fetchByID is the first version of Fetch with topic ids.
	fetchByID = 13
)

var errReconnected = errors.New("the connection was replaced")

// A fetcher copies from one source broker.
type fetcher struct {
	router *router
	addr   string
	stop   context.CancelFunc
	feeds  atomic.Pointer[[]*feed]
	slots  chan struct{} // one for each response that takes memory
}

func (f *fetcher) run(ctx context.Context) {
	f.router.copier.fetchers.Add(1)
	defer f.router.copier.fetchers.Add(-1)
	for ok := true; ok; ok = pace.Sleep(ctx, retryInterval) == nil {
		err := f.serve(ctx)
		for _, feed := range *f.feeds.Load() {
			if feed.stage = unverified; ctx.Err() == nil && !errors.Is(err, errReconnected) {
				feed.retry(fmt.Errorf("source broker %s: %w", f.addr, err))
			}
		}
	}
}

// serve fetches with one client until a request fails.
func (f *fetcher) serve(ctx context.Context) error {
	c := &connection{fetcher: f}
	client, err := f.router.copier.opts.Sources.Connect(f.router.mirror,
		kgo.SeedBrokers(f.addr), kgo.WithHooks(c), kgo.MetadataMaxAge(time.Hour), kgo.RequestTimeoutOverhead(requestTimeout),
		kgo.ConnIdleTimeout(maxIdle))
	if err != nil {
		return err
	}
	defer client.Close()
	for c.client, c.broker = client, client.SeedBrokers()[0]; err == nil; {
		select {
		case f.slots <- struct{}{}:
		case <-ctx.Done():
			return ctx.Err()
		}
		held := &slot{fetcher: f}
		held.users.Add(1)
		err = c.round(ctx, held)
		held.release()
	}
	return err
}

// fetchBytes is the size of a response that keeps the node within its memory and the mirror near its rate.
func (f *fetcher) fetchBytes() int32 {
	c := f.router.copier
	share := c.opts.Memory / (2 * pipelineDepth) // each response is copied into raft entries
	if rate := pace.Rate(f.router.rate); rate > 0 {
		share = min(share, rate)
	}
	return int32(min(max(share/c.fetchers.Load(), minFetchBytes), maxFetchBytes))
}

// A slot is a place in a fetcher's pipeline. It is free again once a round and its commits have ended.
type slot struct {
	fetcher *fetcher
	users   atomic.Int32
}

func (s *slot) release() {
	if s.users.Add(-1) == 0 {
		<-s.fetcher.slots
	}
}

// A connection is a fetcher's client. Feeds are verified for one connection, because the broker behind
// the next one may have lost records.
type connection struct {
	*fetcher
	client   *kgo.Client
	broker   *kgo.Broker
	dials    atomic.Int64
	fetched  bool
	busy     bool // the last response had records
	session  session
	throttle throttle
	probedAt time.Time
}

// OnBrokerConnect implements kgo.HookBrokerConnect.
func (c *connection) OnBrokerConnect(kgo.BrokerMetadata, time.Duration, net.Conn, error) {
	c.dials.Add(1)
}

// round verifies the new feeds, and fetches once for all that are ready.
func (c *connection) round(ctx context.Context, held *slot) error {
	all := *c.feeds.Load()
	var fresh, ready []*feed
	for _, f := range all {
		if f.load() {
			fresh = append(fresh, f)
		}
	}
	if err := c.verify(ctx, fresh); err != nil {
		return err
	}
	for _, f := range all {
		if f.stage != unverified {
			ready = append(ready, f)
		}
	}
	if len(ready) == 0 {
		return pace.Sleep(ctx, scanInterval)
	}
	bytes, err := c.fetchAll(ctx, ready, held)
	if c.busy = bytes > 0; err == nil {
		err = c.awaitQuota(ctx, ready, held)
	}
	if err == nil {
		err = c.probeStuck(ctx, ready, bytes == 0, held)
	}
	if err == nil {
		err = c.awaitQuota(ctx, ready, held)
	}
	if err != nil {
		return err
	}
	wait := pace.Reserve(c.router.rate, int64(bytes))
	if bytes < smallResponse {
		wait = max(wait, linger+lingerPerFeed*time.Duration(len(ready)))
	}
	return pace.Sleep(ctx, wait)
}

// fetchAll passes one response to the feeds, and returns its size.
func (c *connection) fetchAll(ctx context.Context, feeds []*feed, held *slot) (bytes int, err error) {
	size := c.throttle.limit(c.fetchBytes())
	req := c.session.request(feeds, rand.IntN(len(feeds)), size)
	req.MaxBytes, req.MaxWaitMillis = size, int32(maxWait.Milliseconds())
	// A gateway, which grants no sessions, ends a waiting fetch with its fastest node's records and
	// discards the others'. It collects all for a fetch that does not wait.
	if c.busy && req.SessionID == 0 {
		req.MinBytes = 0
	}
	sent := c.router.copier.opts.Now()
	resp, err := c.fetch(ctx, req)
	if err != nil {
		return 0, err
	}
	if c.session.advance(resp); resp.ErrorCode != 0 && req.SessionEpoch == 0 {
		return 0, kerr.ErrorForCode(resp.ErrorCode)
	}
	var replies []reply
	for _, t := range resp.Topics {
		for i := range t.Partitions {
			if q := c.session.asked[sourceKey{t.TopicID, t.Partitions[i].Partition}]; q != nil && q.round != 0 {
				q.round, replies = 0, append(replies, reply{q.feed, &t.Partitions[i]})
			}
		}
	}
	c.readFollowers(ctx, replies, size)
	for _, r := range replies {
		bytes += len(r.part.RecordBatches)
		r.feed.receive(r.part, sent, held)
	}
	c.throttle.adapt(resp, size, bytes)
	if resp.ErrorCode == 0 && !withheld(resp) && req.SessionEpoch > 0 {
		for _, q := range c.session.asked {
			if q.round != 0 { // a session leaves out what has not changed
				q.feed.follow(sent, held)
			}
		}
	}
	if bytes == 0 && slices.ContainsFunc(replies, func(r reply) bool { return redirected(r.part) }) { // the leader has not waited
		err = pace.Sleep(ctx, scanInterval)
	}
	return bytes, err
}

func (c *connection) fetch(ctx context.Context, req *kmsg.FetchRequest) (*kmsg.FetchResponse, error) {
	before := c.dials.Load()
	resp, err := req.RequestWith(ctx, c.broker)
	switch {
	case err != nil:
		return nil, err
	case c.fetched && c.dials.Load() != before: // the client reconnects without an error
		return nil, errReconnected
	case resp.Version < fetchByID:
		return nil, errors.New("it cannot fetch by topic id: mirrors need Kafka 3.1 or later")
	}
	if c.fetched = true; resp.ThrottleMillis > 0 {
		c.throttle.until = time.Now().Add(time.Duration(resp.ThrottleMillis) * time.Millisecond)
	}
	return resp, nil
}
