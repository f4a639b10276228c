package mirror

import (
	"encoding/json"
	"fmt"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/mirror/report"
	"github.com/raftsman/raftsman/internal/mirror/source"
	"github.com/raftsman/raftsman/internal/raftnet/peercall"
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
	f("[8,8,null,0]", 1, observation{}, progress{"L": {copying(5, 8)}})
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
	msg, err := peercall.CompressedJSON[progress]().Encode(progress{"L": all})
	if t.Logf("%d bytes", len(msg)); err != nil || len(msg) > 4<<20 {
		t.Fatalf("the message is too large, or failed: %v", err)
	}
	got, err := peercall.CompressedJSON[progress]().Decode(msg)
	v := viewWith(n)
	if r := describe(v, "m", mergeProgress(v, "m", []progress{got}), observation{}, false); err != nil || r.Lag == nil || *r.Lag != n {
		t.Fatalf("got %+v, %v", r.Summary, err)
	}
}

func FuzzProgress(f *testing.F) {
	f.Add([]byte(`{"L":[{"partition":-1},{"partition":2},{"partition":1,"state":"promoted"}]}`))
	f.Fuzz(func(t *testing.T, msg []byte) {
		if compressed, err := peercall.CompressedJSON[json.RawMessage]().Encode(msg); err == nil {
			msg = compressed
		}
		got, _ := peercall.CompressedJSON[progress]().Decode(msg)
		v := viewWith(2)
		if r := describe(v, "m", mergeProgress(v, "m", []progress{got}), observation{}, true); len(r.Topics[0].Partitions) != 2 {
			t.Fatalf("got %+v", r)
		}
	})
}

