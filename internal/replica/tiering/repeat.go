package tiering

import (
	"context"
	"sync"
	"time"

	"github.com/raftsman/raftsman/internal/base/pace"
)

const (
	// repeatAfter is the least time after which a download counts as slow.
	repeatAfter = 2 * time.Second
	// maxRepeats bounds the repetitions that run, or have failed since the last successful download. Each has its own buffer.
	maxRepeats = 3
	// slowestLife is the least time for which a download's duration is remembered.
	slowestLife = time.Minute
)

// A repeater sends a second request for a download that takes twice as long as any recent one. The first
// request continues, so a store that is slow for all loses no progress, and soon gets no repetitions.
type repeater struct {
	mu              sync.Mutex
	slowest         time.Duration // of the recent successful requests
	slowestUntil    time.Time
	running, failed int // repetitions
}

// A download makes one request, into its own buffer.
type download func(context.Context) ([]byte, error)

// do returns the result of the first request, unless a repetition has had a response before.
func (r *repeater) do(ctx context.Context, get download) ([]byte, error) {
	ctx, cancel := context.WithCancel(ctx)
	var second struct {
		sync.WaitGroup
		data []byte
		err  error
		won  bool
	}
	began := time.Now()
	second.Go(func() {
		for pause := repeatAfter; pace.Sleep(ctx, pause) == nil; pause = sweepInterval {
			if waited := time.Since(began); r.admit(waited) {
				second.data, second.err = r.repeat(ctx, get, 2*waited)
				if second.won = second.err == nil || isLost(second.err); second.won {
					cancel()
					return
				}
			}
		}
	})
	data, err := get(ctx)
	took := time.Since(began)
	cancel()
	if second.Wait(); second.won && err != nil {
		return second.data, second.err
	}
	if err == nil {
		r.succeeded(took)
	}
	return data, err
}

// admit reports whether a download that has run for some time may be repeated. If so, repeat must follow.
func (r *repeater) admit(waited time.Duration) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.running+r.failed >= maxRepeats || waited < 2*r.slowest && time.Now().Before(r.slowestUntil) {
		return false
	}
	r.running++
	return true
}

func (r *repeater) repeat(ctx context.Context, get download, timeout time.Duration) ([]byte, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer time.AfterFunc(timeout, cancel).Stop() // the Meter would count a deadline as an error of the store
	began := time.Now()
	data, err := get(ctx)
	if err == nil {
		r.succeeded(time.Since(began))
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.running--; err != nil {
		r.failed++
	}
	return data, err
}

func (r *repeater) succeeded(took time.Duration) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.failed = 0
	// A duration near the slowest renews it, so that a quick index does not take its place.
	if now := time.Now(); took >= r.slowest/4*3 || !now.Before(r.slowestUntil) {
		r.slowest, r.slowestUntil = took, now.Add(slowestLife+2*took)
	}
}
