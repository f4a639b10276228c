package transactions

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/raftsman/raftsman/internal/base/jobs"
	"github.com/raftsman/raftsman/internal/base/pace"
	"github.com/raftsman/raftsman/internal/coordinator/statelog"
	"github.com/raftsman/raftsman/internal/coordinator/txn"
	"github.com/raftsman/raftsman/internal/limits/budget"
	"github.com/raftsman/raftsman/internal/replica/partition"
)

// Config holds Kafka's broker settings for transactions.
type Config struct {
	MaxTimeout time.Duration // transaction.max.timeout.ms
	Expiration time.Duration // transactional.id.expiration.ms
}

// Options of a Coordinator. All but Budget and Reached are needed.
type Options struct {
	Log    statelog.Log
	Term   uint64
	Config func() Config
	// NewID returns a producer id that was never used.
	NewID func(context.Context) (int64, error)
	// Mark returns when every partition has the marker or is deleted, or with an error when ctx ends.
	Mark    func(ctx context.Context, m partition.Marker, partitions []txn.Partition) error
	Now     func() time.Time
	Logger  *slog.Logger
	Board   *jobs.Board
	Metrics *Metrics
	Budget  *budget.Budget
	// Reached returns the time by which ids expire. None does while it is the Unix epoch. Default: Now.
	Reached func() time.Time
}

// Coordinator coordinates the transactional ids of one partition for one term.
type Coordinator struct {
	Options
	commits atomic.Int64 // decided in this term

	mu      sync.Mutex
	session *session      // nil while loading
	loaded  chan struct{} // closed when session or over is set
	over    bool
}

// New makes a coordinator; nothing happens before Run.
func New(opts Options) *Coordinator { return &Coordinator{Options: opts, loaded: make(chan struct{})} }

// reloadDelay is the pause after a log could not be read or written.
const reloadDelay = time.Second

// Run coordinates until ctx ends or the term is over, and returns when nothing runs any more.
func (c *Coordinator) Run(ctx context.Context) {
	defer c.enter(nil, true)
	defer jobs.Coordinator.Note(c.Board, c, nil)
	defer jobs.SkippedRecords.Note(c.Board, c, nil)
	for ctx.Err() == nil {
		jobs.Coordinator.Begin(c.Board, c)
		s, err := c.load(ctx)
		jobs.Coordinator.Note(c.Board, c, err)
		switch {
		case errors.Is(err, statelog.ErrTermOver) || ctx.Err() != nil:
			return
		case err != nil:
			c.Logger.Error("cannot load the transactions of a partition, retrying", "err", err)
		default:
			s.serve(ctx)
			c.enter(nil, false)
		}
		if _, _, leads := c.Log.Serves(c.Term); !leads {
			return
		}
		_ = pace.Sleep(ctx, reloadDelay) // the loop looks at ctx
	}
}

func (c *Coordinator) load(ctx context.Context) (*session, error) {
	s := &session{Coordinator: c, ids: make(map[string]*entry), holds: make(map[string]*hold)}
	err := statelog.Scan(ctx, c.Log, c.Term, func(r statelog.Stored) {
		switch id, state, err := txn.Decode(r.Key, r.Value); {
		case err != nil:
			jobs.SkippedRecords.Note(c.Board, c, err)
			c.Logger.Error("skipped an unreadable transaction record", "do", "look for open transactions: raftsman txn list", "offset", r.Offset, "err", err)
		case state.Known():
			s.ids[id] = &entry{State: state}
		default:
			delete(s.ids, id)
		}
	})
	if err != nil {
		return nil, err
	}
	c.Logger.Info("coordinating the transactions of the partition", "term", c.Term, "ids", len(s.ids))
	return s, nil
}

func (c *Coordinator) enter(s *session, over bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.session, c.over = s, over
	close(c.loaded)
	c.loaded = make(chan struct{})
}

// loadPatience is how long a request waits for the log to be loaded. Clients back off for longer
// than most loads take.
const loadPatience = 500 * time.Millisecond

// serving returns the present session.
func (c *Coordinator) serving(ctx context.Context) (*session, error) {
	var late <-chan time.Time
	for {
		c.mu.Lock()
		s, over, loaded := c.session, c.over, c.loaded
		c.mu.Unlock()
		switch {
		case over:
			return nil, kerr.NotCoordinator
		case s != nil:
			return s, nil
		case late == nil:
			late = time.After(loadPatience)
		}
		select {
		case <-loaded:
		case <-late:
			return nil, kerr.CoordinatorLoadInProgress
		case <-ctx.Done():
			return nil, kerr.CoordinatorLoadInProgress
		}
	}
}
