package kafka

import (
	"net/netip"
	"strings"
	"sync"
	"time"

	"github.com/raftsman/raftsman/internal/security/auth"
)

// A generation of Writers ends after this many entries, or this long. Two are kept.
const maxWriters, writersGeneration = 4096, time.Hour

// Writers remembers who has produced to each topic, by its id. Its zero value is ready, and safe for concurrent use.
type Writers struct {
	mu       sync.Mutex
	now, old map[writer]*time.Time
	began    time.Time
}

type writer struct {
	topic             [16]byte
	principal, client string
	host              netip.Addr
}

// Note records a request.
func (ws *Writers) Note(topic [16]byte, c *auth.Caller, client string, at time.Time) {
	w := writer{topic, c.Principal, client[:min(len(client), 200)], c.Host}
	ws.mu.Lock()
	defer ws.mu.Unlock()
	if last := ws.now[w]; last != nil {
		*last = at
		return
	}
	if ws.now == nil || len(ws.now) >= maxWriters || at.Sub(ws.began) > writersGeneration {
		ws.now, ws.old, ws.began = make(map[writer]*time.Time), ws.now, at
	}
	w.client = strings.Clone(w.client)
	ws.now[w] = new(at)
}

// Each calls f for those who have written to a topic, possibly twice, with the time since they last did.
func (ws *Writers) Each(topic [16]byte, f func(principal, client string, host netip.Addr, idle time.Duration)) {
	ws.mu.Lock()
	defer ws.mu.Unlock()
	for _, generation := range []map[writer]*time.Time{ws.old, ws.now} {
		for w, last := range generation {
			if w.topic == topic {
				f(w.principal, w.client, w.host, time.Since(*last))
			}
		}
	}
}
