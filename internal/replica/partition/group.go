package partition

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/raftsman/raftsman/internal/base/pace"
	"github.com/raftsman/raftsman/internal/storage/seglog"
	"github.com/raftsman/raftsman/pkg/replication"
)

// group connects a state machine to raft, and runs the proposer and the maintainer while the replica
// leads.
type group struct {
	shareBytes  atomic.Int64              // the size of its partitions' share.States
	confirmedAt atomic.Pointer[time.Time] // a majority has followed this leader since then

	machine stateMachine
	logger  *slog.Logger
	cfg     *Config

	raft          atomic.Pointer[replication.Group] // nil until open has joined the raft group
	commitsSlowly atomic.Bool                       // see answerRepeats
	failed        atomic.Bool                       // see fail

	// entriesAfter is replication.Group.EntriesAfter.
	entriesAfter func(index uint64, limit int) ([]*raft.Log, bool)

	queue      *Queue
	maintainer maintainer

	statuses chan replication.Status
	cancel   context.CancelFunc
	done     chan struct{}
}

// newGroup returns a group that has not joined raft yet. maxItems is how many items the state
// machine can encode in one entry.
func newGroup(m stateMachine, maxItems int, cfg *Config, logger *slog.Logger) *group {
	g := &group{machine: m, cfg: cfg, logger: logger, statuses: make(chan replication.Status, 1), done: make(chan struct{})}
	g.queue = &Queue{combines: maxItems > 1, ready: make(chan struct{}, 1)}
	g.queue.aligns = cfg.Host != nil && cfg.Host.CanClone()
	g.maintainer = maintainer{group: g, maxItems: maxItems, changed: make(chan struct{}, 1)}
	g.entriesAfter = func(index uint64, limit int) ([]*raft.Log, bool) {
		if opened := g.opened(); opened != nil {
			return opened.EntriesAfter(index, limit)
		}
		return nil, false
	}
	return g
}

// open joins the raft group. The caller sets Name, OnStatus and Weight in cfg.
func (g *group) open(cfg replication.GroupConfig) error {
	cfg.Replica, cfg.Initial, cfg.Term, cfg.OnHalt = g.cfg.Replica, g.cfg.Initial, g.cfg.Term, g.cfg.OnHalt
	cfg.StateMachine, cfg.Membership, cfg.Hold = g.machine, g.machine, g.queue.hold
	cfg.WouldBlock = g.cfg.Segments.Writer.WouldBlock
	raft, err := g.cfg.Host.OpenGroup(cfg)
	if err != nil {
		return err
	}
	g.raft.Store(raft)
	ctx, cancel := context.WithCancel(context.Background())
	g.cancel = cancel
	go g.run(ctx)
	return nil
}

// opened returns the raft group, or nil while it is being opened or its log is settled.
func (g *group) opened() *replication.Group { return g.raft.Load() }

// follow starts or stops the proposer. It has one caller at a time.
func (g *group) follow(s replication.Status, closed bool) {
	g.queue.accept(s.Leading && !closed)
	select { // drop an unread status: only the newest counts
	case <-g.statuses:
	default:
	}
	g.statuses <- s
}

// run runs lead for each term in which the replica leads, until ctx ends.
func (g *group) run(ctx context.Context) {
	defer close(g.done)
	stop := func() {}
	defer func() { stop() }()
	var leads uint64 // the term that a proposer runs for
	for {
		var s replication.Status
		select {
		case <-ctx.Done():
			return
		case s = <-g.statuses:
		}
		term := uint64(0)
		if s.Leading {
			term = s.Term
		}
		if term == leads {
			continue
		}
		stop()
		stop, leads = func() {}, term
		if term == 0 {
			continue
		}
		termCtx, cancel := context.WithCancel(ctx)
		ended := make(chan struct{})
		go func() {
			defer close(ended)
			g.lead(termCtx, term)
		}()
		stop = func() {
			cancel()
			<-ended
		}
	}
}

