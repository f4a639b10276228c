package copier

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/testkit/testkafka"
)

func TestFeedsFollowTheirRoutes(t *testing.T) {
	type topic = kmsg.MetadataResponseTopic
	f := func(change func(*topic), failure error, kept bool, problem string) {
		t.Helper()
		p, resp := feedOf("a", 0).progress, &kmsg.MetadataResponse{ClusterID: new("source"), Brokers: make([]kmsg.MetadataResponseBroker, 1), Topics: []topic{testkafka.Topic("a", 'a', 1)}}
		r := &router{metadata: metadataOf(resp), failure: failure}
		first := r.plan([]*progress{p})[":0"][0]
		change(&resp.Topics[0])
		r.metadata, p.responded = metadataOf(resp), true
		next := r.plan([]*progress{p})[":0"]
		if slices.Contains(next, first) != kept || first.retired.Load() == kept || r.stale.Load() != (next == nil) || next != nil && p.responded != kept || !strings.Contains(fmt.Sprint(p.problem), problem) {
			t.Errorf("feeds %v after %p, with the problem %v", next, first, p.problem)
		}
	}
	down := errors.New("down")
	f(func(*topic) {}, down, true, "nil")
	f(func(t *topic) { t.Partitions[0].LeaderEpoch++ }, nil, false, "nil")
	f(func(t *topic) { t.Topic = nil }, nil, false, "nil")
	f(func(t *topic) { t.Topic = nil }, down, false, "down")
	f(func(t *topic) { t.Partitions = nil }, down, false, "no such partition")
	f(func(t *topic) { t.Partitions[0].Leader = -1 }, nil, false, "no leader")
	f(func(t *topic) { t.ErrorCode = kerr.TopicAuthorizationFailed.Code }, nil, false, "denies access")
}

func TestRoutersFollowTheirMirrors(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	from := []string{"a"}
	f := func(all map[string]*work, stops, runs bool) {
		t.Helper()
		var wg sync.WaitGroup
		c, stopped := New(Options{Logger: slog.New(slog.DiscardHandler)}), false
		old := &router{mirror: cluster.Mirror{From: from}, stop: func() { stopped = true }}
		c.routers["m"] = old
		c.route(ctx, &wg, all)
		if wg.Wait(); stopped != stops || (c.routers["m"] != old) != stops || (c.routers["m"] != nil) != runs {
			t.Errorf("stopped %t, and %v run", stopped, c.routers)
		}
	}
	of := func(m cluster.Mirror) map[string]*work { return map[string]*work{"m": {mirror: m}} }
	f(of(cluster.Mirror{From: from, ACLs: true}), false, true)
	f(of(cluster.Mirror{From: from, Rate: 1}), true, true)
	f(of(cluster.Mirror{From: from, Credentials: "new"}), true, true)
	f(of(cluster.Mirror{From: []string{"b"}}), true, true)
	f(of(cluster.Mirror{From: from, Paused: true}), true, false)
	f(of(cluster.Mirror{}), true, false)
	f(nil, true, false)
}

func TestRoutesOutlastAFailedRefresh(t *testing.T) {
	addr := testkafka.Start(t, func(req kmsg.Request, resp kmsg.Response) {
		if resp, ok := resp.(*kmsg.MetadataResponse); ok {
			for _, asked := range req.(*kmsg.MetadataRequest).Topics {
				resp.Topics = append(resp.Topics, testkafka.Topic(*asked.Topic, (*asked.Topic)[0], 2))
			}
		}
	})
	r := &router{copier: New(Options{}), mirror: cluster.Mirror{From: []string{addr}}}
	defer r.disconnect()
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	wanted := []*progress{feedOf("a", 0).progress, feedOf("a", 1).progress, feedOf("b", 0).progress}
	for i, ctx := range []context.Context{t.Context(), ended, t.Context()} {
		r.refresh(ctx, wanted)
		if failed := ctx == ended; (r.failure != nil) != failed || (r.client == nil) != failed || r.stale.Swap(false) != failed || r.askedAt.IsZero() || len(r.plan(wanted)[addr]) != 3 {
			t.Errorf("refresh %d: %+v, %v", i, r.metadata, r.failure)
		}
		r.mirror.From = nil // the known brokers suffice
	}
	stopped := false
	r.fetchers = map[string]*fetcher{addr: {stop: func() { stopped = true }}}
	if r.assign(ended, nil, nil); !stopped || len(r.fetchers) > 0 {
		t.Error("a fetcher without feeds remains")
	}
}
