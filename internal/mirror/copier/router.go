package copier

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"
	"uuid"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"golang.org/x/time/rate"

	"github.com/raftsman/raftsman/internal/base/dial"
	"github.com/raftsman/raftsman/internal/base/pace"
	"github.com/raftsman/raftsman/internal/cluster"
)

const (
	metadataMaxAge  = 10 * time.Second // a deposed leader may never respond with an error
	metadataTimeout = 5 * time.Second
)

// A router assigns a mirror's partitions to the fetchers of their source leaders.
type router struct {
	copier *Copier
	name   string
	mirror cluster.Mirror
	copied *atomic.Int64
	stop   context.CancelFunc
	log    *slog.Logger
	rate   *rate.Limiter
	stale  atomic.Bool // the metadata should be read again

	// These belong to run.
	client    *kgo.Client
	metadata  metadata
	policies  map[string]*policy // by topic; nil is unknown
	overrides bool               // see work.overridesPolicy
	askedAt   time.Time
	failure   error // of the last request for metadata
	feeds     map[*progress]*feed
	fetchers  map[string]*fetcher // by address
}

// A route says where a partition is fetched.
type route struct {
	addr        string
	topicID     [16]byte
	leaderEpoch int32
}

func (r *router) run(ctx context.Context) {
	var wg sync.WaitGroup
	defer wg.Wait()
	defer r.disconnect()
	r.fetchers, r.rate = map[string]*fetcher{}, pace.NewLimiter(r.mirror.Rate)
	for ok := true; ok; ok = pace.Sleep(ctx, scanInterval) == nil {
		var wanted []*progress
		if w := r.copier.workOf(r.name); w != nil {
			r.overrides = w.overridesPolicy()
			wanted = slices.DeleteFunc(slices.Clone(w.partitions), func(p *progress) bool { return !p.wanted() })
		}
		if age := time.Since(r.askedAt); len(wanted) == 0 {
			r.disconnect()
		} else if age > metadataMaxAge || age > retryInterval && r.stale.Swap(false) {
			r.refresh(ctx, wanted)
		}
		if ctx.Err() == nil {
			r.assign(ctx, &wg, r.plan(wanted))
		}
	}
}

// plan returns the feeds by address. It keeps those whose route is the same.
func (r *router) plan(wanted []*progress) map[string][]*feed {
	byAddr, feeds := map[string][]*feed{}, make(map[*progress]*feed, len(wanted))
	for _, p := range wanted {
		to, err := r.metadata.route(p)
		if err == nil && r.policies[p.topic] == nil && r.overrides {
			err = errNoPolicy
		}
		if err != nil {
			if r.stale.Store(true); r.failure != nil && !isObstacle(err) {
				p.fail(r.failure)
			} else if !errors.Is(err, errNotAsked) {
				p.fail(err)
			}
			continue
		}
		f := r.feeds[p]
		if f == nil || f.route != to {
			f = &feed{progress: p, route: to, router: r}
			p.restart()
		}
		f.policy.Store(r.policies[p.topic])
		feeds[p], byAddr[to.addr] = f, append(byAddr[to.addr], f)
	}
	for p, f := range r.feeds {
		f.retired.Store(feeds[p] != f)
	}
	r.feeds = feeds
	return byAddr
}

// assign starts and stops the fetchers, and gives them their feeds.
func (r *router) assign(ctx context.Context, wg *sync.WaitGroup, byAddr map[string][]*feed) {
	for addr, f := range r.fetchers {
		if byAddr[addr] == nil {
			f.stop()
			delete(r.fetchers, addr)
		}
	}
	for addr, feeds := range byAddr {
		if f := r.fetchers[addr]; f != nil {
			f.feeds.Store(&feeds)
			continue
		}
		ctx, stop := context.WithCancel(ctx)
		f := &fetcher{router: r, addr: addr, stop: stop, slots: make(chan struct{}, pipelineDepth)}
		f.feeds.Store(&feeds)
		r.fetchers[addr] = f
		wg.Go(func() { f.run(ctx) })
	}
}

