package tierstore

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/raftsman/raftsman/internal/base/jobs"
	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/model/featurelevel"
	"github.com/raftsman/raftsman/internal/replica/tiering"
)

// listingLife is how long one listing of the signs allows deletions.
const listingLife = 3 * time.Second

// A verdict is what a node has concluded from the signs.
type verdict struct {
	claimed string // the StoreSigns.Claimed for which alone and waived hold
	alone   bool   // another cluster has had time to reply to a sign
	waived  bool   // no sign can be written, and deletions are allowed without one
	apart   error  // the node's store is not the watcher's
	err     error  // of the last look
}

// A gate holds what MayDelete decides from.
type gate struct {
	mu      sync.Mutex
	verdict verdict

	turn     turn // guards the fields below
	listed   listing
	listedAt time.Time
}

func (s *Service) setVerdict(v verdict) {
	s.note(jobs.StoreSignMissing, v.apart)
	s.gate.mu.Lock()
	defer s.gate.mu.Unlock()
	s.gate.verdict = v
}

// MayDelete returns nil if the signs show that no other cluster with this id uses the store. Otherwise it
// returns tiering.ErrDeletionsHeld, tiering.ErrStoreContested or the store's error. It never waits for etcd.
func (s *Service) MayDelete(ctx context.Context) error {
	v, g := s.opts.Metadata.View(), &s.gate
	if v.Meta != nil && v.Level.Level < featurelevel.Evidence {
		return nil
	}
	g.mu.Lock()
	verdict := g.verdict
	g.mu.Unlock()
	err := s.checkSigns(ctx, v.StoreSigns, verdict)
	var held error
	if errors.Is(err, tiering.ErrDeletionsHeld) && !errors.Is(err, tiering.ErrStoreContested) {
		held = fmt.Errorf("deletions wait for the check for clones: %w", cmp.Or(verdict.err, errNoSign))
	}
	s.note(jobs.StoreDeletesHeld, held)
	return err
}

func (s *Service) checkSigns(ctx context.Context, signs cluster.StoreSigns, verdict verdict) error {
	if signs.Foreign != "" {
		return tiering.ErrStoreContested
	}
	if !verdict.alone && !verdict.waived || verdict.claimed != signs.Claimed || verdict.apart != nil {
		return tiering.ErrDeletionsHeld
	}
	l, err := s.recentSigns(ctx)
	if err != nil {
		return err
	}
	if own, foreign := l.split(signs); len(foreign) > 0 || len(own) == 0 && !verdict.waived {
		s.signer.doubted.Store(true)
		s.signing.signal()
		return tiering.ErrDeletionsHeld
	}
	return nil
}

// recentSigns shares a listing between the node's deletions.
func (s *Service) recentSigns(ctx context.Context) (listing, error) {
	ctx, cancel := context.WithTimeout(ctx, markerTimeout)
	defer cancel()
	g := &s.gate
	if !g.turn.take(ctx) {
		return nil, ctx.Err()
	}
	defer g.turn.release()
	if time.Since(g.listedAt) >= listingLife {
		l, err := s.listSigns(ctx)
		if err != nil {
			return nil, err
		}
		g.listed, g.listedAt = l, time.Now()
	}
	return g.listed, nil
}
