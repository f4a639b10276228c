package schema

import (
	"context"
	"errors"
	"hash/crc32"
	"sync"
	"time"

	"golang.org/x/time/rate"
)

const (
	maxCached      = 1000
	maxCachedBytes = 8 << 20         // of schema text
	schemaLifetime = 5 * time.Minute // a registry that was emptied reuses its ids
	missLifetime   = 10 * time.Second
	latestLifetime = time.Second // of a subject's latest version, or its absence

	// After an outage the registry is left alone for pauseFactor times as long as the request took.
	pauseFactor = 6
	minPause    = 2 * time.Second

	// A failed look-up costs one token, and one more for each missTime that it took. One token
	// returns each second, so a reader spends at most a tenth of its time on unknown ids.
	missTokens = 50
	missTime   = 100 * time.Millisecond
)

var errTooManyMisses = errors.New("not looked up, because many records have named unknown schemas; the data may have no schema")

// Registry caches the schemas of a registry. It is safe for concurrent use.
type Registry struct {
	client   *client
	fetching chan struct{}        // held during a fetch
	misses   [16][2]*rate.Limiter // by hash of the topic, and by Part

	mu          sync.Mutex
	cache       map[Name]entry
	cachedBytes int
	outage      entry // answers for every schema that is not cached, until it expires
}

// entry is the result of a fetch.
type entry struct {
	schema  *compiled
	err     error
	expires time.Time
}

func (e entry) bytes() int {
	if e.schema == nil {
		return 0
	}
	return e.schema.bytes
}

func newRegistry(c *client) *Registry {
	r := &Registry{client: c, fetching: make(chan struct{}, 1), cache: make(map[Name]entry)}
	for i := range r.misses {
		r.misses[i] = [2]*rate.Limiter{rate.NewLimiter(1, missTokens), rate.NewLimiter(1, missTokens)}
	}
	return r
}

// missBudget limits look-ups for binary data that only happens to begin with a zero byte. Separate
// budgets keep such keys from hiding the schemas of values, or of most other topics.
func (r *Registry) missBudget(topic string, part Part) *rate.Limiter {
	return r.misses[crc32.ChecksumIEEE([]byte(topic))%uint32(len(r.misses))][part]
}

func (r *Registry) lookup(ctx context.Context, name Name, budget *rate.Limiter) (*compiled, error) {
	if e, ok := r.cached(name, budget); ok {
		return e.schema, e.err
	}
	select {
	case r.fetching <- struct{}{}:
		defer func() { <-r.fetching }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	if e, ok := r.cached(name, budget); ok {
		return e.schema, e.err
	}
	began := time.Now()
	s, err := r.client.fetch(ctx, name)
	r.client.http.CloseIdleConnections() // fetches are rare, and so a Registry needs no Close
	if err != nil && ctx.Err() != nil {
		return nil, ctx.Err()
	}
	now, took := time.Now(), time.Since(began)

	r.mu.Lock()
	defer r.mu.Unlock()
	hit, miss := schemaLifetime, missLifetime
	if name.Subject != "" && name.Version == 0 {
		hit, miss = latestLifetime, latestLifetime
	}
	old := r.cache[name].schema
	if errors.Is(err, ErrUnavailable) && !errors.Is(err, errInternal) {
		r.outage = entry{err: err, expires: now.Add(max(minPause, pauseFactor*took))}
	} else if err != nil {
		budget.ReserveN(now, min(1+int(took/missTime), missTokens))
		r.storeLocked(name, entry{err: err, expires: now.Add(miss)})
	}
	if old != nil && errors.Is(err, ErrUnavailable) {
		s, err = old, nil
	}
	if err == nil {
		r.storeLocked(name, entry{schema: s, expires: now.Add(hit)})
	}
	return s, err
}

// cached returns false if the registry should be asked. While it may not be, an expired schema serves on.
func (r *Registry) cached(name Name, budget *rate.Limiter) (entry, bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	e, now := r.cache[name], time.Now()
	down := now.Before(r.outage.expires)
	switch {
	case now.Before(e.expires):
		return e, true
	case !down && budget.TokensAt(now) >= 1:
		return entry{}, false
	case e.schema != nil:
		return e, true
	case down:
		return r.outage, true
	}
	return entry{err: errTooManyMisses}, true
}

// storeLocked makes room by dropping the entries that expire first.
func (r *Registry) storeLocked(name Name, e entry) {
	r.cachedBytes += e.bytes() - r.cache[name].bytes()
	delete(r.cache, name)
	for len(r.cache) >= maxCached || r.cachedBytes > maxCachedBytes {
		var oldest Name
		var first time.Time
		for n, other := range r.cache {
			if first.IsZero() || other.expires.Before(first) {
				oldest, first = n, other.expires
			}
		}
		r.cachedBytes -= r.cache[oldest].bytes()
		delete(r.cache, oldest)
	}
	r.cache[name] = e
}
