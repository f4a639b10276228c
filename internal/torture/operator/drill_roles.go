//go:build simulation

package operator

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/raftsman/raftsman/internal/base/dial"
	"github.com/raftsman/raftsman/internal/base/pace"
	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/cluster/health"
)

// roles is what clients have learned about which site may take writes.
type roles struct {
	home, other *DrillSite    // the application runs at home
	moved       chan struct{} // is closed when home changes
	// closed must refuse the writes that were sent after closedAt. It is nil while a switch is undecided.
	closed   *DrillSite
	closedAt time.Time
	failed   *DrillSite // the primary that a forced promotion replaces, until it is sealed
	// era counts the moves, and lost has the eras that a forced promotion has ended.
	era  int
	lost map[int]bool

	idle     string // a topic that gets no records, so that it does not diverge
	resting  bool   // all topics are idle
	lastStep time.Time
	accepted map[cluster.TopicPartition]time.Time // the last probe that home took
	refused  map[cluster.TopicPartition]time.Time // the first one that it has refused since
}

func newRoles(primary, standby *DrillSite) roles {
	return roles{
		home: primary, other: standby, closed: standby, moved: make(chan struct{}), lost: map[int]bool{},
		accepted: map[cluster.TopicPartition]time.Time{}, refused: map[cluster.TopicPartition]time.Time{},
	}
}

func (d *drill) changeRoles(change func(*roles)) {
	d.mu.Lock()
	defer d.mu.Unlock()
	change(&d.roles)
}

// currentRoles returns a copy, whose maps must not be used.
func (d *drill) currentRoles() roles {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.roles
}

// promote moves the application to a site that has become writable.
func (r *roles) promote(s *DrillSite) {
	if r.home != s {
		close(r.moved)
		clear(r.refused)
		r.lost[r.era] = r.failed != nil
		r.home, r.other, r.moved, r.era = s, r.home, make(chan struct{}), r.era+1
	}
	if r.failed == nil && r.closed != r.other {
		r.closed, r.closedAt = r.other, time.Now()
	}
}

// reverse notes that a site is promoted and that the other is sealed.
func (r *roles) reverse(s *DrillSite) {
	r.promote(s)
	r.failed = nil
	r.promote(s)
}

// cancel notes that a site stays the standby.
func (r *roles) cancel(s *DrillSite) error {
	if r.closed = s; r.home == s {
		return violates(oneWriter, fmt.Errorf("the switch was cancelled, although %s has taken writes", s.Name))
	}
	return nil
}

// accept notes that a site has acknowledged a probe.
func (r *roles) accept(s *DrillSite, tp cluster.TopicPartition, sent time.Time) error {
	switch {
	case s == r.closed && sent.After(r.closedAt):
		return violates(oneWriter, fmt.Errorf("%s has accepted a record for %s while %s is the primary", s.Name, tp, r.home.Name))
	case s == r.other && r.closed == nil && sent.After(r.closedAt) && s != r.failed:
		r.promote(s)
	}
	if s == r.home {
		r.accepted[tp] = time.Now()
		delete(r.refused, tp)
	}
	return nil
}

// startWatch probes each selected partition at both sites, and watches their health.
func (d *drill) startWatch(ctx context.Context) (stop func()) {
	tasks := []task{d.watchCalm}
	for i := range d.Sites {
		for _, tp := range selectedPartitions {
			tasks = append(tasks, func(ctx context.Context, rnd *rand.Rand) {
				d.fail(d.withClient(ctx, &d.Sites[i], func(k *kgo.Client) error { return d.probe(ctx, k, &d.Sites[i], tp, rnd) },
					kgo.DisableIdempotentWrite(), kgo.RecordRetries(1), kgo.ProduceRequestTimeout(2*time.Second), kgo.RequestTimeoutOverhead(time.Second)))
			})
		}
	}
	return d.start(ctx, tasks)
}

// probe writes about every 5 s, and five times a second after each step of a switch.
func (d *drill) probe(ctx context.Context, k *kgo.Client, s *DrillSite, tp cluster.TopicPartition, rnd *rand.Rand) (err error) {
	for tick := 0; err == nil && pace.Sleep(ctx, upTo(rnd, 400*time.Millisecond)) == nil; tick++ {
		r, sent := d.currentRoles(), time.Now()
		if s != r.closed && (r.resting || r.idle == tp.Topic) || tick%25 > 0 && time.Since(r.lastStep) > 2*time.Second {
			continue
		}
		w := &write{site: s, era: r.era, mayRepeat: true}
		if s == r.other && s == r.failed {
			w.era--
		}
		failed := d.produce(ctx, k, w, tp, rnd)
		d.changeRoles(func(r *roles) {
			if failed == nil {
				err = r.accept(s, tp, sent)
			} else if s == r.home && errors.Is(failed, kerr.PolicyViolation) && r.refused[tp].IsZero() {
				r.refused[tp] = time.Now()
			}
		})
	}
	return err
}

// watchCalm fails if a node of each site keeps saying "healthy" while neither takes a partition's records.
func (d *drill) watchCalm(ctx context.Context, _ *rand.Rand) {
	calm := func(s *DrillSite) bool {
		return slices.ContainsFunc(s.HTTP, func(addr string) bool { return d.findUnhealthy(ctx, addr) == nil })
	}
	for since := time.Now(); pace.Sleep(ctx, healthPause) == nil; {
		var stuck []cluster.TopicPartition
		d.changeRoles(func(r *roles) {
			stuck = slices.DeleteFunc(slices.Clone(selectedPartitions), func(tp cluster.TopicPartition) bool {
				return r.refused[tp].IsZero() || r.resting || r.idle == tp.Topic
			})
		})
		if len(stuck) > 0 {
			d.count("health checks while read-only")
		}
		if len(stuck) == 0 || !calm(&d.Sites[0]) || !calm(&d.Sites[1]) {
			since = time.Now()
		} else if time.Since(since) >= noticeTime {
			d.fail(violates(noFalseCalm, fmt.Errorf("both sites are healthy, although neither takes records for %v", stuck)))
		}
	}
}

func (d *drill) findUnhealthy(ctx context.Context, addr string) error {
	var report health.Report
	if err := d.get(ctx, addr, "/health.json", &report); err != nil || report.State == health.Healthy {
		return err
	}
	return fmt.Errorf("%s reports %+v", addr, report.Findings)
}

func (d *drill) get(ctx context.Context, addr, path string, out any) error {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+addr+path, nil)
	if err != nil {
		return err
	}
	req.Close = true
	client := http.Client{Timeout: 2 * time.Second, Transport: dial.HTTP(d.dial)}
	resp, err := client.Do(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	return json.NewDecoder(resp.Body).Decode(out)
}
