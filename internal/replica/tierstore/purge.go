package tierstore

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"strings"
	"time"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/cluster/controller"
	"github.com/raftsman/raftsman/internal/replica/tiering"
	"github.com/raftsman/raftsman/internal/storage/objstore"
)

const (
	// purgeBatch bounds the objects of one pass, so that a large topic does not hold up the others.
	purgeBatch   = 5000
	purgeTimeout = 2 * time.Minute
	heldPause    = time.Second
)

// repeatAges are the ages of a tombstone at which its purge is repeated, for uploads that land late.
var repeatAges = []time.Duration{5 * time.Second, 2 * time.Minute, controller.TombstoneLife}

var (
	errBatchFull   = errors.New("the batch is full")
	errInterrupted = errors.New("the cluster is frozen, or has another controller")
)

// Purged reports whether a tiered topic's tombstone has had its last purge.
func (s *Service) Purged(topicID string, t cluster.Tombstone) bool {
	_, more := s.nextPurge(topicID, t)
	return !more
}

func (s *Service) nextPurge(topicID string, t cluster.Tombstone) (wait time.Duration, more bool) {
	if !t.Tiered || topicID == tiering.SignsDir || strings.ContainsAny(topicID, "/.") { // a hand-written id must not reach into another prefix
		return 0, false
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	last, ever := s.purged[topicID]
	if !ever {
		return 0, true
	}
	for _, age := range repeatAges {
		if at := t.Deleted.Add(age); at.After(last) {
			return max(time.Until(at), 0), true
		}
	}
	return 0, false
}

// purgeDue makes one pass over each tombstone that is due.
func (s *Service) purgeDue(ctx context.Context, v *cluster.View) (pause time.Duration, failure error) {
	defer func() { s.notePurge(failure) }()
	s.mu.Lock()
	maps.DeleteFunc(s.purged, func(id string, _ time.Time) bool { return !v.Deleted[id].Tiered })
	s.mu.Unlock()
	pause = idlePause
	for id, t := range v.Deleted {
		wait, more := s.nextPurge(id, t)
		if !more {
			continue
		}
		if pause = min(pause, wait); wait > 0 {
			continue
		}
		err := s.mayPurge(ctx)
		if err == nil {
			err = s.Verify(ctx, v.TieredStorage.ID) // in another store, the prefix would look purged
		}
		if errors.Is(err, tiering.ErrDeletionsHeld) {
			return heldPause, failure
		} else if err != nil {
			return 0, fmt.Errorf("purge topic %s: %w", t.Topic, err)
		}
		if err := s.purge(ctx, id, t); errors.Is(err, errInterrupted) {
			return 0, err
		} else if errors.Is(err, tiering.ErrDeletionsHeld) {
			return heldPause, failure
		} else if err != nil {
			failure = cmp.Or(failure, fmt.Errorf("purge topic %s: %w", t.Topic, err))
		}
	}
	return pause, failure
}

// purge deletes a batch of a topic's objects. The purge is complete when a pass finds none.
func (s *Service) purge(ctx context.Context, topicID string, t cluster.Tombstone) error {
	ctx, cancel := context.WithTimeout(ctx, purgeTimeout)
	defer cancel()
	began, prefix := time.Now(), tiering.TopicPrefix(s.opts.ClusterID, topicID)
	var names []string
	err := s.opts.Objects.List(ctx, prefix, func(name string, _ int64) error {
		if names = append(names, name); len(names) == purgeBatch {
			return errBatchFull
		}
		return nil
	})
	if err != nil && !errors.Is(err, errBatchFull) {
		return err
	}
	allowed := func() error {
		err := s.mayPurge(ctx)
		if !s.controls() {
			return errInterrupted
		}
		return err
	}
	if len(names) == 0 {
		if err := allowed(); err != nil {
			return err
		}
		if err := objstore.DeleteUnfinished(ctx, s.opts.Objects, prefix); err != nil {
			return err
		}
		s.mu.Lock()
		defer s.mu.Unlock()
		s.purged[topicID] = began
		return nil
	}
	if err := objstore.DeleteAll(ctx, s.opts.Objects, names, allowed); err != nil {
		return err
	}
	s.opts.Logger.Info("removed a deleted topic's objects from tiered storage", "topic", t.Topic, "topic_id", topicID, "objects", len(names))
	return nil
}
