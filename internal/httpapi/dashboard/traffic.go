package dashboard

import (
	"iter"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/raftsman/raftsman/internal/base/trend"
)

// rateWindow is the time over which a list's rates are taken.
const rateWindow = 15 * time.Second

// traffic is the last hour of this node's counters for each topic: records in, bytes in and bytes out.
type traffic struct {
	mu          sync.Mutex
	topics      map[string]*trend.Series
	first, last time.Time // samples
	busy        int       // series with more than two samples
}

func (t *traffic) sample(now time.Time, counts iter.Seq2[string, trend.Values]) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.first.IsZero() {
		t.first, t.last = now, now.Add(-historyEvery)
	}
	topics, limit := make(map[string]*trend.Series), trend.Limit(t.busy)
	t.busy = 0
	for topic, v := range counts {
		if v == (trend.Values{}) {
			continue
		}
		s := t.topics[topic]
		if s == nil || restarted(s, v) {
			s = new(trend.Series)
			s.Add(t.last, trend.Values{}, limit)
		}
		if s.Add(now, v, limit); len(s.History()) > 2 {
			t.busy++
		}
		topics[topic] = s
	}
	t.topics, t.last = topics, now
}

// restarted reports whether a counter has decreased, as when its topic was created again.
func restarted(s *trend.Series, v trend.Values) bool {
	last, _ := s.History().At(0)
	return v[0] < last[0] || v[1] < last[1] || v[2] < last[2]
}

// nodeTraffic is what one node knows: the rates of all topics, or the rest for one of them.
type nodeTraffic struct {
	Observed time.Duration           `json:"observed"`
	Rates    map[string]trend.Values `json:"rates,omitempty"`
	History  trend.History           `json:"history,omitempty"`
	Writers  []Writer                `json:"writers,omitempty"`
}

// Writer is a client that has produced to a topic.
type Writer struct {
	Principal string     `json:"principal"`
	Client    string     `json:"client_id"`
	Host      netip.Addr `json:"host"`
	Idle      int64      `json:"idle_ms"`
}

func (d *Dashboard) ownTraffic(topic string) nodeTraffic {
	t := &d.traffic
	t.mu.Lock()
	own := nodeTraffic{Observed: t.last.Sub(t.first), Rates: make(map[string]trend.Values)}
	if s := t.topics[topic]; s != nil {
		own.History = slices.Clone(s.History())
	} else if topic == "" {
		for name, s := range t.topics {
			if rate := s.History().Rate(0, rateWindow); rate != (trend.Values{}) {
				own.Rates[name] = rate
			}
		}
	}
	t.mu.Unlock()
	d.opts.Writers(topic, func(principal, client string, host netip.Addr, idle time.Duration) {
		if idle < trend.Span {
			own.Writers = append(own.Writers, Writer{principal, client, host, idle.Milliseconds()})
		}
	})
	own.Writers = latestWriters(own.Writers)
	return own
}
