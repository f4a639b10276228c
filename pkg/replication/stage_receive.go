package replication

import (
	"context"
	"errors"
	"fmt"
	"io"
	"sync"
	"time"

	"golang.org/x/time/rate"

	"github.com/raftsman/raftsman/internal/base/pace"
	"github.com/raftsman/raftsman/internal/model/featurelevel"
	"github.com/raftsman/raftsman/internal/raftnet/peercall"
)

var (
	errNewerStaging = errors.New("another leader, or the same one again, began to send segments")
	errStageClosed  = errors.New("the replica is being closed")
)

// receiving sees to it that one leader at a time stages segments at a replica,
// the newest, and none while a manifest is being installed.
type receiving struct {
	mu         sync.Mutex
	term       uint64 // of the newest leader that came
	cancel     context.CancelCauseFunc
	done       chan struct{} // nil: nothing runs
	installing bool
	closed     bool
}

// begin ends what runs, if it is not of a newer leader, and waits for that.
func (r *receiving) begin(ctx context.Context, term uint64) (_ context.Context, end func(), err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for {
		switch {
		case r.closed:
			return nil, nil, errStageClosed
		case term < r.term:
			return nil, nil, fmt.Errorf("stage: a leader of term %d comes after one of term %d", term, r.term)
		case r.installing:
			return nil, nil, errors.New("stage: a manifest is being installed")
		}
		r.term = term
		if r.done == nil {
			break
		}
		r.cancel(errNewerStaging)
		done := r.done
		r.mu.Unlock()
		<-done
		r.mu.Lock()
	}
	done := make(chan struct{})
	ctx, r.cancel = context.WithCancelCause(ctx)
	r.done = done
	return ctx, func() {
		r.mu.Lock()
		defer r.mu.Unlock()
		r.cancel(nil)
		r.done = nil
		close(done)
	}, nil
}

// install begins the installation of a manifest unless something runs; check is
// asked with nothing running.
func (r *receiving) install(check func() error) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.done != nil {
		return errors.New("segments of another manifest are being staged")
	}
	if err := check(); err != nil {
		return err
	}
	r.installing = true
	return nil
}

// installed ends an installation, and says whether there was one.
func (r *receiving) installed() (was bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	was, r.installing = r.installing, false
	return was
}

// close ends what runs, waits for it, and lets nothing begin any more.
func (r *receiving) close() {
	r.mu.Lock()
	r.closed = true
	done := r.done
	if done != nil {
		r.cancel(errStageClosed)
	}
	r.mu.Unlock()
	if done != nil {
		<-done
	}
}

// beginInstall is asked before a leader's manifest becomes durable here. After
// that there is no way back, so its files must be there. An entry that the
// replica has applied already is not taken back either.
func (g *Group) beginInstall(manifest []byte) error {
	err := g.receiving.install(func() error {
		if stager, ok := g.cfg.StateMachine.(Stager); ok {
			return stager.Staged(manifest)
		}
		return nil
	})
	if err != nil {
		g.log.Warn("refused a manifest; the leader will send its segments again", "err", err)
	}
	return err
}

// halt closes this replica when a leader's manifest is durable here but could not be
// installed. Raft would go on from a log that is gone, and end the process; so it is shut
// down before it takes another request. The next open installs the manifest.
func (g *Group) halt(err error) {
	g.halted.CompareAndSwap(nil, &err)
	g.log.Error("cannot install the leader's manifest; the replica is closed", "do", "fix the cause; the replica reopens without a restart of the node", "err", err)
	<-g.begun
	g.shutdown()
	g.host.spawn(func() {
		_ = g.Close() // its owner is told of an error
		if g.cfg.OnHalt != nil {
			g.cfg.OnHalt()
		}
	})
}

// Halted returns why the replica cannot continue, or nil. Its owner closes it, and
// opens it again.
func (g *Group) Halted() error {
	if err := g.halted.Load(); err != nil {
		return *err
	}
	return nil
}

// handleStage returns once the follower has all files of the leader's manifest.
func (h *Host) handleStage(from int32, req stageRequest) (peercall.None, error) {
	return peercall.None{}, h.stageFrom(from, req)
}

