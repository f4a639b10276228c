package coordinator

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/base/jobs"
	"github.com/raftsman/raftsman/internal/base/pace"
	"github.com/raftsman/raftsman/internal/coordinator/group"
	"github.com/raftsman/raftsman/internal/coordinator/statelog"
)

// Options of a coordinator. All but Topics, Metrics and MaxWaiting are needed.
type Options struct {
	Log    statelog.Log
	Term   uint64 // of the replica's leadership
	Groups group.Config
	Now    func() time.Time
	Logger *slog.Logger
	Board  *jobs.Board
	// Topics returns the present topics without blocking. Default: there are none.
	Topics func() *group.Topics
	// RunTask sets the results of a share group's task. It returns within seconds, or when ctx ends.
	RunTask func(ctx context.Context, task *group.ShareTask)
	// Metrics count what coordinators do. Default: nobody sees them.
	Metrics *Metrics
	// MaxWaiting bounds the requests that are not answered; more are asked to come back. Those that wait
	// for other members do not count, or one group could stop all others. Default 20,000.
	MaxWaiting int
}

// Done is called once, on any goroutine, with the response or with a *kerr.Error
// that says why this coordinator has none. It must not block.
type Done func(resp kmsg.Response, err error)

// Coordinator coordinates the groups of one partition for one term.
type Coordinator struct {
	opts        Options
	log         *slog.Logger
	wake        chan struct{}             // something is in the fields below
	inspections chan func(*group.Machine) // requests of inspect

	mu       sync.Mutex
	state    state
	waiting  int // requests that are neither answered nor parked
	calls    []*call
	markings []*marking
	removed  []group.DeletedTopic
	groups   group.Config
	altered  bool // groups is news to the machine
	bequests []bequest
	left     []group.Sessions // of the last machine
	leftAt   time.Time
	verified []verdict
	finished []*group.ShareTask
	flights  []*flight // batches on their way, in order
}

type state int

const (
	loading state = iota
	serving
	over
)

var stateNames = [...]string{"loading", "serving", "over"}

// call is a request that is not answered yet.
type call struct {
	client  group.Client
	req     kmsg.Request
	done    Done
	parked  bool
	confirm bool // the response waits until a majority has confirmed the term
}

// New makes a coordinator; nothing happens before Run.
func New(opts Options) *Coordinator {
	if opts.MaxWaiting == 0 {
		opts.MaxWaiting = 20_000
	}
	if opts.Topics == nil {
		none := group.NewTopics(nil)
		opts.Topics = func() *group.Topics { return none }
	}
	if opts.Metrics == nil {
		opts.Metrics, _ = NewMetrics(nil) // without a registerer nothing fails
	}
	return &Coordinator{opts: opts, log: opts.Logger, wake: make(chan struct{}, 1), inspections: make(chan func(*group.Machine)), groups: opts.Groups}
}

// Do takes a request that group.Machine.Handle understands. The request belongs
// to the coordinator until done is called. Do does not block, but may call done.
func (c *Coordinator) Do(client group.Client, req kmsg.Request, done Done) {
	c.submit(&call{client: client, req: req, done: done})
}

// DoConfirmed is Do for a request whose response shows stored state. It holds the response back until a majority has
// confirmed the term, so that it cannot come from a leader that was deposed.
func (c *Coordinator) DoConfirmed(client group.Client, req kmsg.Request, done Done) {
	c.submit(&call{client: client, req: req, done: done, confirm: true})
}

func (c *Coordinator) submit(x *call) {
	err := c.enqueue(x)
	switch {
	case err == kerr.CoordinatorLoadInProgress:
		x.done(Loading(x.req))
	case err != nil:
		x.done(nil, err)
	}
}

// Loading is the answer to a request that can't be taken yet. Clients repeat most after
// COORDINATOR_LOAD_IN_PROGRESS, but would give up a SyncGroup, and some their session
// for a Heartbeat. So, as in Kafka, those join again, and these hear nothing new.
func Loading(req kmsg.Request) (kmsg.Response, error) {
	switch req.(type) {
	case *kmsg.SyncGroupRequest:
		return nil, kerr.RebalanceInProgress
	case *kmsg.HeartbeatRequest:
		return req.ResponseKind(), nil
	}
	return nil, kerr.CoordinatorLoadInProgress
}

