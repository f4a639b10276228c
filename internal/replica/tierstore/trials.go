package tierstore

import (
	"bytes"
	"cmp"
	"context"
	"crypto/md5"
	"fmt"
	"io"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/raftsman/raftsman/internal/base/jobs"
	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/cluster/health"
	"github.com/raftsman/raftsman/internal/replica/tiering"
)

const (
	maxTrials = 4
	// rewriteAfter is how long a successful write counts, because a locked bucket keeps each object.
	rewriteAfter = 5 * time.Minute
	anyWrite     = "" // the health.StoreTrial.Object of a write
)

// trials are requests that fail on some node although it can read the marker. All nodes repeat them, to
// tell a fault of that node from a fault of the store.
type trials struct {
	task
	mu     sync.Mutex
	all    map[string]*trial // by object
	unread string            // the object that stands for this node's failing reads
}

type trial struct {
	probes
	err   error
	worse bool      // it fails here, and has succeeded elsewhere
	wrote time.Time // only the task uses it
}

// Compare takes this node's problems and its peers' trials. It returns the trials to report, and whether
// only other nodes pass one of them. It does not block.
func (s *Service) Compare(problems []tiering.Problem, peers []health.StoreTrial) (own []health.StoreTrial, worse bool) {
	ts, now := &s.trials, time.Now()
	used := s.ID() != "" && s.inUse(s.opts.Metadata.View())
	ts.mu.Lock()
	defer ts.mu.Unlock()
	if !used {
		ts.all = nil
		return nil, false
	}
	wanted := ts.wantedLocked(problems, now)
	for _, p := range peers {
		if _, known := wanted[p.Object]; p.Asks && !known && len(wanted) < maxTrials {
			wanted[p.Object] = false
		}
	}
	if len(ts.all) == 0 && len(wanted) > 0 {
		ts.signal()
	}
	all := make(map[string]*trial)
	for _, object := range slices.Sorted(maps.Keys(wanted)) {
		t := cmp.Or(ts.all[object], new(trial))
		all[object] = t
		access := t.access(now)
		fails := access == health.StoreLacking && t.err != nil
		t.worse = fails && slices.ContainsFunc(peers, func(p health.StoreTrial) bool {
			return p.Object == object && (p.Access == health.StoreConfirmed || t.worse && p.Access != health.StoreLacking)
		})
		own = append(own, health.StoreTrial{Object: object, Access: access, Asks: fails && wanted[object]})
		worse = worse || t.worse
	}
	ts.all = all
	return own, worse
}

// wantedLocked returns the objects that this node has a reason of its own to try.
func (ts *trials) wantedLocked(problems []tiering.Problem, now time.Time) map[string]bool {
	wanted := make(map[string]bool)
	for object, t := range ts.all {
		if t.worse { // its problems have left with its leaderships
			wanted[object] = true
		}
	}
	last := ts.unread
	ts.unread = ""
	for _, p := range problems {
		switch {
		case now.Sub(p.Since) < lackingAfter:
		case p.Operation == tiering.Uploading:
			wanted[anyWrite] = true
		case p.Operation == tiering.Deleting || ts.unread != "":
		case last != "" && ts.all[last] != nil && (ts.all[last].failed || ts.all[last].first.IsZero()): // until it succeeds
			ts.unread = last
		default:
			ts.unread = p.Object()
		}
	}
	if ts.unread != "" && len(wanted) < maxTrials {
		wanted[ts.unread] = true
	}
	return wanted
}

// problems returns one for each trial that only other nodes pass.
func (ts *trials) problems() (all []jobs.Problem) {
	ts.mu.Lock()
	defer ts.mu.Unlock()
	for object, t := range ts.all {
		what := "read " + object
		if object == anyWrite {
			what = "write"
		}
		if t.worse && t.err != nil {
			all = append(all, jobs.Problem{Kind: *jobs.StoreLimited, Cause: fmt.Sprintf("%s: %v", what, t.err), Seconds: int64(time.Since(t.first).Seconds())})
		}
	}
	return all
}

func (s *Service) runTrials(ctx context.Context, v *cluster.View) (time.Duration, error) {
	s.trials.mu.Lock()
	all := s.trials.all // Compare replaces it
	s.trials.mu.Unlock()
	if len(all) == 0 {
		return idlePause, nil
	}
	if s.check(ctx, v.TieredStorage.ID) == nil { // nothing is written to another store
		for _, object := range slices.Sorted(maps.Keys(all)) {
			t, began := all[object], time.Now()
			err := s.try(ctx, object, t)
			s.trials.mu.Lock()
			t.err, t.running = err, began
			t.end(err != nil, time.Now())
			s.trials.mu.Unlock()
		}
	}
	return probeInterval, nil
}

func (s *Service) try(ctx context.Context, object string, t *trial) error {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	if object != anyWrite {
		return s.opts.Objects.ReadRange(ctx, object, make([]byte, 1), 0)
	}
	if time.Since(t.wrote) < rewriteAfter {
		return nil
	}
	name := s.opts.ClusterID + "/trial-" + newToken()
	data := []byte{'\n'}
	err := s.opts.Objects.Put(ctx, name, data)
	if err == nil {
		err = s.opts.Objects.Upload(ctx, name, io.NewSectionReader(bytes.NewReader(data), 0, 1), md5.Sum(data))
	}
	_ = s.opts.Objects.Delete(ctx, name) // a failed write may have landed too, and a leftover is harmless
	if err == nil {
		t.wrote = time.Now()
	}
	return err
}
