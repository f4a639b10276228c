package mirror

import (
	"context"
	"sync"
	"time"

	"github.com/raftsman/raftsman/internal/base/pace"
	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/mirror/report"
	"github.com/raftsman/raftsman/pkg/election"
)

const (
	roundInterval = 2 * time.Second
	maxInterval   = 30 * time.Second
)

// restAfter returns the pause after a round, so that large mirrors keep the controller and the source busy for
// about a quarter of the time. The number of partitions bounds it, because a timeout makes a small round slow too.
func restAfter(took time.Duration, partitions int) time.Duration {
	return max(roundInterval, min(3*took, time.Duration(partitions)*time.Millisecond, maxInterval))
}

// A term is this node's time as the controller.
type term struct {
	*Service
	fenced *cluster.Fenced

	mu        sync.Mutex
	followers map[string]*follower
	latest    []report.Mirror
}

// Lead follows the mirrors' sources until ctx or the leadership ends, or stop is called. stop waits.
func (s *Service) Lead(ctx context.Context, l *election.Leadership) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	detach := context.AfterFunc(l.Context(), cancel)
	t := &term{Service: s, fenced: s.opts.Store.Fenced(l.Token), followers: map[string]*follower{}}
	var wg sync.WaitGroup
	wg.Go(func() { t.measure(ctx) })
	wg.Go(func() {
		s.term.Store(t)
		defer s.term.Store(nil)
		changed, unsubscribe := s.opts.Store.SubscribeTo(cluster.Layout)
		defer unsubscribe()
		for ctx.Err() == nil {
			// A view with this leadership has all writes of earlier controllers.
			if v := s.opts.Store.View(); v.Source == cluster.SourceEtcd && v.Revision >= l.Token.CreateRevision && v.MirrorLevel() == nil {
				t.supervise(ctx, &wg, v)
			}
			select {
			case <-ctx.Done():
			case <-changed:
			}
		}
	})
	return func() {
		detach()
		cancel()
		wg.Wait()
	}
}

// supervise runs one follower for each mirror.
func (t *term) supervise(ctx context.Context, wg *sync.WaitGroup, v *cluster.View) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for name, f := range t.followers {
		if v.Mirrors[name].ID != f.id {
			f.stop()
			delete(t.followers, name)
		}
	}
	for name, m := range v.Mirrors {
		if t.followers[name] == nil {
			ctx, stop := context.WithCancel(ctx)
			f := &follower{term: t, name: name, id: m.ID, stop: stop, log: t.opts.Logger.With("mirror", name), offsets: t.opts.Offsets.NewFollower()}
			t.followers[name] = f
			wg.Go(func() { f.run(ctx) })
		}
	}
}

// measure keeps Latest and the rates current. It never waits for a source.
func (t *term) measure(ctx context.Context) {
	for rest := time.Duration(0); pace.Sleep(ctx, rest) == nil; {
		v, began, all, size := t.opts.Store.View(), time.Now(), []report.Mirror{}, 0
		for _, name := range t.names(v) {
			local := t.gather(ctx, v, name)
			t.mu.Lock()
			if f := t.followers[name]; f != nil {
				f.meter.record(time.Now(), local)
				f.opened = openedIn(v, local)
			}
			t.mu.Unlock()
			all = append(all, describe(v, name, local, t.observation(name), false))
			for _, partitions := range local {
				size += len(partitions)
			}
		}
		t.mu.Lock()
		t.latest = all
		t.mu.Unlock()
		rest = restAfter(time.Since(began), size)
	}
}

func (t *term) observation(mirror string) observation {
	o, settings := t.lastRound(mirror)
	v := t.opts.Store.View()
	o.SettingsLoss = t.plannerOf(v, mirror, v.Mirrors[mirror]).settingsLoss(settings)
	o.SettingsLoss = append(o.SettingsLoss, t.lockouts(v, mirror)...)
	return o
}

func (t *term) lastRound(mirror string) (o observation, settings sourceSettings) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if f := t.followers[mirror]; f != nil {
		o, settings = f.observed, f.settings
		o.Fresh = o.SourceError == "" && time.Now().Before(f.freshUntil)
		if o.Reading != nil {
			o.Reading = new(*o.Reading)
			o.Reading.Age = time.Since(f.readAt).Seconds()
		}
		o.Rate, o.Gain = f.meter.rates()
	}
	return o, settings
}