func (c *Coordinator) enqueue(x *call) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case c.state == over:
		return kerr.NotCoordinator
	case c.state == loading, c.waiting >= c.opts.MaxWaiting:
		return kerr.CoordinatorLoadInProgress
	}
	c.waiting++
	c.calls = append(c.calls, x)
	c.poke()
	return nil
}

// RemoveTopic has the groups forget a topic that was deleted.
func (c *Coordinator) RemoveTopic(topic group.DeletedTopic) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.state != over {
		c.removed = append(c.removed, topic)
		c.poke()
	}
}

// bequest is what another coordinator knew of sessions, and from when on they run: when
// that was told, or when the groups were loaded if that is later.
type bequest struct {
	sessions []group.Sessions
	at       time.Time
}

// maxBequests bounds those that wait for the machine.
const maxBequests = 100

// Inherit tells what the partition's last coordinator knew of its members' sessions
// when it ended, a moment ago.
func (c *Coordinator) Inherit(sessions []group.Sessions) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.state != over && len(c.bequests) < maxBequests {
		c.bequests = append(c.bequests, bequest{sessions, c.opts.Now()})
		c.poke()
	}
}

// Sessions is what the coordinator knew of its members' sessions when it ended, and
// how long ago that was. Call it when Run has returned.
func (c *Coordinator) Sessions() (sessions []group.Sessions, ago time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.left, c.opts.Now().Sub(c.leftAt)
}

// Configure changes the groups' configuration, which must be valid.
func (c *Coordinator) Configure(groups group.Config) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.groups, c.altered = groups, true
	c.poke()
}

func (c *Coordinator) poke() {
	select {
	case c.wake <- struct{}{}:
	default:
	}
}

// answer settles a call.
func (c *Coordinator) answer(x *call, resp kmsg.Response, err error) {
	if !x.parked {
		c.uncount()
	}
	x.done(resp, err)
}

// park has a call wait without a place among Options.MaxWaiting.
func (c *Coordinator) park(x *call) {
	if !x.parked {
		x.parked = true
		c.uncount()
	}
}

func (c *Coordinator) uncount() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.waiting--
	if c.waiting < 0 {
		panic("BUG: a group request was answered twice")
	}
}

// reloadDelay is how long a log is left alone that can't be read, or did not take what
// had to be written at once.
const reloadDelay = time.Second

// Run coordinates until ctx ends or the term is over, answers all that waits with
// NOT_COORDINATOR, and returns when nothing runs for the coordinator any more.
func (c *Coordinator) Run(ctx context.Context) {
	c.opts.Metrics.enter(over, loading)
	defer c.enter(over)
	defer jobs.Coordinator.Note(c.opts.Board, c, nil)
	defer jobs.SkippedRecords.Note(c.opts.Board, c, nil)
	for ctx.Err() == nil {
		loadedAt := c.opts.Now()
		jobs.Coordinator.Begin(c.opts.Board, c)
		m, err := c.load(ctx)
		jobs.Coordinator.Note(c.opts.Board, c, err)
		switch {
		case errors.Is(err, statelog.ErrTermOver) || ctx.Err() != nil:
			return
		case err != nil:
			c.log.Error("cannot load the groups of a partition, retrying", "err", err)
			_ = pace.Sleep(ctx, reloadDelay) // the loop looks at ctx
			continue
		}
		c.enter(serving)
		began := c.opts.Now()
		newTerm(c, m, loadedAt).serve(ctx)
		if _, _, leads := c.opts.Log.Serves(c.opts.Term); !leads {
			return
		}
		c.enter(loading)
		if c.opts.Now().Sub(began) < reloadDelay {
			_ = pace.Sleep(ctx, reloadDelay) // the loop looks at ctx
		}
	}
}

// enter changes the state. What was queued for the last machine is refused.
func (c *Coordinator) enter(s state) {
	c.mu.Lock()
	c.opts.Metrics.enter(c.state, s)
	c.state = s
	calls, markings := c.calls, c.markings
	c.calls, c.markings = nil, nil
	c.mu.Unlock()
	for _, x := range markings {
		x.done(kerr.NotLeaderForPartition)
	}
	for _, x := range calls {
		c.answer(x, nil, kerr.NotCoordinator)
	}
}
