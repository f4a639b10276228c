package tierstore

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/raftsman/raftsman/internal/base/jobs"
	"github.com/raftsman/raftsman/internal/base/pace"
	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/storage/objstore"
	"github.com/raftsman/raftsman/pkg/election"
)

// Options configure a Service.
type Options struct {
	Self      int32
	ClusterID string
	Objects   objstore.Store // nil on a node without tiered storage
	Metadata  *cluster.Store
	Logger    *slog.Logger
	Board     *jobs.Board
	// Address returns where people find the node, for the text of its signs.
	Address func() string
	// Changed is called when Registration has a new result. It must not block.
	Changed func()
}

// A Service is one node's tiering.StoreIdentity.
type Service struct {
	opts                      Options
	leadership                atomic.Pointer[election.Leadership] // the newest, which may have ended
	shared                    atomic.Pointer[sharing]
	watching, writing, purges task
	drawn                     drawnID // only the task writing uses it

	usage    atomic.Pointer[usage]
	signing  task
	signer   signer
	gate     gate
	mayPurge func(context.Context) error // MayDelete, except in tests

	mu       sync.Mutex
	reading  reading
	writeErr error                // why this node, as the controller, could not write the marker
	purged   map[string]time.Time // when the last complete purge began, by topic id

	unreachable bool // the store does not respond, and reading keeps its id

	probing task
	doubt   bool // probes are wanted
	probes  probes

	trials trials
}

// New returns a Service, which works while Run runs.
func New(o Options) *Service {
	s := &Service{opts: o, purged: make(map[string]time.Time)}
	s.watching = task{step: s.watch, wake: make(chan struct{}, 1)}
	s.probing = task{step: s.probe, wake: make(chan struct{}, 1)}
	s.trials.task = task{step: s.runTrials, wake: make(chan struct{}, 1)}
	s.writing = s.controllerTask("write the marker", s.establish)
	s.purges = s.controllerTask("purge deleted topics", s.purgeDue)
	s.signing = task{step: s.signer.step, wake: make(chan struct{}, 1), followsLayout: true}
	s.signer.Service, s.signer.turn = s, make(turn, 1)
	s.gate.turn, s.gate.verdict.err, s.mayPurge = make(turn, 1), errNoMetadata, s.MayDelete
	o.Board.Watch(s.trials.problems)
	if o.Objects != nil {
		s.reading.err = cluster.ErrStorePending
	}
	return s
}

// Run works until ctx ends. Without a store it returns at once.
func (s *Service) Run(ctx context.Context) {
	if s.opts.Objects == nil {
		return
	}
	var tasks sync.WaitGroup
	for _, t := range []task{s.watching, s.writing, s.purges, s.signing, s.probing, s.trials.task} {
		tasks.Go(func() { t.run(ctx, s.opts.Metadata) })
	}
	tasks.Wait()
}

// Lead starts the controller's work, for as long as the leadership is valid. It does not block.
func (s *Service) Lead(l *election.Leadership) {
	s.notePurge(nil)
	s.leadership.Store(l)
	s.writing.signal()
	s.purges.signal()
}

// controls reports whether this node may act as the controller now.
func (s *Service) controls() bool {
	l, v := s.leadership.Load(), s.opts.Metadata.View()
	return l != nil && l.Valid() && v.Source == cluster.SourceEtcd && v.Frozen == "" && v.TieringLevel() == nil &&
		v.Winner != nil && v.Winner.CreateRevision == l.Token.CreateRevision
}

const (
	retryMin, retryMax = 200 * time.Millisecond, 15 * time.Second
	idlePause          = time.Hour
	logInterval        = time.Minute
)

// A step returns the pause until it is due again.
type step func(context.Context, *cluster.View) (time.Duration, error)

// A task repeats a step: when it is due, when signalled, and when the level or the store's key changes.
type task struct {
	step          step
	wake          chan struct{}
	followsLayout bool // any change of the layout repeats a step that has succeeded
}

func (s *Service) controllerTask(name string, do step) task {
	var loggedAt time.Time
	return task{wake: make(chan struct{}, 1), followsLayout: true, step: func(ctx context.Context, _ *cluster.View) (time.Duration, error) {
		if !s.controls() {
			return idlePause, nil
		}
		pause, err := do(ctx, s.opts.Metadata.View())
		if err != nil && ctx.Err() == nil && s.controls() && time.Since(loggedAt) >= logInterval {
			loggedAt = time.Now()
			s.opts.Logger.Warn("the controller's work on tiered storage failed, retrying", "task", name, "err", err)
		}
		return pause, err
	}}
}

func (t task) signal() {
	select {
	case t.wake <- struct{}{}:
	default:
	}
}

func (t task) run(ctx context.Context, metadata *cluster.Store) {
	changed, cancel := metadata.SubscribeTo(cluster.Layout)
	defer cancel()
	backoff, due := pace.Backoff{Min: retryMin, Max: retryMax}, time.NewTimer(0)
	defer due.Stop()
	var level cluster.Level
	var revision int64
	for failed := false; ; {
		select {
		case <-ctx.Done():
			return
		case <-due.C:
		case <-t.wake:
		case <-changed:
			if v := metadata.View(); v.Level == level && v.TieredStorage.ModRevision == revision && (failed || !t.followsLayout) {
				continue
			}
		}
		v := metadata.View()
		level, revision = v.Level, v.TieredStorage.ModRevision
		pause, err := t.step(ctx, v)
		if failed = err != nil; failed {
			pause = pace.Jitter(backoff.Next())
		} else {
			backoff.Reset()
		}
		due.Reset(pause)
	}
}
