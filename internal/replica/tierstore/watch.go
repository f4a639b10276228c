package tierstore

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/raftsman/raftsman/internal/base/jobs"
	"github.com/raftsman/raftsman/internal/cluster"
)

// pollInterval is how often a node reads a marker that was right the last time.
const pollInterval = time.Minute

// reading is what a node knows of its store: an id, or why it has none.
type reading struct {
	id     string
	err    error
	outage time.Time // when err was recorded, if the store gave no answer
}

// Registration returns cluster.Node's StoreID and StoreError.
func (s *Service) Registration() (id, problem string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.reading.err != nil {
		problem = fmt.Sprintf("%.1000s", s.reading.err)
	}
	return s.reading.id, problem
}

// ID implements tiering.StoreIdentity.
func (s *Service) ID() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.reading.id
}

// sharing caches View.StoreShared, which visits every partition.
type sharing struct {
	view *cluster.View
	err  error
}

// Shared implements tiering.StoreIdentity. A view from disk is enough for it.
func (s *Service) Shared() (string, error) {
	v, last := s.opts.Metadata.View(), s.shared.Load()
	if last == nil || v.Differs(last.view, cluster.Layout) {
		last = &sharing{v, v.StoreShared()}
		s.shared.Store(last)
	}
	if last.err != nil {
		return "", last.err
	}
	return v.TieredStorage.ID, nil
}

// Verify implements tiering.StoreIdentity.
func (s *Service) Verify(ctx context.Context, id string) error {
	err := s.check(ctx, id)
	if err == nil {
		s.signer.used.Store(true) // each upload, eviction and deletion verifies the store
	}
	if known := s.ID(); known == id && isMismatch(err) || known == "" && err == nil {
		s.watching.signal()
	}
	return err
}

// watch compares the marker with the id in etcd.
func (s *Service) watch(ctx context.Context, v *cluster.View) (time.Duration, error) {
	if v.Meta == nil {
		return 0, cluster.ErrStorePending
	}
	if err := v.TieringLevel(); err != nil {
		s.publish(reading{err: err})
		return idlePause, nil
	}
	id := v.TieredStorage.ID
	err := s.check(ctx, id)
	s.mu.Lock()
	last, writeErr := s.reading, s.writeErr
	var outage error
	if last.id != "" && last.id == id && !isMismatch(err) {
		outage = err
	}
	s.unreachable = outage != nil
	s.note(jobs.StoreUnreachable, outage)
	s.mu.Unlock()
	switch m, answered := errors.AsType[*mismatch](err); {
	case err == nil:
		s.publish(reading{id: id})
	case answered && len(v.TieredStorage.Nodes) == 0 && mayEstablish(v, m):
		s.publish(reading{err: cmp.Or(writeErr, cluster.ErrStorePending)}) // the controller is yet to write or adopt it
	case answered:
		s.publish(reading{err: err})
	case ctx.Err() != nil, last.id != "" && last.id == id:
	case time.Since(last.outage) >= pollInterval: // each attempt may have another message, and each message goes to etcd
		s.publish(reading{err: err, outage: time.Now()})
	}
	return pollInterval, err
}

func (s *Service) publish(r reading) {
	s.mu.Lock()
	last := s.reading
	s.reading = r
	s.mu.Unlock()
	switch {
	case r.id == last.id && fmt.Sprint(r.err) == fmt.Sprint(last.err):
		return
	case r.err == nil:
		s.opts.Logger.Info("found the marker of tiered storage", "store", s.opts.Objects.String(), "id", r.id)
	case !errors.Is(r.err, cluster.ErrStorePending):
		s.opts.Logger.Warn("this node cannot use tiered storage", "err", r.err)
	}
	s.signing.signal()
	s.opts.Changed()
}