// refresh reads the metadata. After a failure the last routes stay in use.
func (r *router) refresh(ctx context.Context, wanted []*progress) {
	resp, err := r.ask(ctx, wanted)
	if r.askedAt = time.Now(); err == nil {
		r.metadata, r.failure = metadataOf(resp), nil
		r.readPolicies(ctx, resp.Topics)
		return
	}
	if r.failure == nil && ctx.Err() == nil {
		r.log.Warn("cannot read the metadata of a mirror's source; retrying", "err", err)
	}
	r.failure = fmt.Errorf("read the source's metadata: %w", err)
	r.stale.Store(true)
	r.disconnect()
}

func (r *router) ask(ctx context.Context, wanted []*progress) (resp *kmsg.MetadataResponse, err error) {
	if r.client == nil {
		seeds := slices.Clone(r.mirror.From) // these may be down while others lead
		for _, addr := range r.metadata.brokers {
			seeds = append(seeds, addr)
		}
		rand.Shuffle(len(seeds), func(i, j int) { seeds[i], seeds[j] = seeds[j], seeds[i] })
		if r.client, err = r.copier.opts.Sources.Connect(r.mirror, kgo.SeedBrokers(seeds...), kgo.RequestRetries(2)); err != nil {
			return nil, err
		}
	}
	req := kmsg.NewPtrMetadataRequest()
	req.AllowAutoTopicCreation = false
	for i, p := range wanted {
		if i == 0 || p.topic != wanted[i-1].topic { // a topic's partitions are adjacent
			req.Topics = append(req.Topics, kmsg.MetadataRequestTopic{Topic: &p.topic})
		}
	}
	ctx, cancel := dial.WithTimeout(ctx, metadataTimeout)
	defer cancel()
	return req.RequestWith(ctx, r.client)
}

func (r *router) disconnect() {
	if r.client != nil {
		r.client.Close()
		r.client = nil
	}
}

// metadata is a source's response about the topics that a node copies.
type metadata struct {
	clusterID string
	brokers   map[int32]string
	topics    map[string]sourceTopic
}

type sourceTopic struct {
	id     string
	err    error
	routes map[int32]route
}

func metadataOf(resp *kmsg.MetadataResponse) metadata {
	m := metadata{brokers: map[int32]string{}, topics: map[string]sourceTopic{}}
	if resp.ClusterID != nil {
		m.clusterID = *resp.ClusterID
	}
	for _, b := range resp.Brokers {
		m.brokers[b.NodeID] = net.JoinHostPort(b.Host, strconv.Itoa(int(b.Port)))
	}
	for _, t := range resp.Topics {
		routes := make(map[int32]route, len(t.Partitions))
		for _, p := range t.Partitions {
			routes[p.Partition] = route{m.brokers[p.Leader], t.TopicID, p.LeaderEpoch}
		}
		if t.Topic != nil {
			m.topics[*t.Topic] = sourceTopic{uuid.UUID(t.TopicID).String(), kerr.ErrorForCode(t.ErrorCode), routes}
		}
	}
	return m
}

var errNotAsked = errors.New("the source was not asked about the topic yet")

func (m metadata) route(p *progress) (to route, err error) {
	t, asked := m.topics[p.topic]
	to, exists := t.routes[p.index]
	switch {
	case !asked:
		err = errNotAsked
	case m.clusterID != p.sourceCluster:
		err = obstaclef(otherCluster, "another cluster responds at the source's address: its id is %s, not %s", m.clusterID, p.sourceCluster)
	case errors.Is(t.err, kerr.UnknownTopicOrPartition):
		err = obstaclef(topicDeleted, "the topic was deleted at the source")
	case t.err != nil:
		err = sourceError(t.err)
	case t.id != p.sourceTopic:
		err = obstaclef(otherTopic, "the topic was deleted and recreated at the source: its id is %s, not %s", t.id, p.sourceTopic)
	case !exists:
		err = obstaclef(partitionMissing, "the source's topic has no such partition: add it there")
	case to.addr == "":
		err = errors.New("the partition has no leader at the source")
	}
	return to, err
}

// sourceError explains an error code of the source.
func sourceError(err error) error {
	if errors.Is(err, kerr.TopicAuthorizationFailed) {
		return errors.New("the source denies access to the topic: grant the mirror's user Read on it")
	}
	return fmt.Errorf("the source responds with %w", err)
}
