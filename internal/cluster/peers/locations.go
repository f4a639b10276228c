package peers

import "time"

// sweepInterval is far above the interval at which a node reports its replicas that no placement names.
const sweepInterval = time.Hour

// locations maps replicas to their nodes, and forgets those that nobody sets or reads any more.
type locations struct {
	byID  map[uint64]location
	swept time.Time
}

type location struct {
	node int32
	idle int32 // sweeps since it was last set or read
}

func (l *locations) set(replica uint64, node int32) { l.byID[replica] = location{node: node} }

func (l *locations) get(replica uint64) (node int32, ok bool) {
	at, ok := l.byID[replica]
	if at.idle > 0 {
		l.set(replica, at.node)
	}
	return at.node, ok
}

// sweep acts at most once per sweepInterval. An entry survives two sweeps, because the second may
// come with the very view that drops its replica.
func (l *locations) sweep(now time.Time) {
	if now.Sub(l.swept) < sweepInterval {
		return
	}
	l.swept = now
	for replica, at := range l.byID {
		if at.idle++; at.idle > 2 {
			delete(l.byID, replica)
		} else {
			l.byID[replica] = at
		}
	}
}
