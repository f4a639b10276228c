// Package deadletter writes the rejected and exhausted records of share groups to their dead-letter
// topics (KIP-1191).
//
// Such records are first committed as archiving in their own partition. Its leader appends a batch of
// letters to the dead-letter topic, and then commits the records as done. A failure in between causes
// duplicates. Failed writes are repeated until they succeed, or until etcd confirms that the group has no
// dead-letter topic any more. A node without etcd relies on the newest metadata among its peers instead.
//
// Memory is bounded by one read, a batch of largeBytes for each worker, and one larger letter.
//
// The right to read a copied record is checked when the letter is written, for the users who configured
// the copies, because the group's topics can change. A denial leaves only the headers, so removing a
// user stops no queue.
package deadletter

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/raftsman/raftsman/internal/base/jobs"
	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/cluster/peers"
	"github.com/raftsman/raftsman/internal/delivery"
	"github.com/raftsman/raftsman/internal/limits/budget"
	"github.com/raftsman/raftsman/internal/model/share"
	"github.com/raftsman/raftsman/internal/raftnet"
	"github.com/raftsman/raftsman/internal/replica"
	"github.com/raftsman/raftsman/internal/replica/partition"
	"github.com/raftsman/raftsman/internal/security/access"
)

const (
	scanInterval       = time.Second
	minPause, maxPause = 100 * time.Millisecond, time.Second // before a retry
	extraWorkers       = 12                                  // of all lanes together, besides the first of each
	laneWorkers        = 4
)

// UnknownTopic is the dead-letter topic of a group whose configuration is unreadable or may be outdated. Its letters wait.
// No setting has this value, because settings are trimmed.
const UnknownTopic = " unknown"

// Options configure a Writer.
type Options struct {
	Self     int32
	Store    *cluster.Store
	Net      *raftnet.Net
	Peers    *peers.Directory
	Gate     *access.Gate
	Leaders  *peers.Leaders
	Replicas *replica.Manager
	Delivery *delivery.Service
	Budget   *budget.Budget // of share groups; no partition is scanned while it is unused
	Settings func(group string) share.Settings
	// CreateTopic creates a topic with the default numbers of partitions and replicas.
	CreateTopic func(ctx context.Context, name string, config map[string]string) error
	DiskFull    func() bool
	Registerer  prometheus.Registerer
	Logger      *slog.Logger
	Board       *jobs.Board
	Now         func() time.Time
}

// A Writer writes the dead letters of the partitions that a node leads, and stores those of its peers.
type Writer struct {
	opts     Options
	metrics  metrics
	scarce   atomic.Int64 // partitions without room for more delivery state, at the last scan
	notified chan *partition.Partition
	workers  sync.WaitGroup
	warned   atomic.Int64 // of denied copies, in Unix ms

	reading sync.Mutex // held while records are copied
	large   sync.Mutex // held while a letter above largeBytes is in memory

	mu      sync.Mutex // precedes the partitions' locks
	jobs    map[origin]*job
	lanes   map[laneKey]*lane
	running int // workers
}

// An origin is one group in one partition.
type origin struct {
	p     *partition.Partition
	group string
}

// waiting returns the origin's state and its waiting ranges, or nothing if another node leads or a switch
// has sealed the partition.
func (o origin) waiting() (*share.Group, []share.Range) {
	state, _, leading := o.p.Shares().State()
	if g := state.Group(o.group); g != nil && leading && !o.p.Mirror().Frozen() {
		return g, g.Archiving()
	}
	return nil, nil
}

// A job exists while an origin has waiting letters. One worker at a time has it.
type job struct {
	origin

	// Writer.mu guards these.
	err     error     // of the last attempt
	retryAt time.Time // zero while a lane has the job
}

// A lane is a queue of jobs with its own workers. Each topic has one, and another for retries, so that
// writes that hang delay no others. For the same reason, a lane's first worker needs nothing that others hold.
type lane struct {
	queue   []*job
	workers int
}

type laneKey struct {
	topic string
	retry bool
}

