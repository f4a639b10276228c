// Package hostlimit turns max.connections.per.ip and its overrides into a limit for each address.
package hostlimit

import (
	"context"
	"log/slog"
	"maps"
	"math"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/raftsman/raftsman/internal/model/config"
)

const (
	// Refresh is how long the addresses of a host name are used before it is looked up again.
	Refresh       = time.Minute
	lookupTimeout = 2 * time.Second
	maxLookups    = 16 // at a time
)

// Settings are the valid values of config.MaxPerIP and config.MaxPerIPOverrides. Empty means not set.
type Settings struct{ Default, Overrides string }

// Limits limit no address until the first Update.
type Limits struct {
	// Lookup resolves a host name. Default: the system's resolver.
	Lookup func(ctx context.Context, network, host string) ([]netip.Addr, error)

	current atomic.Pointer[table]

	// These belong to Update.
	settings Settings
	updated  time.Time
	resolved map[string][]netip.Addr
}

type table struct {
	others int
	byAddr map[netip.Addr]int
}

// Max returns how many connections an address may have. It is safe for concurrent use, and does not block.
func (l *Limits) Max(addr netip.Addr) int {
	t := l.current.Load()
	if t == nil {
		return math.MaxInt32
	}
	if limit, ok := t.byAddr[plain(addr)]; ok {
		return limit
	}
	return t.others
}

func plain(addr netip.Addr) netip.Addr { return addr.Unmap().WithZone("") }

// Update applies settings, after it has looked up their host names. It does nothing for those that it has
// applied within Refresh. One goroutine calls it.
func (l *Limits) Update(ctx context.Context, s Settings, log *slog.Logger) {
	if s == l.settings && time.Since(l.updated) < Refresh {
		return
	}
	l.settings = s
	l.updated = time.Now()
	t := &table{others: math.MaxInt32, byAddr: make(map[netip.Addr]int)}
	if limit, err := strconv.Atoi(strings.TrimSpace(s.Default)); err == nil {
		t.others = limit
	}
	overrides, _ := config.ParseOverrides(s.Overrides) // an invalid value counts as not set
	var names []string
	for _, host := range slices.Sorted(maps.Keys(overrides)) {
		if addr, err := netip.ParseAddr(host); err == nil {
			t.byAddr[plain(addr)] = overrides[host]
		} else {
			names = append(names, host)
		}
	}
	l.resolve(ctx, names, log)
	for _, name := range names {
		for _, addr := range l.resolved[name] {
			if _, taken := t.byAddr[plain(addr)]; !taken {
				t.byAddr[plain(addr)] = overrides[name]
			}
		}
	}
	l.current.Store(t)
}

// resolve replaces l.resolved. A name that cannot be looked up keeps its addresses.
func (l *Limits) resolve(ctx context.Context, names []string, log *slog.Logger) {
	lookup := l.Lookup
	if lookup == nil {
		lookup = net.DefaultResolver.LookupNetIP
	}
	found := make([][]netip.Addr, len(names))
	places := make(chan struct{}, maxLookups)
	var lookups sync.WaitGroup
	for i, name := range names {
		places <- struct{}{}
		lookups.Go(func() {
			defer func() { <-places }()
			attempt, cancel := context.WithTimeout(ctx, lookupTimeout)
			defer cancel()
			addrs, err := lookup(attempt, "ip", name)
			if err == nil {
				found[i] = addrs
				return
			}
			found[i] = l.resolved[name]
			if ctx.Err() == nil {
				log.Warn("cannot look up a host whose connections are limited", "do", "correct "+config.MaxPerIPOverrides+", or DNS", "host", name, "err", err)
			}
		})
	}
	lookups.Wait()
	l.resolved = make(map[string][]netip.Addr, len(names))
	for i, name := range names {
		l.resolved[name] = found[i]
	}
}
