// Package lag exports the lag and the losses of the groups that a node coordinates, and judges their progress. It
// asks the partitions' leaders in the background, so a scrape does not wait for other nodes.
package lag

import (
	"context"
	"encoding/json"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/cluster/peers"
	"github.com/raftsman/raftsman/internal/coordinator"
	"github.com/raftsman/raftsman/internal/coordinator/group"
	"github.com/raftsman/raftsman/internal/pace"
	"github.com/raftsman/raftsman/internal/progress"
	"github.com/raftsman/raftsman/internal/raftnet"
	"github.com/raftsman/raftsman/internal/replica"
	"github.com/raftsman/raftsman/internal/replica/partition"
)

const (
	// The pause after a round is pauseFactor times its duration, within these bounds.
	minPause, maxPause = 5 * time.Second, time.Minute
	pauseFactor        = 100

	timeout    = 5 * time.Second
	maxQueries = 256    // in one message
	maxCached  = 50_000 // timestamps
	// activeFor is how long after its last commit a group without members counts as active.
	activeFor = 24 * time.Hour
)

// Options configure a Monitor.
type Options struct {
	Self int32
	// MaxSeries is how many pairs of a group and a topic have their own series. Negative: none is measured.
	MaxSeries int

	Net      *raftnet.Net
	Store    *cluster.Store
	Leaders  *peers.Leaders
	Replicas *replica.Manager
	Groups   *coordinator.Manager
	Now      func() time.Time
	Activity func(p *partition.Partition, group string) (inFlight, waiting int64) // of a share group
}

// Monitor measures the lag. It is a prometheus.Collector.
type Monitor struct {
	opts     Options
	last     atomic.Pointer[report]
	remote   lookups
	verdicts verdicts
}

// New must be called before the network starts.
func New(opts Options) *Monitor {
	m := &Monitor{opts: opts, remote: lookups{wake: make(chan struct{}, 1), all: make(map[position]lookup)}}
	m.last.Store(new(report))
	opts.Net.Handle(peers.KindLag, m.handleQueries)
	return m
}

// Run measures until ctx ends.
func (m *Monitor) Run(ctx context.Context) {
	var wg sync.WaitGroup
	defer wg.Wait()
	wg.Go(func() { m.runLookups(ctx) })
	if m.opts.MaxSeries < 0 {
		<-ctx.Done()
	}
	var cached map[subject]answer
	for pause := minPause; pace.Sleep(ctx, pause) == nil; {
		began := time.Now()
		r := round{Monitor: m, report: &report{lost: losses{}}, cached: cached, timestamps: map[subject]answer{}, failed: map[int32]bool{}}
		r.trackers = make(map[string]*progress.Tracker)
		for _, c := range m.opts.Groups.All() {
			r.measure(ctx, r.positions(ctx, c))
		}
		r.publish()
		r.report.restLost = r.report.lost.limit(max(m.opts.MaxSeries, 0))
		m.last.Store(r.report)
		cached, pause = r.timestamps, min(max(pauseFactor*time.Since(began), minPause), maxPause)
	}
}

// round is one measurement of all groups.
type round struct {
	*Monitor
	report *report
	// The timestamps of the last round and of this one: a group that stands still costs no reads.
	cached, timestamps map[subject]answer
	failed             map[int32]bool // leaders that are not asked again

	trackers        map[string]*progress.Tracker
	tracked, series int // their positions and topics
}

// measure adds the groups of one coordinator to the report.
func (r *round) measure(ctx context.Context, all []group.Position) {
	view, byLeader := r.opts.Store.View(), map[int32][]query{}
	for i, p := range all {
		if t := view.Topics.Get(p.Topic); p.Partition >= 0 && p.Partition < t.Partitions {
			q := query{position: position{t.ID, p.Partition, p.Offset}, of: &all[i]}
			if p.Share {
				q.ShareGroup = p.Group
				q.Offset = r.cached[q.subject()].Start
			}
			q.Timestamp = r.cached[q.subject()].Timestamp
			leader, _ := r.opts.Leaders.Of(q.partition())
			byLeader[leader.Node] = append(byLeader[leader.Node], q)
		}
	}
	found, observed := map[labels]series{}, observations{}
	for leader, queries := range byLeader {
		for chunk := range slices.Chunk(queries, maxQueries) {
			answers, now := r.ask(ctx, leader, chunk), r.opts.Now()
			if len(answers) != len(chunk) {
				answers = make([]*answer, len(chunk))
			}
			for i, q := range chunk {
				if observed.add(q.of, answers[i], now); q.of.Uncommitted {
					continue
				}
				if q.of.Share {
					r.report.lost.add(labels{groupLabel(q.of.Group), q.of.Topic}, answers[i])
				}
				if answers[i] == nil {
					r.report.unknown++
					continue
				}
				s := seriesOf(*q.of, *answers[i], now)
				if view.Topics.Get(q.of.Topic).Mirror.Active() { // a mirror also commits for idle groups
					s.active = q.of.Subscribed
				}
				if ms := answers[i].Timestamp; ms > 0 && !answers[i].Estimated && len(r.timestamps) < maxCached {
					r.timestamps[q.subject()] = *answers[i]
				}
				found[s.labels] = s.plus(found[s.labels])
			}
		}
	}
	r.report.add(found, r.opts.MaxSeries)
	r.judge(observed)
}

func seriesOf(p group.Position, a answer, now time.Time) series {
	s := series{
		labels: labels{groupLabel(p.Group), p.Topic}, records: float64(a.Records),
		active: p.Subscribed || now.Sub(time.UnixMilli(p.CommittedAt)) < activeFor,
	}
	if a.Timestamp > 0 {
		s.seconds = max(now.Sub(time.UnixMilli(a.Timestamp)).Seconds(), 0)
		// Acknowledgements have no time. The oldest waiting record shows when a share group has stopped.
		s.active = s.active || p.Share && s.seconds < activeFor.Seconds()
	}
	return s
}

// ask returns nil if the leader does not respond.
func (r *round) ask(ctx context.Context, leader int32, queries []query) (answers []*answer) {
	if leader == 0 || r.failed[leader] || ctx.Err() != nil {
		return nil
	}
	if leader == r.opts.Self {
		return r.answer(queries)
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	msg, err := json.Marshal(queries)
	if err == nil {
		msg, err = r.opts.Net.Call(ctx, leader, raftnet.Bulk, peers.KindLag, msg)
	}
	if err != nil || json.Unmarshal(msg, &answers) != nil {
		r.failed[leader] = true
		return nil
	}
	return answers
}