// New returns a Writer. Call it before the network starts.
func New(opts Options) (*Writer, error) {
	w := &Writer{
		opts: opts, notified: make(chan *partition.Partition, 1024),
		jobs: map[origin]*job{}, lanes: map[laneKey]*lane{},
	}
	lettersCall.Handle(opts.Net, w.handleLetters)
	routeCall.Handle(opts.Net, w.handleRoute)
	opts.Board.Watch(w.scarceProblems)
	return w, w.metrics.register(opts.Registerer)
}

// Notify tells the Writer that a partition has new letters. It does not block.
func (w *Writer) Notify(p *partition.Partition) {
	select {
	case w.notified <- p:
	default: // the next scan finds them
	}
}

// Run writes letters until ctx ends.
func (w *Writer) Run(ctx context.Context) {
	defer w.workers.Wait()
	scan := time.NewTicker(scanInterval)
	defer scan.Stop()
	var retry <-chan time.Time
	for {
		var busy bool
		select {
		case <-ctx.Done():
			return
		case p := <-w.notified:
			busy = w.discover(ctx, p) > 0
		case <-scan.C:
			busy = w.scan(ctx)
		case now := <-retry:
			busy, retry = w.retry(ctx, now), nil
		}
		if busy && retry == nil {
			retry = time.After(minPause)
		}
	}
}

// discover starts the missing jobs of a partition, and returns how many of its letters wait.
func (w *Writer) discover(ctx context.Context, p *partition.Partition) (letters int64) {
	state, _, leading := p.Shares().State()
	if !leading {
		return 0
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, g := range state.Groups {
		n, o := count(g.Archiving()), origin{p, g.Name}
		if letters += n; n > 0 && w.jobs[o] == nil {
			w.jobs[o] = &job{origin: o}
			w.enqueueLocked(ctx, w.jobs[o])
		}
	}
	return letters
}

// retry queues the failed jobs that are due, and reports whether any job exists.
func (w *Writer) retry(ctx context.Context, now time.Time) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, j := range w.jobs {
		if !j.retryAt.IsZero() && !now.Before(j.retryAt) {
			w.enqueueLocked(ctx, j)
		}
	}
	return len(w.jobs) > 0
}

func (w *Writer) enqueueLocked(ctx context.Context, j *job) {
	key := laneKey{w.opts.Settings(j.group).DeadLetterTopic, j.err != nil}
	if w.lanes[key] == nil {
		w.lanes[key] = new(lane)
	}
	l := w.lanes[key]
	if l.queue, j.retryAt = append(l.queue, j), (time.Time{}); l.workers == 0 || !key.retry && l.workers < laneWorkers && w.running-len(w.lanes) < extraWorkers {
		l.workers, w.running = l.workers+1, w.running+1
		w.workers.Go(func() {
			for j := w.next(key); j != nil && ctx.Err() == nil; j = w.next(key) {
				w.finish(ctx, j, w.attempt(ctx, j.origin))
			}
		})
	}
}

// next takes a job from a lane. After nil the worker must end.
func (w *Writer) next(key laneKey) (j *job) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if l := w.lanes[key]; len(l.queue) > 0 {
		j, l.queue = l.queue[0], l.queue[1:]
	} else if l.workers, w.running = l.workers-1, w.running-1; l.workers == 0 {
		delete(w.lanes, key)
	}
	return j
}

// finish ends a job after an attempt, or schedules the next one.
func (w *Writer) finish(ctx context.Context, j *job, err error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	_, ranges := j.waiting()
	if j.err = err; len(ranges) == 0 {
		err = nil
	}
	switch since := w.report(j.origin, count(ranges), err); {
	case len(ranges) == 0:
		delete(w.jobs, j.origin)
	case err == nil:
		w.enqueueLocked(ctx, j)
	default:
		j.retryAt = time.Now().Add(min(time.Since(since)/2, maxPause))
	}
}

func count(ranges []share.Range) (n int64) {
	for _, r := range ranges {
		n += r.End - r.First
	}
	return n
}
