package dashboard

import (
	"context"
	"encoding/json"
	"slices"
	"sync"
	"time"

	"github.com/raftsman/raftsman/internal/client/adminclient"
	"github.com/raftsman/raftsman/internal/cluster/health"
)

// Each node keeps its own figures of the last quarter of an hour, and fewer of the last hour, so that
// charts have a past when a page opens, and nodes need not ask each other while none is open.
const (
	historyEvery        = 5 * time.Second
	historyKept         = 181
	hourEvery, hourKept = 30 * time.Second, 121
	maxHistory          = 2 << 20 // bytes
)

type history struct {
	mu      sync.Mutex
	samples []Figures // the oldest first
	hour    []Figures
	taken   int
}

func (h *history) add(f Figures) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.samples = append(h.samples[max(len(h.samples)+1-historyKept, 0):], f); h.taken%int(hourEvery/historyEvery) == 0 {
		h.hour = append(h.hour[max(len(h.hour)+1-hourKept, 0):], f)
	}
	h.taken++
}

func (h *history) all(hour bool) []Figures {
	h.mu.Lock()
	defer h.mu.Unlock()
	if hour {
		return append([]Figures{}, h.hour...)
	}
	return append([]Figures{}, h.samples...)
}

// remember samples this node until ctx ends.
func (d *Dashboard) remember(ctx context.Context) {
	tick := time.NewTicker(historyEvery)
	defer tick.Stop()
	for {
		if f, err := gather(d.opts.Gatherer); err == nil {
			f.Lags = nil
			d.history.add(f)
		}
		d.traffic.sample(time.Now(), d.opts.TopicCounts)
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
	}
}

// recall asks the nodes for their history. One that does not answer is left out of the points.
func (d *Dashboard) recall(ctx context.Context, nodes []health.Node) []Point {
	now := d.opts.Now()
	recent := pastPoints(d.histories(ctx, nodes, false), historyEvery, now)
	if len(recent) < historyKept-1 {
		return recent
	}
	older := pastPoints(d.histories(ctx, nodes, true), hourEvery, now)
	return append(slices.DeleteFunc(older, func(p Point) bool { return p.At >= recent[0].At }), recent...)
}

func (d *Dashboard) histories(ctx context.Context, nodes []health.Node, hour bool) [][]Figures {
	ctx, cancel := context.WithTimeout(ctx, pollTimeout)
	defer cancel()
	path := "/api/dashboard/history"
	if hour {
		path = "/api/dashboard/hour"
	}
	histories := make([][]Figures, len(nodes))
	var wg sync.WaitGroup
	for i, n := range nodes {
		if n.Node.Node == d.opts.Node() {
			histories[i] = d.history.all(hour)
		} else if n.Alive {
			wg.Go(func() {
				resp, err := d.client.Do(ctx, adminclient.Request{Addr: n.HTTP, Path: path}, maxHistory)
				if err != nil || json.Unmarshal(resp.Body, &histories[i]) != nil {
					histories[i] = nil
				}
			})
		}
	}
	wg.Wait()
	return histories
}

// pastPoints aligns histories at their ends, which needs no agreement of clocks.
func pastPoints(histories [][]Figures, every time.Duration, now time.Time) (points []Point) {
	for back := historyKept - 2; back >= 0; back-- {
		at, tracks := now.Add(-time.Duration(back)*every), make(map[int32]*track)
		for node, h := range histories {
			if i := len(h) - 1 - back; i > 0 {
				tracks[int32(node)] = &track{samples: []sample{{at.Add(-every), h[i-1]}, {at, h[i]}}}
			}
		}
		if p, ok := point(tracks, len(histories), at); ok {
			p.Step = every.Milliseconds()
			points = append(points, p)
		}
	}
	return points
}
