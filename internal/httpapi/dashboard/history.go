package dashboard

import (
	"context"
	"encoding/json"
	"sync"
	"time"

	"github.com/raftsman/raftsman/internal/cluster/health"
	"github.com/raftsman/raftsman/internal/httpapi/adminclient"
)

// Each node keeps its own figures of the last quarter of an hour, so that charts have a past when
// a page opens, and nodes need not ask each other while none is open.
const (
	historyEvery = 5 * time.Second
	historyKept  = 181
	maxHistory   = 2 << 20 // bytes
)

type history struct {
	mu      sync.Mutex
	samples []Figures // the oldest first
}

func (h *history) all() []Figures {
	h.mu.Lock()
	defer h.mu.Unlock()
	return append([]Figures{}, h.samples...)
}

// remember samples this node until ctx ends.
func (d *Dashboard) remember(ctx context.Context) {
	tick := time.NewTicker(historyEvery)
	defer tick.Stop()
	for {
		if f, err := gather(d.opts.Gatherer); err == nil {
			f.Lags = nil
			d.history.mu.Lock()
			d.history.samples = append(d.history.samples[max(len(d.history.samples)+1-historyKept, 0):], f)
			d.history.mu.Unlock()
		}
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
	}
}

// recall asks the nodes for their history. One that does not answer is left out of the points.
func (d *Dashboard) recall(ctx context.Context, nodes []health.Node) []Point {
	ctx, cancel := context.WithTimeout(ctx, pollTimeout)
	defer cancel()
	histories := make([][]Figures, len(nodes))
	var wg sync.WaitGroup
	for i, n := range nodes {
		if n.Node.Node == d.opts.Node() {
			histories[i] = d.history.all()
		} else if n.Alive {
			wg.Go(func() {
				resp, err := d.client.Do(ctx, adminclient.Request{Addr: n.HTTP, Path: "/api/dashboard/history"}, maxHistory)
				if err != nil || json.Unmarshal(resp.Body, &histories[i]) != nil {
					histories[i] = nil
				}
			})
		}
	}
	wg.Wait()
	return pastPoints(histories, d.opts.Now())
}

// pastPoints aligns histories at their ends, which needs no agreement of clocks.
func pastPoints(histories [][]Figures, now time.Time) (points []Point) {
	for back := historyKept - 2; back >= 0; back-- {
		at, tracks := now.Add(-time.Duration(back)*historyEvery), make(map[int32]*track)
		for node, h := range histories {
			if i := len(h) - 1 - back; i > 0 {
				tracks[int32(node)] = &track{samples: []sample{{at.Add(-historyEvery), h[i-1]}, {at, h[i]}}}
			}
		}
		if p, ok := point(tracks, len(histories), at); ok {
			p.Step = historyEvery.Milliseconds()
			points = append(points, p)
		}
	}
	return points
}
