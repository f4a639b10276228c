package replica

import (
	"context"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"golang.org/x/sync/semaphore"
	"golang.org/x/time/rate"

	"github.com/raftsman/raftsman/internal/base/jobs"
	"github.com/raftsman/raftsman/internal/base/metricset"
	"github.com/raftsman/raftsman/internal/base/pace"
	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/cluster/peers"
	"github.com/raftsman/raftsman/internal/replica/partition"
	"github.com/raftsman/raftsman/internal/storage/iosched"
	"github.com/raftsman/raftsman/internal/storage/seglog"
)

const (
	compactRetry    = 5 * time.Second
	compactRetryMax = 30 * time.Second
)

// Compactor carries out the compactions that leaders have decided for the replicas
// of this node, several at a time. They share CompactionRate and CompactionMemory.
type Compactor struct {
	CompactorOptions
	pace   *rate.Limiter
	kick   chan struct{}
	memory *semaphore.Weighted // of CompactionMemory

	mu      sync.Mutex
	waiting map[compactionKey]*compactionJob
	running map[compactionKey]bool // taken by a worker

	metrics compactionMetrics
}

// compactionKey is a replica of a partition.
type compactionKey struct {
	id      peers.PartitionID
	replica uint64
}

// compactionJob is a replica that has something to compact.
type compactionJob struct {
	id    peers.PartitionID
	since time.Time
	next  time.Time // of the next try
	retry pace.Backoff
}

func NewCompactor(opts CompactorOptions) (*Compactor, error) {
	c := &Compactor{
		CompactorOptions: opts, pace: pace.NewLimiter(opts.CompactionRate), kick: make(chan struct{}, 1),
		waiting: make(map[compactionKey]*compactionJob), running: make(map[compactionKey]bool),
		memory: semaphore.NewWeighted(opts.CompactionMemory),
	}
	if err := c.metrics.register(c); err != nil {
		return nil, fmt.Errorf("register metrics of compaction: %w", err)
	}
	return c, nil
}

// Add has a replica compacted. It does not block.
func (c *Compactor) Add(id peers.PartitionID, replica uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if key := (compactionKey{id, replica}); c.waiting[key] == nil {
		c.waiting[key] = &compactionJob{id: id, since: time.Now(), retry: pace.Backoff{Min: compactRetry, Max: compactRetryMax}}
	}
	c.wakeWorker()
}

func (c *Compactor) wakeWorker() {
	select {
	case c.kick <- struct{}{}:
	default:
	}
}

// Run compacts what waits until ctx ends.
func (c *Compactor) Run(ctx context.Context) {
	tick := time.NewTicker(time.Second)
	defer tick.Stop()
	var workers sync.WaitGroup
	for range max(c.Workers, 1) {
		workers.Go(func() { c.work(ctx, tick.C, c.try) })
	}
	workers.Wait()
}

// work passes due replicas to compact, and never one that another worker has.
func (c *Compactor) work(ctx context.Context, tick <-chan time.Time, compact func(context.Context, compactionKey, compactionJob)) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-c.kick:
		case <-tick:
		}
		for ctx.Err() == nil {
			key, job, ok := c.takeDue(time.Now())
			if !ok {
				break
			}
			c.wakeWorker() // more may be due
			compact(ctx, key, job)
			c.mu.Lock()
			delete(c.running, key)
			c.mu.Unlock()
		}
	}
}

// takeDue returns the replica that has waited longest, and marks it as running.
func (c *Compactor) takeDue(now time.Time) (key compactionKey, job compactionJob, ok bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for r, j := range c.waiting {
		if !c.running[r] && !now.Before(j.next) && (!ok || j.since.Before(job.since)) {
			key, job, ok = r, *j, true
		}
	}
	if ok {
		c.running[key] = true
	}
	return key, job, ok
}

// memoryFor returns the part of CompactionMemory for a compaction that can use wanted bytes.
// One that gets all of it runs alone.
func (c *Compactor) memoryFor(wanted int64) int64 {
	if c.Workers <= 1 || c.LowSpace() {
		return c.CompactionMemory
	}
	return min(wanted, c.CompactionMemory)
}

// try carries out one compaction of a replica.
func (c *Compactor) try(ctx context.Context, key compactionKey, job compactionJob) {
	p, open := c.Replicas.byReplica(key.id, key.replica)
	if !open {
		c.settle(key, nil, !c.obsolete(key))
		return
	}
	c.mu.Lock()
	delete(c.waiting, key) // what is decided from now on is added again
	c.mu.Unlock()
	wanted := p.Compactor().KeyMemory()
	if wanted == 0 {
		jobs.Compaction.Note(c.Board, key, nil)
		return
	}
	memory := c.memoryFor(wanted)
	if c.memory.Acquire(ctx, memory) != nil {
		return
	}
	defer c.memory.Release(memory)
	began := time.Now()
	jobs.Compaction.Begin(c.Board, key)
	stats, more, err := p.Compactor().Compact(ctx, partition.CompactLimits{
		Memory: memory,
		Wait: func(ctx context.Context, bytes int) error {
			defer jobs.Compaction.Begin(c.Board, key)
			return c.Scheduler.Compact(ctx, c.pace, int64(bytes))
		},
	})
	if err != nil {
		err = fmt.Errorf("%s/%d: %w", p.Topic(), key.id.Index, err)
	}
	stays := func() bool { _, is := c.Replicas.byReplica(key.id, key.replica); return is }
	jobs.Compaction.Report(c.Board, key, jobs.Failure{Err: err, Subjects: jobs.Partition(p.Topic(), key.id.Index), While: stays})
	if ctx.Err() != nil || !more && err == nil {
		return
	}
	took := time.Since(began)
	c.metrics.add(stats, took, err)
	c.report(p, job, stats, took, err)
	c.mu.Lock()
	if c.waiting[key] == nil {
		c.waiting[key] = &job // there may be more
	}
	c.mu.Unlock()
	c.settle(key, err, true)
}