// stageFrom fetches from a leader's node the files that a replica lacks. It refuses a leader of an earlier term.
func (h *Host) stageFrom(from int32, req stageRequest) error {
	g, ok := h.Group(req.replica)
	if !ok {
		return fmt.Errorf("stage: replica %d is not here", req.replica)
	}
	stager, ok := g.cfg.StateMachine.(Stager)
	if !ok {
		return fmt.Errorf("stage: replica %d keeps no files", req.replica)
	}
	term := g.raft.CurrentTerm()
	if req.term < term {
		return fmt.Errorf("stage: a leader of term %d, but this replica is at term %d", req.term, term)
	}
	if g.holds(req.end.index, req.end.term) {
		return nil // the replica has that entry, and needs no snapshot
	}
	ctx, end, err := g.receiving.begin(h.ctx, req.term)
	if err != nil {
		return err
	}
	defer end()
	watch := h.stageMetrics.receive(g)
	defer watch.end()
	g.log.Info("fetching segments from the leader", "node", from, "term", req.term)
	fetch := h.fetchFrom(ctx, from, req.token, watch, h.throttleIn(g))
	err = stager.Stage(ctx, req.manifest, fetch, watch.progress)
	if err != nil {
		if cause := context.Cause(ctx); cause != nil {
			err = cause
		}
		g.log.Warn("segment transfer was interrupted; keeping what has arrived", "node", from,
			"staged_bytes", watch.done.Load(), "total_bytes", watch.total.Load(), "err", err)
	}
	return err
}

// progressEvery is the pause between log lines about one staging.
const progressEvery = 10 * time.Second

// throttleIn is what the segments of a replica here have to pass; nil: nothing.
func (h *Host) throttleIn(g *Group) *rate.Limiter {
	if g.isNew() {
		return h.moves.in
	}
	return nil
}

// fetchFrom returns how files are read from the leader. The parts of one read are under
// way together: with one at a time a follower would get less than is written to a busy
// partition meanwhile, and never catch up.
func (h *Host) fetchFrom(ctx context.Context, node int32, token uint64, watch *receiveWatch, throttle *rate.Limiter) Fetch {
	part := func(file int64, p []byte, off int64) error {
		req := fetchRequest{token: token, file: file, offset: off, length: uint32(len(p))}
		return h.fetchPart(ctx, node, req, p, throttle)
	}
	return func(file int64, p []byte, off int64) (int, error) {
		if off == 0 && throttle != nil && pace.Rate(throttle) == 0 {
			if err := h.scheduler.Bulk(ctx, nil, newFileCost); err != nil {
				return 0, err
			}
		}
		errs := make([]error, (len(p)+fetchBytes-1)/fetchBytes)
		var parts sync.WaitGroup
		for i := range errs {
			from := i * fetchBytes
			parts.Go(func() { errs[i] = part(file, p[from:min(from+fetchBytes, len(p))], off+int64(from)) })
		}
		parts.Wait()
		done := 0
		for _, err := range errs {
			if err != nil {
				return done, err
			}
			n := min(fetchBytes, len(p)-done)
			watch.fetched(n)
			done += n
		}
		return done, nil
	}
}

// fetchPart fills p with the response to a fetch request. If there is a throttle, it then waits for the
// bytes that the leader has charged, or for all of them while the leader may be too old to report that.
func (h *Host) fetchPart(ctx context.Context, node int32, req fetchRequest, p []byte, throttle *rate.Limiter) error {
	part := chargedPart{charged: req.length}
	var err error
	if throttle != nil && h.net.Level() >= featurelevel.Merges {
		part, err = moveFetchCall.Do(ctx, h.net, node, req)
	} else {
		part.data, err = fetchCall.Do(ctx, h.net, node, req)
	}
	if err != nil {
		return err
	}
	if len(part.data) != len(p) {
		return io.ErrUnexpectedEOF
	}
	copy(p, part.data)
	if throttle == nil {
		return nil
	}
	return h.awaitCharge(ctx, throttle, int64(min(part.charged, req.length)))
}
