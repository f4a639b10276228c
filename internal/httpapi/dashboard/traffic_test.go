package dashboard

import (
	"fmt"
	"maps"
	"net/netip"
	"testing"
	"time"

	"github.com/raftsman/raftsman/internal/base/trend"
	"github.com/raftsman/raftsman/internal/testkit/expect"
)

func TestTrafficAddsUpNodes(t *testing.T) {
	node := func(seconds int, records func(second int) int) *Dashboard {
		d := &Dashboard{opts: Options{Writers: func(_ string, each func(string, string, netip.Addr, time.Duration)) {
			each("User:a", "shop", netip.Addr{}, time.Duration(seconds)*time.Millisecond)
			each("User:a", "gone", netip.Addr{}, 2*time.Hour)
		}}}
		for second := 0; second <= seconds; second += 5 {
			d.traffic.sample(time.Unix(int64(second), 0), maps.All(map[string]trend.Values{"orders": {float64(records(second))}, "idle": {}}))
		}
		return d
	}
	old, restarted := node(7200, func(s int) int { return 10 * s }), node(60, func(s int) int { return 3 * s })
	sum := func(topic string) Traffic {
		return sumTraffic([]*nodeTraffic{new(old.ownTraffic(topic)), new(restarted.ownTraffic(topic)), nil}, topic != "", time.Unix(7200, 0))
	}
	expect.That(sum("").Rates, sum("").Told, sum("").Nodes).Is(t, "map[orders:[13 0 0]]", 2, 3)
	got := sum("orders")
	first, last := got.Points[0], got.Points[len(got.Points)-1]
	expect.That(first.At/1000, int(first.Records+0.5), first.Told, last.Records, last.Told).Is(t, 3630, 10, 1, 13, 2)
	expect.That(got.Writers).Is(t, []Writer{{Principal: "User:a", Client: "shop", Idle: 60}})

	recreated := node(60, func(s int) int { return 10 * (s % 50) })
	for _, p := range sumTraffic([]*nodeTraffic{new(recreated.ownTraffic("orders"))}, true, time.Unix(60, 0)).Points {
		if p.Records < 0 {
			t.Errorf("a topic that was created again has %+v", p)
		}
	}
}

func TestOverviewKeepsAnHour(t *testing.T) {
	var h hub
	var past history
	for second := range int64(7200) {
		if h.draw(Point{At: second * 1000}); second%5 == 0 {
			past.add(Figures{Time: float64(second)})
		}
	}
	if n, oldest := len(h.points), h.points[0].At/1000; n > maxPoints+hourKept || oldest < 3599 || oldest > 3630 {
		t.Errorf("%d points, from second %d", n, oldest)
	}
	hour := past.all(true)
	expect.That(len(past.all(false)), hour[len(hour)-1].Time-hour[0].Time).Is(t, historyKept, 3600)
}

// BenchmarkTraffic is what a node does every 5 s with 10,000 busy topics.
func BenchmarkTraffic(b *testing.B) {
	var t traffic
	counts, now := make(map[string]trend.Values), time.Unix(0, 0)
	sample := func() {
		now = now.Add(historyEvery)
		t.sample(now, func(yield func(string, trend.Values) bool) {
			for topic := range counts {
				yield(topic, trend.Values{float64(now.Unix())})
			}
		})
	}
	for i := range 10_000 {
		counts[fmt.Sprint("topic-", i)] = trend.Values{}
	}
	for range 720 {
		sample()
	}
	for b.Loop() {
		sample()
	}
	b.ReportMetric(float64(32*cap(t.topics["topic-0"].History())), "B/topic")
}
