package dial

import (
	"context"
	"fmt"
	"maps"
	"net"
	"net/netip"
	"strings"
	"sync"
	"time"
)

const (
	// LookupAllowance is how long a caller waits for a name: a resolver gives each of two dead name servers 5 s.
	LookupAllowance = 11 * time.Second
	// lookupLimit ends a look-up that has outlasted its callers.
	lookupLimit = 30 * time.Second
	// After slowLookup, callers get the name's previous result, unless that is older than keepAnswer or keepFailure.
	slowLookup  = 250 * time.Millisecond
	keepAnswer  = 10 * time.Minute
	keepFailure = 10 * time.Second
)

// names is shared by the process, as its resolver is.
var names = nameTable{latest: make(map[string]*lookup)}

type nameTable struct {
	blocked stopwatch // runs during look-ups that have no previous result

	mu     sync.Mutex
	latest map[string]*lookup
}

type result struct {
	addrs []string
	err   error
}

type lookup struct {
	began    time.Time
	previous *result // nil if there is none
	done     chan struct{}

	// These are set under the table's lock, before done is closed.
	result
	expires time.Time
}

// IsName reports whether an address, HOST:PORT, needs a look-up.
func IsName(addr string) bool {
	host, _, _ := net.SplitHostPort(addr)
	_, err := netip.ParseAddr(host)
	return host != "" && err != nil && !strings.HasPrefix(addr, "unix:")
}

// Lookup returns a host's IP addresses, which the caller must not change. It always asks the resolver, but
// returns the previous result if the resolver is slow. The look-up continues after ctx has ended, so a
// caller with a short timeout succeeds at a later attempt.
func Lookup(ctx context.Context, host string) ([]string, error) {
	return lookUpWithin(ctx, host, LookupAllowance)
}

func lookUpWithin(ctx context.Context, host string, limit time.Duration) ([]string, error) {
	l := names.join(host)
	if l.previous != nil {
		limit = slowLookup
	}
	late := time.NewTimer(limit - time.Since(l.began))
	defer late.Stop()
	r := l.previous
	select {
	case <-l.done:
		r = &l.result
	case <-ctx.Done():
		return nil, fmt.Errorf("DNS has not resolved %s yet: %w", host, ctx.Err())
	case <-late.C:
	}
	if r == nil {
		r = &result{err: &net.DNSError{Name: host, Err: fmt.Sprintf("no response within %s; check the name servers in /etc/resolv.conf", limit), IsTimeout: true}}
	}
	if r.err != nil {
		return nil, fmt.Errorf("DNS %w", r.err)
	}
	return r.addrs, nil
}

// join returns the running look-up of a host, and starts one if there is none.
func (t *nameTable) join(host string) *lookup {
	t.mu.Lock()
	defer t.mu.Unlock()
	now := time.Now()
	maps.DeleteFunc(t.latest, func(_ string, l *lookup) bool { return !l.expires.IsZero() && now.After(l.expires) })
	last := t.latest[host]
	if last != nil && last.expires.IsZero() {
		return last
	}
	l, unblock := &lookup{began: now, done: make(chan struct{})}, func() {}
	if last != nil {
		l.previous = &result{last.addrs, last.err} // a pointer into last would keep all earlier look-ups alive
	} else {
		unblock = t.blocked.run(LookupAllowance)
	}
	t.latest[host] = l
	resolver := net.DefaultResolver
	go func() {
		defer close(l.done)
		defer unblock()
		ctx, cancel := context.WithTimeout(context.Background(), lookupLimit)
		defer cancel()
		addrs, err := resolver.LookupHost(ctx, host)
		keep := keepAnswer
		if err != nil {
			keep = keepFailure
		}
		t.mu.Lock()
		defer t.mu.Unlock()
		l.result, l.expires = result{addrs, err}, time.Now().Add(keep)
	}()
	return l
}
