package tierstore

import (
	"cmp"
	"errors"
	"fmt"
	"time"

	"github.com/raftsman/raftsman/internal/cluster/health"
)

const (
	// unreachableFor hides a failure that the first retries overcome.
	unreachableFor = 3 * time.Second
	// heldFor is longer than deletions wait after a normal start.
	heldFor = 3 * replyWait
)

var errNoSign = errors.New("the node does not find the cluster's newest sign in the store")

// A failure is the latest error of something that has failed since a time.
type failure struct {
	err   error
	since time.Time
}

func (f *failure) note(err error) {
	if f.err == nil {
		f.since = time.Now()
	}
	f.err = err
}

// Problems returns what the marker and the signs show to be wrong on this node. It does not block.
func (s *Service) Problems() (all []health.StoreProblem) {
	add := func(why string, f failure, after time.Duration) {
		if age := time.Since(f.since); f.err != nil && age >= after && s.inUse(s.opts.Metadata.View()) {
			all = append(all, health.StoreProblem{Why: why, Detail: fmt.Sprintf("%.800s", f.err), Seconds: int64(age.Seconds())})
		}
	}
	s.mu.Lock()
	unreachable := s.unreachable
	s.mu.Unlock()
	add(health.StoreUnreachable, unreachable, unreachableFor)

	g := &s.gate
	g.mu.Lock()
	defer g.mu.Unlock()
	add(health.StoreApart, g.verdict.apart, replyWait)
	if g.lastHeldAt.Sub(g.heldSince) >= heldFor && time.Since(g.lastHeldAt) < heldFor {
		err := fmt.Errorf("deletions wait for the check for clones: %w", cmp.Or(g.verdict.err, errNoSign))
		add(health.StoreDelete, failure{err, g.heldSince}, 0)
	}
	return all
}
