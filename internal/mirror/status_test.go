package mirror

import (
	"encoding/json"
	"strings"
	"testing"
	"time"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/mirror/report"
	"github.com/raftsman/raftsman/internal/mirror/source"
)

func viewWith(partitions int32) *cluster.View {
	return &cluster.View{
		Mirrors: map[string]cluster.Mirror{"m": {ID: "M"}},
		Topics:  cluster.TopicMapOf(map[string]cluster.Topic{"a": localTopic(cluster.TopicMirrored, partitions)}),
	}
}

func copying(end, lag int64) report.Partition {
	return report.Partition{Topic: "a", Leader: 1, State: report.Copying, End: end, Lag: &lag, SourceEnd: new(end + lag), LagSeconds: new(0.0)}
}

func TestStatusFigures(t *testing.T) {
	f := func(want string, partitions int32, o observation, nodes ...progress) {
		t.Helper()
		v := viewWith(partitions)
		r := describe(v, "m", mergeProgress(v, "m", nodes), o, false)
		if got, _ := json.Marshal([]any{r.Lag, r.LastKnownLag, r.SecondsLeft, r.Late}); string(got) != want {
			t.Errorf("lag, last known lag, seconds left and late offsets are %s, want %s", got, want)
		}
	}
	paused, promoted := progress{"L": {{State: report.Paused, End: 5}}}, progress{"L": {{State: report.Promoted, End: 5}}}
	f("[0,0,0,0]", 1, observation{}, progress{"L": {copying(5, 0)}})
	f("[null,null,null,0]", 2, observation{}, progress{"L": {copying(5, 0)}})
	f("[null,null,null,0]", 1, observation{}, progress{"deleted": {copying(5, 0)}})
	f("[8,8,4,0]", 1, observation{Gain: 2}, progress{"L": {copying(7, 8)}}, progress{"L": {copying(5, 0)}})
	f("[8,8,null,0]", 1, observation{Gain: -2}, progress{"L": {copying(5, 8)}})
	f("[4,4,null,0]", 1, observation{Ends: source.Ends{"a": {9}}, Fresh: true}, paused)
	f("[null,4,null,0]", 1, observation{Ends: source.Ends{"a": {9}}}, paused)
	f("[null,null,null,0]", 1, observation{Ends: source.Ends{"a": {3}}, Fresh: true}, paused)
	f("[0,4,0,4]", 1, observation{Ends: source.Ends{"a": {9}}}, promoted, progress{"L": {copying(5, 4)}})
}

func TestMeterIgnoresNewTopics(t *testing.T) {
	var m meter
	m.record(time.Unix(0, 0), progress{"a": {copying(0, 100)}})
	if rate, _ := m.rates(); rate != nil {
		t.Fatalf("one report gives the rate %v", *rate)
	}
	m.record(time.Unix(2, 0), progress{"a": {copying(40, 80)}, "b": {copying(1000, 1000)}})
	if rate, gain := m.rates(); *rate != 20 || gain != 10 {
		t.Fatalf("rate %v, gain %v", *rate, gain)
	}
}

func TestPromotionObstacles(t *testing.T) {
	f := func(p report.Partition, end int64, want string) {
		t.Helper()
		if got := obstacle(p, source.Ends{p.Topic: {end}}); !strings.Contains(got, want) || want == "" && got != "" {
			t.Errorf("got %q, want %q", got, want)
		}
	}
	f(copying(5, 0), 5, "")
	f(copying(5, 0), 6, "ends at offset 5")
	f(copying(5, 0), 4, "ends at offset 5")
	f(copying(0, 0), -1, "no known end")
	f(report.Partition{State: report.Starting}, 0, "starting")
	f(report.Partition{State: report.Stalled, Reason: "why"}, 0, "stalled: why")
	f(report.Partition{State: report.Halted, Reason: "why"}, 0, "halted: why")
	f(report.Partition{State: report.Copying, OpenTransactions: 1}, 0, "open transaction")
}

func TestStillness(t *testing.T) {
	var s stillness
	f := func(at int64, ends source.Ends, seconds float64) {
		t.Helper()
		if got := s.observe(time.Unix(at, 0), ends); got.Seconds() != seconds {
			t.Errorf("got %v", got)
		}
	}
	f(1, source.Ends{"a": {1}}, 0)
	f(5, source.Ends{"a": {1}}, 4)
	f(6, source.Ends{"a": {2}}, 0)
	f(7, source.Ends{"a": {2, 0}}, 0)
	f(8, source.Ends{"a": {2, 0}, "b": {0}}, 0)
	f(9, source.Ends{"a": {2, 0}, "b": {0}}, 1)
}

func TestProgressOfManyPartitions(t *testing.T) {
	const n = 100_000
	all := make([]report.Partition, n)
	for i := range all {
		all[i] = copying(int64(i)*987_654_321, 1)
		all[i].Partition = int32(i)
	}
	msg, err := encode(progress{"L": all})
	if t.Logf("%d bytes", len(msg)); err != nil || len(msg) > 4<<20 {
		t.Fatalf("the message is too large, or failed: %v", err)
	}
	got, err := decode[progress](msg)
	v := viewWith(n)
	if r := describe(v, "m", mergeProgress(v, "m", []progress{got}), observation{}, false); err != nil || r.Lag == nil || *r.Lag != n {
		t.Fatalf("got %+v, %v", r.Summary, err)
	}
}

func FuzzProgress(f *testing.F) {
	f.Add([]byte(`{"L":[{"partition":-1},{"partition":2},{"partition":1,"state":"promoted"}]}`))
	f.Fuzz(func(t *testing.T, msg []byte) {
		if compressed, err := encode(json.RawMessage(msg)); err == nil {
			msg = compressed
		}
		got, _ := decode[progress](msg)
		v := viewWith(2)
		if r := describe(v, "m", mergeProgress(v, "m", []progress{got}), observation{}, true); len(r.Topics[0].Partitions) != 2 {
			t.Fatalf("got %+v", r)
		}
	})
}