// obsolete reports whether a partition has left a replica for good. That the view does not name it
// there proves nothing: a shard's log can be ahead of the view.
func (c *Compactor) obsolete(key compactionKey) bool {
	r, v := c.Replicas, c.Replicas.view()
	f, stored := r.stored(key.replica)
	if !stored || r.topicDeleted(v, key.replica, key.id.TopicID) {
		return true
	}
	topic, _, _ := v.TopicByID(key.id.TopicID)
	a := v.Assignments.Get(cluster.TopicPartition{Topic: topic, Partition: key.id.Index})
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.quarantined[key.replica] || a.TopicID == key.id.TopicID && a.Shard > f.raftGroup().Shard()
}

// settle says when a replica is tried again.
func (c *Compactor) settle(key compactionKey, err error, again bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	j := c.waiting[key]
	switch {
	case j == nil:
	case !again:
		delete(c.waiting, key)
	case err != nil:
		j.next = time.Now().Add(j.retry.Next())
	default:
		j.since = time.Now() // others first
		j.retry.Reset()
		if _, open := c.Replicas.byReplica(key.id, key.replica); !open {
			j.next = j.since.Add(time.Second)
		}
	}
}

func (c *Compactor) report(p *partition.Partition, job compactionJob, stats seglog.CompactStats, took time.Duration, err error) {
	if err != nil {
		c.Logger.Error("a compaction failed, retrying",
			"topic", p.Topic(), "partition", job.id.Index, "retry_in", job.retry.Peek(), "err", err)
		return
	}
	c.Logger.Debug("compacted a partition", "topic", p.Topic(), "partition", job.id.Index, "segments", stats.Segments, "made", stats.Made,
		"before_bytes", stats.Before, "after_bytes", stats.After, "records", stats.Records, "kept", stats.Kept, "passes", stats.Passes, "for", took.Round(time.Millisecond))
}

// compactionMetrics count what compactions have done.
type compactionMetrics struct {
	done, failed, read, written, reclaimed, seconds prometheus.Counter
}

func (m *compactionMetrics) register(c *Compactor) error {
	counter := func(name, help string) prometheus.Counter {
		return prometheus.NewCounter(prometheus.CounterOpts{Name: name, Help: help})
	}
	m.done = counter("raftsman_compactions_total", "Compactions of partitions on this node that were carried out.")
	m.failed = counter("raftsman_compactions_failed_total", "Compactions that failed and are tried again.")
	m.read = counter("raftsman_compaction_read_bytes_total", "Bytes that compactions have read.")
	m.written = counter("raftsman_compaction_written_bytes_total", "Bytes that compactions have written.")
	m.reclaimed = counter("raftsman_compaction_reclaimed_bytes_total", "Bytes that compactions have freed.")
	m.seconds = counter("raftsman_compaction_seconds_total", "Time that compactions have taken.")
	pending := prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "raftsman_compactions_pending", Help: "Replicas on this node with a compaction that was decided and not carried out yet."},
		func() float64 {
			c.mu.Lock()
			defer c.mu.Unlock()
			count := len(c.waiting)
			for key := range c.running {
				if c.waiting[key] == nil {
					count++
				}
			}
			return float64(count)
		})
	dirty := prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "raftsman_compaction_dirty_bytes", Help: "Bytes of sealed segments of compacted topics on this node that were never compacted."},
		func() (bytes float64) {
			for _, p := range c.Replicas.Partitions() {
				bytes += float64(p.Partition.Compactor().DirtyBytes())
			}
			return bytes
		})
	return metricset.Register(c.Registerer, m.done, m.failed, m.read, m.written, m.reclaimed, m.seconds, pending, dirty)
}

func (m *compactionMetrics) add(stats seglog.CompactStats, took time.Duration, err error) {
	if err != nil {
		m.failed.Inc()
	} else {
		m.done.Inc()
	}
	m.read.Add(float64(stats.Read))
	m.written.Add(float64(stats.Written))
	m.reclaimed.Add(float64(max(stats.Before-stats.After, 0)))
	m.seconds.Add(took.Seconds())
}

// CompactorOptions configure a Compactor.
type CompactorOptions struct {
	CompactionRate   int64 // bytes per second; 0: what the Scheduler allows; negative: no limit
	CompactionMemory int64
	Registerer       prometheus.Registerer
	Replicas         *Manager
	Scheduler        *iosched.Scheduler // may be nil
	Logger           *slog.Logger
	Board            *jobs.Board

	// Workers is how many replicas may be compacted at a time; default 1.
	Workers int
	// LowSpace reports whether the disk lacks room for the output of all workers, which then take
	// turns. It is required with several workers.
	LowSpace func() bool
}