// lead is one term of leadership. It returns when ctx ends or the term was lost.
func (g *group) lead(ctx context.Context, term uint64) {
	if !g.beginEpoch(ctx, term) {
		return
	}
	g.machine.began()
	window := g.opened().NewWindow()
	flights := make(chan *flight, replication.MaxWindowEntries)
	var wg sync.WaitGroup
	wg.Go(func() {
		for f := range flights {
			answers, linger := g.complete(f)
			window.Leave(f.ticket, time.Since(f.began))
			if len(answers) > 0 {
				wg.Go(func() { g.answerLater(ctx, f.future.Index(), answers) })
			}
			if linger == 0 {
				g.queue.entryDone()
				continue
			}
			wg.Go(func() {
				_ = pace.Sleep(ctx, linger) // entryDone must follow even if ctx has ended
				g.queue.entryDone()
			})
		}
	})
	wg.Go(func() { g.maintainer.run(ctx) })
	g.propose(ctx, window, flights)
	close(flights)
	wg.Wait()
}

// beginEpoch reports whether the first entry of the term was applied.
func (g *group) beginEpoch(ctx context.Context, term uint64) bool {
	raft := g.opened()
	for told := ""; ; {
		err := raft.Propose(nil, g.machine.epochStart()).Error()
		if err == nil {
			return true
		}
		if s := raft.Status(); ctx.Err() != nil || !s.Leading || s.Term != term {
			return false
		}
		if err.Error() != told {
			told = err.Error()
			g.logger.Warn("the first entry of a new leader failed, retrying", "term", term, "err", err)
		}
		select {
		case <-ctx.Done():
			return false
		case <-time.After(20 * time.Millisecond):
		}
	}
}

// fail stops the whole replica after an entry could not be applied, because skipping the entry
// would leave a hole. The replica then serves nothing, since the others may show later offsets.
// It returns the error for this entry and all later ones.
func (g *group) fail(l *raft.Log, cause error) error {
	cause = fmt.Errorf("apply entry %d of term %d: %w", l.Index, l.Term, cause)
	broken := fmt.Errorf("%w: %w", ErrStorage, cause)
	if errors.Is(cause, seglog.ErrClosed) {
		return broken // the replica is being closed
	}
	g.failed.Store(true)
	for _, p := range g.machine.Partitions() {
		p.mu.Lock()
		p.leadingLocked()
		p.mu.Unlock()
	}
	if opened := g.opened(); opened != nil {
		opened.Stop(broken)
	}
	g.logger.Error("the replica can't apply committed entries and has stopped", "do", "fix the cause; the log is intact, and the replica tries again by itself", "err", cause)
	return broken
}

// closeTimeout is how long close waits for entries in flight.
const closeTimeout = 10 * time.Second

func (g *group) ended(limit time.Duration) bool {
	t := time.NewTimer(limit)
	defer t.Stop()
	select {
	case <-g.done:
		return true
	case <-t.C:
		return false
	}
}

// close leaves the raft group, and waits for everything that runs for it. Then it closes the
// partitions' segments.
func (g *group) close() error {
	// Stop the proposer first: a raft that shuts down may leave entries in flight unresolved. A running raft
	// resolves them all, at the latest when a leader without a majority steps down.
	g.queue.accept(false)
	g.cancel()
	// On a full disk, apply may wait forever for buffer memory. Interrupting it is safe, because raft
	// replays the unapplied entries.
	late := time.AfterFunc(closeTimeout, func() {
		for _, p := range g.machine.Partitions() {
			p.interrupt()
		}
	})
	defer late.Stop()
	ended := g.ended(closeTimeout)
	err := g.opened().Close()
	g.queue.accept(false)
	if !ended && !g.ended(time.Second) {
		g.logger.Error("an entry in flight was never resolved; its producer gets no response")
	}
	return errors.Join(err, g.closeLogs())
}

func (g *group) closeLogs() (err error) {
	for _, p := range g.machine.Partitions() {
		err = errors.Join(err, p.closeLog())
	}
	return err
}

func signal(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}