func TestStateOfAMirror(t *testing.T) {
	f := func(m cluster.Mirror, flaw string, local progress, want string) {
		t.Helper()
		v := viewWith(1)
		v.Mirrors["m"], v.Broken = m, map[string]string{cluster.Keys{}.Mirror("m"): flaw}
		r := describe(v, "m", local, observation{Gain: 1, Ends: source.Ends{"a": {9}}}, false)
		if got := fmt.Sprint(r.State, " ", r.Lag != nil, r.SecondsLeft != nil, " ", codes(r.Findings)); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
	lagging := progress{"a": {copying(1, 1)}}
	f(cluster.Mirror{ID: "M", Refused: "why"}, "", lagging, "running true true put-refused")
	f(cluster.Mirror{ID: "M", Paused: true}, "", lagging, "paused true false ")
	f(cluster.Mirror{}, "", nil, "paused false false key-missing")
	f(cluster.Mirror{}, "why", nil, "paused false false key-invalid")
	f(cluster.Mirror{Promoted: true, ID: "M"}, "", nil, "promoted true true ")
	f(cluster.Mirror{Promoted: true, ID: "M"}, "", progress{"a": {{State: report.Promoted}}}, "promoted true true late-records")
}

func codes(found []report.Finding) (all string) {
	for _, f := range found {
		all += f.Code
	}
	return all
}

func TestShortStatusOfATopic(t *testing.T) {
	f := func(state cluster.MirrorTopicState, want string, local ...report.Partition) {
		t.Helper()
		r := describeTopic("a", cluster.TopicMirror{Name: "m", State: state}, local, observation{Ends: source.Ends{"a": {5, 2, -1}}}, false)
		if got, _ := json.Marshal([]any{len(r.Partitions), r.Missed, r.AbortedTransactions, r.Late, r.LastKnownLag, r.LagSeconds}); string(got) != want {
			t.Errorf("listed, missed, aborted, late, last known lag and its seconds are %s, want %s", got, want)
		}
	}
	stalled, halted, trimmed := report.Partition{State: report.Stalled, Reason: "why"}, report.Partition{State: report.Halted, Reason: "why"}, copyingWithLag(1, 8, true)
	trimmed.Missed, trimmed.SourceEnd = 3, new(int64(50))
	f(cluster.TopicMirrored, "[1,3,0,0,3,8]", copyingWithLag(1, 2, true), trimmed, copyingWithLag(1, 4, true))
	f(cluster.TopicMirrored, "[1,0,0,0,null,null]", stalled)
	f(cluster.TopicMirrored, "[11,0,0,0,null,null]", append(slices.Repeat([]report.Partition{stalled}, 12), halted, halted, copying(0, 0))...)
	f(cluster.TopicPromoted, "[1,0,4,2,0,0]", report.Partition{State: report.Promoted, End: 5, AbortedTransactions: 4})
	f(cluster.TopicPromoted, "[0,0,0,0,null,0]", slices.Repeat([]report.Partition{{State: report.Promoted, End: 6}}, 4)...)
}

func TestReportsOfTwoLeaders(t *testing.T) {
	ascending := []report.Partition{{State: report.Halted, End: 4}, copying(5, 0), {State: report.Halted, End: 5}, copying(6, 0), {State: report.Promoted, End: 3}}
	for i, a := range ascending {
		for j, b := range ascending {
			if got := mergeProgress(viewWith(1), "m", []progress{{"L": {a}}, {"L": {b}}})["a"][0]; !reflect.DeepEqual(got, ascending[max(i, j)]) {
				t.Errorf("reports %d and %d give %+v", i, j, got)
			}
		}
	}
}

func TestMeterIgnoresMissingFigures(t *testing.T) {
	var m meter
	for i, step := range []struct {
		report.Partition
		want string
	}{
		{copying(0, 9), "[null,0]"}, {report.Partition{End: 2}, "[2,0]"}, {copying(8, 1), "[4,0]"},
		{report.Partition{Leader: noLeader}, "[null,0]"}, {copying(9, 1), "[null,0]"}, {copying(10, 0), "[1,1]"},
	} {
		m.record(time.Unix(int64(i), 0), progress{"a": {step.Partition}})
		rate, gain := m.rates()
		if got, _ := json.Marshal([]any{rate, gain}); string(got) != step.want {
			t.Errorf("step %d: rate and gain are %s, want %s", i, got, step.want)
		}
	}
}

func TestThePrimaryOfASwitchHasNoLoss(t *testing.T) {
	for _, m := range []cluster.Mirror{
		{ID: "M", Switch: cluster.Switch{State: cluster.SwitchSealed}},
		{ID: "M", Switch: cluster.Switch{State: cluster.SwitchPrepared}, Promoted: true},
	} {
		v := viewWith(1)
		v.Mirrors["m"] = m
		if r := describe(v, "m", progress{"a": {{State: report.Sealed}}}, observation{SourceError: "down"}, false); r.Loss == nil || len(r.Loss) > 0 || r.SourceError != "" {
			t.Errorf("got %+v", r)
		}
	}
}

func TestUnreadGroupsStayBehind(t *testing.T) {
	read, last := []report.Group{{Name: "read"}}, []report.Group{{Name: "missing", Behind: []string{"a"}}, {Name: "read", Behind: []string{"a"}}}
	if got := groupsBehind(read, true, last); len(got) != 1 || got[0].Name != "missing" || len(groupsBehind(read, false, last)) > 0 {
		t.Errorf("got %+v", got)
	}
}

func TestLeaderThatMissedASealIsNotPromoted(t *testing.T) {
	v, topic := viewWith(1), localTopic(cluster.TopicPromoting, 1)
	topic.Mirror.Generation = 1
	v.Topics = cluster.TopicMapOf(map[string]cluster.Topic{"a": topic})
	stale := report.Partition{Topic: "a", Leader: 1, State: report.Promoted, Refusing: true}
	if got := mergeProgress(v, "m", []progress{{"L": {stale}}})["a"][0]; got.State != report.Starting || !got.Refusing {
		t.Errorf("got %+v", got)
	}
}
