package copier

import (
	"context"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/cluster/peers"
	"github.com/raftsman/raftsman/internal/mirror/report"
	"github.com/raftsman/raftsman/internal/mirror/source"
	"github.com/raftsman/raftsman/internal/replica"
)

const (
	// scanInterval is how often a node with mirrored topics looks for changes of leadership.
	scanInterval   = 250 * time.Millisecond
	retryInterval  = 500 * time.Millisecond
	requestTimeout = 30 * time.Second
)

// Options configure a Copier.
type Options struct {
	Self int32
	// Memory bounds the bytes that are fetched and not yet committed. Larger batches can exceed it.
	Memory int64

	Sources  source.Connector
	Store    *cluster.Store
	Replicas *replica.Manager
	DiskFull func() bool
	Logger   *slog.Logger
	Now      func() time.Time
}

// A Copier serves all mirrors on one node.
type Copier struct {
	opts     Options
	fetchers atomic.Int64 // that share Options.Memory
	current  atomic.Pointer[map[string]*work]

	// These belong to Run.
	seen    cluster.TopicMap
	topics  map[string]cluster.Topic // those that name a mirror
	known   map[peers.PartitionID]*progress
	routers map[string]*router
}

// work is a node's share of one mirror. It is immutable.
type work struct {
	mirror     cluster.Mirror // zero if its key is missing
	partitions []*progress
	copied     *atomic.Int64 // bytes
}

// New returns a Copier that does nothing until Run.
func New(opts Options) *Copier {
	c := &Copier{opts: opts, topics: map[string]cluster.Topic{}, routers: map[string]*router{}}
	c.current.Store(new(map[string]*work))
	return c
}

// Run copies until ctx ends.
func (c *Copier) Run(ctx context.Context) {
	var wg sync.WaitGroup
	defer wg.Wait()
	changed, unsubscribe := c.opts.Store.SubscribeTo(cluster.Layout)
	defer unsubscribe()
	for {
		all := c.scan(c.opts.Store.View())
		c.current.Store(&all)
		c.route(ctx, &wg, all)
		wake, tick := changed, (<-chan time.Time)(nil)
		if len(c.topics) > 0 {
			wake, tick = nil, time.After(scanInterval)
		}
		select {
		case <-ctx.Done():
			return
		case <-wake:
		case <-tick:
		}
	}
}

// scan finds the mirrored partitions that this node leads, by mirror.
func (c *Copier) scan(v *cluster.View) map[string]*work {
	for name := range v.Topics.ChangedSince(c.seen) {
		if delete(c.topics, name); v.Topics.Get(name).Mirror.Name != "" {
			c.topics[name] = v.Topics.Get(name)
		}
	}
	all, known := map[string]*work{}, make(map[peers.PartitionID]*progress, len(c.known))
	for name, t := range c.topics {
		w := all[t.Mirror.Name]
		if w == nil {
			w = &work{mirror: v.Mirrors[t.Mirror.Name], copied: new(atomic.Int64)}
			if old := c.workOf(t.Mirror.Name); old != nil {
				w.copied = old.copied
			}
			all[t.Mirror.Name] = w
		}
		for index := range t.Partitions {
			id := peers.PartitionID{TopicID: t.ID, Index: index}
			if p := c.led(id, name, t.Mirror); p != nil {
				if p.mirror.Settle(); c.routers[t.Mirror.Name] == nil { // a resumed mirror must not show its old lag
					p.restart()
				}
				known[id], w.partitions = p, append(w.partitions, p)
			}
		}
	}
	c.seen, c.known = v.Topics, known
	return all
}

// led returns the progress of a partition in its current leader epoch, or nil if another node leads it.
func (c *Copier) led(id peers.PartitionID, topic string, from cluster.TopicMirror) *progress {
	p, ok := c.opts.Replicas.Get(id)
	if !ok {
		return nil
	}
	offsets, leading := p.Offsets()
	if !leading {
		return nil
	}
	now := identity{mirror: p.Mirror(), epoch: offsets.Epoch, topic: topic, index: id.Index, sourceCluster: from.ClusterID, sourceTopic: from.TopicID}
	now.generation = max(from.Generation, p.Mirror().Generation())
	if old := c.known[id]; old != nil && old.identity == now {
		return old
	}
	return &progress{identity: now, now: c.opts.Now, since: time.Now()}
}

// route starts and stops the routers. A router serves one address, one set of credentials and one rate.
func (c *Copier) route(ctx context.Context, wg *sync.WaitGroup, all map[string]*work) {
	for name, r := range c.routers {
		if w := all[name]; w == nil || !connects(w.mirror) || w.mirror.Rate != r.mirror.Rate ||
			w.mirror.Credentials != r.mirror.Credentials || !slices.Equal(w.mirror.From, r.mirror.From) {
			r.stop()
			delete(c.routers, name)
		}
	}
	for name, w := range all {
		if c.routers[name] == nil && connects(w.mirror) {
			ctx, stop := context.WithCancel(ctx)
			r := &router{copier: c, name: name, mirror: w.mirror, copied: w.copied, stop: stop, log: c.opts.Logger.With("mirror", name)}
			c.routers[name] = r
			wg.Go(func() { r.run(ctx) })
		}
	}
}

// connects reports whether a mirror may contact its source.
func connects(m cluster.Mirror) bool {
	return len(m.From) > 0 && !m.Paused && !m.Sealing() && !m.Dormant()
}

func (c *Copier) workOf(mirror string) *work { return (*c.current.Load())[mirror] }

// Mirrors returns the mirrors that topics name, also those whose key is missing.
func (c *Copier) Mirrors() []string { return slices.Sorted(maps.Keys(*c.current.Load())) }

// CopiedBytes returns how much this node has committed for a mirror since it started.
func (c *Copier) CopiedBytes(mirror string) int64 {
	if w := c.workOf(mirror); w != nil {
		return w.copied.Load()
	}
	return 0
}

// Partitions describes the partitions of a mirror that this node leads, in no order. It does not block.
func (c *Copier) Partitions(mirror string) (all []report.Partition) {
	w := c.workOf(mirror)
	if w == nil {
		return nil
	}
	for _, p := range w.partitions {
		if r, leading := p.report(mirror, w.mirror); leading {
			r.Leader = c.opts.Self
			all = append(all, r)
		}
	}
	return all
}
