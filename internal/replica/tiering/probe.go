package tiering

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"slices"
	"sync"
	"time"

	"github.com/raftsman/raftsman/internal/replica/partition/remote"
)

const (
	// evictBatch bounds the segments of one eviction. They are probed at the same time.
	evictBatch = 16
	// probeTimeout bounds the age of the evidence when some of the store's responses are slow.
	probeTimeout = 30 * time.Second
	// peerProbeTimeout leaves another node the time to report its failure.
	peerProbeTimeout = probeTimeout - 2*time.Second
)

// A Probe asks a node whether its store has a partition's records from the local start up to Limit.
type Probe struct {
	TopicID   string         `json:"topic_id"`
	Partition int32          `json:"partition"`
	History   remote.History `json:"history"`
	Limit     int64          `json:"limit"`
}

// ProbeResult is one node's response to a Probe.
type ProbeResult struct {
	Node    int32  `json:"node"`
	Store   string `json:"store"`             // its location
	Stored  int64  `json:"stored"`            // the store has the records below this offset
	Error   string `json:"error,omitempty"`   // why Stored is not greater, unless a batch ends there
	Missing bool   `json:"missing,omitempty"` // the store has the marker, and lacks an object
}

// Probe responds to another node, through this node's settings. It ends early when Run does.
func (s *Service) Probe(p Probe) ProbeResult {
	var watching sync.WaitGroup
	defer watching.Wait()
	ctx, cancel := context.WithTimeout(context.Background(), peerProbeTimeout)
	defer cancel()
	watching.Go(func() {
		select {
		case <-s.stopped:
			cancel()
		case <-ctx.Done():
		}
	})
	r, _, _ := s.probe(ctx, p) // r has the error
	return r
}

// probe also returns the segments that it found lost, and the result's error.
func (s *Service) probe(ctx context.Context, p Probe) (r ProbeResult, lost []remote.Segment, err error) {
	r, err = ProbeResult{Node: s.opts.Self, Stored: p.History.Local}, errNoStore
	if s.opts.Store != nil {
		uncached := newCatalog(s.opts.Store, s.opts.ClusterID, verifyIndexBytes) // the readers' cache would hide a lost index
		r.Store = s.opts.Store.String()
		r.Stored, lost, err = uncached.partition(p.TopicID, p.Partition, func() remote.History { return p.History }).storedUpTo(ctx, p.Limit)
		// The marker is read last, in case the store has disappeared meanwhile.
		if failure := cmp.Or(s.opts.Identity.Verify(ctx, p.History.Store), ctx.Err()); failure != nil {
			r.Stored, lost, err = p.History.Local, nil, failure
		}
	}
	if err != nil {
		r.Error, r.Missing = err.Error(), len(lost) > 0 && errors.Is(err, fs.ErrNotExist)
	}
	return r, lost, err
}

// storedUpTo checks what a reader needs for one batch of segments: the list of their run, their indexes,
// and data objects of the recorded length.
func (o objects) storedUpTo(ctx context.Context, limit int64) (stored int64, lost []remote.Segment, err error) {
	h := o.history()
	runs := from(h.Runs, h.Local)
	if stored = h.Local; len(runs) == 0 {
		return stored, nil, nil
	}
	segments, err := o.segments(ctx, runs[0])
	segments = slices.DeleteFunc(from(segments, stored), func(s remote.Segment) bool { return s.Base >= limit })
	errs := make([]error, min(len(segments), evictBatch))
	var probes sync.WaitGroup
	for i := range errs {
		probes.Go(func() {
			if h.IsLost(segments[i].Name) {
				errs[i] = rejected(segments[i])
			} else if _, errs[i] = o.index(ctx, segments[i]); errs[i] == nil {
				errs[i] = o.checkLength(ctx, segments[i])
			}
		})
	}
	probes.Wait()
	for i := range errs {
		if err = cmp.Or(err, errs[i]); err == nil {
			stored = min(segments[i].Next, limit)
		} else if isLost(errs[i]) {
			lost = append(lost, segments[i])
		}
	}
	return stored, lost, err
}
