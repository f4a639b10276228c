package offsets

import (
	"context"
	"errors"
	"slices"
	"testing"
	"time"
	"uuid"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/client/clientutil"
	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/mirror/report"
)

var in, out = partition{"in", 0}, partition{"out", 0}

// rig scripts the rounds of a group that reads in, which has 100 copied records, and writes out.
type rig struct {
	*testing.T
	follower   Follower
	stored     int64
	topics     map[string]cluster.Topic
	source     kmsg.MetadataResponse
	states     map[partition]report.State
	failure    error
	mirror     cluster.Mirror
	own, inUse bool
	now        time.Time
	adjust     func(*round)
}

func newRig(t *testing.T) *rig {
	r := &rig{T: t, stored: unknown, topics: map[string]cluster.Topic{}, states: map[partition]report.State{}}
	r.source.ClusterID, r.mirror.ModRevision, r.now, r.adjust = new("source"), 1, time.Now(), func(*round) {}
	for _, p := range []partition{in, out} {
		id := uuid.New()
		r.states[p] = report.Copying
		r.topics[p.topic] = cluster.Topic{ID: uuid.New().String(), Partitions: 1, Mirror: cluster.TopicMirror{Name: "m", ClusterID: "source", TopicID: id.String(), State: cluster.TopicMirrored}}
		r.source.Topics = append(r.source.Topics, kmsg.MetadataResponseTopic{Topic: &p.topic, TopicID: id, Partitions: make([]kmsg.MetadataResponseTopicPartition, 1)})
	}
	r.follower = Follower{now: func() time.Time { return r.now }, deliver: func(_ context.Context, msg message) map[string]outcome {
		var o outcome
		if len(msg.Commits) > 0 && len(msg.Commits[0].Offsets) > 0 {
			o = outcome{Stored: []int64{r.stored}, Own: []bool{r.own}, InUse: r.inUse}
			switch e := msg.Commits[0].Offsets[0]; {
			case r.inUse || e.Offset == unknown || e.Offset == r.stored:
			case msg.Replace != 0 && e.Expected != r.stored:
				o.Code = kerr.UnstableOffsetCommit.Code
			case msg.Replace != 0 || e.Offset > r.stored:
				r.stored, r.own = e.Offset, false
			}
		}
		return map[string]outcome{"g": o}
	}}
	return r
}

func (r *rig) edit(p partition, change func(*cluster.TopicMirror)) {
	t := r.topics[p.topic]
	change(&t.Mirror)
	r.topics[p.topic] = t
}

// round takes the group's offset, the ends of out, and how far out is copied.
func (r *rig) round(offset int64, e ends, copied, wantStored int64, wantCurrent bool) Result {
	r.Helper()
	one := &round{
		name: "m", view: &cluster.View{Topics: cluster.TopicMapOf(r.topics), Mirrors: map[string]cluster.Mirror{"m": r.mirror}}, incomplete: r.failure,
		local:  map[partition]report.Partition{in: {State: r.states[in], End: 100, Synced: true}, out: {State: r.states[out], End: copied, Synced: true}},
		groups: map[string]sourceGroup{"g": {offsets: map[partition]position{in: {offset: offset}}}},
	}
	if err := one.classify(&r.source); err != nil {
		r.Fatal(err)
	}
	for p := range one.running {
		one.running[p] = map[partition]ends{in: upTo(100), out: e}[p]
	}
	r.adjust(one)
	got := r.follower.store(r.Context(), one)
	current := got.Unknown == "" && (len(got.Groups) == 0 || len(got.Groups[0].Behind) == 0)
	if r.stored != wantStored || current != wantCurrent {
		r.Fatalf("stored %d with %+v, want %d and %v", r.stored, got, wantStored, wantCurrent)
	}
	return got
}

func upTo(end int64) ends { return ends{end, end, end} }

func TestConstantLag(t *testing.T) {
	r := newRig(t)
	r.round(1, upTo(20), 0, unknown, false)
	r.round(2, upTo(30), 19, unknown, false)
	r.round(3, upTo(40), 20, 1, false)
	r.round(4, upTo(50), 30, 1, false)
	r.round(5, upTo(60), 40, 3, false)
	r.round(5, upTo(80), 60, 5, true)
	r.round(6, upTo(75), 75, 6, true) // the source has lost records that were not copied
	r.round(500, upTo(75), 75, 100, true)
}

func TestOffsetsWaitForMarkers(t *testing.T) {
	r := newRig(t)
	r.round(1, upTo(unknown), 10, unknown, false)
	r.round(1, ends{10, 5, 10}, 10, unknown, false)
	r.round(2, ends{10, 11, 11}, 10, unknown, false)
	r.round(3, ends{20, 11, 20}, 11, 1, false)
}

func TestFirstUnmarked(t *testing.T) {
	d := kadm.DescribedProducersPartition{ActiveProducers: kadm.DescribedProducers{1: {CurrentTxnStartOffset: 0}, 2: {CurrentTxnStartOffset: 5}, 3: {CurrentTxnStartOffset: -1}}}
	for want, ongoing := range map[int64]map[int64]bool{0: nil, 5: {1: true}, 9: {1: true, 2: true}} {
		if got := firstUnmarked(d, ongoing, 9); got != want {
			t.Errorf("ongoing %v: got %d, want %d", ongoing, got, want)
		}
	}
	if d.ErrMessage = clientutil.MirroredMessage; firstUnmarked(d, nil, 9) != 9 {
		t.Error("a chained mirror waits for transactions that no coordinator of its source knows")
	}
}

func TestWhichPartitionsCount(t *testing.T) {
	check := func(copied, stored int64, current bool, change func(*rig)) {
		t.Helper()
		r := newRig(t)
		change(r)
		r.round(7, upTo(10), copied, stored, current)
	}
	check(10, 7, true, func(*rig) {})
	check(10, 7, false, func(r *rig) { r.failure = errors.New("a broker is down") })
	check(10, unknown, false, func(r *rig) { r.states[in] = report.Halted })
	check(10, unknown, false, func(r *rig) { r.source.Topics[0].TopicID = uuid.New() })
	check(10, unknown, false, func(r *rig) { r.source.ClusterID = new("other") })
	check(10, unknown, true, func(r *rig) { r.edit(in, func(m *cluster.TopicMirror) { m.Name = "other" }) })
	check(10, unknown, true, func(r *rig) { r.edit(in, func(m *cluster.TopicMirror) { m.State = cluster.TopicPromoted }) })
	check(10, unknown, false, func(r *rig) { r.states[out] = report.Starting })
	check(0, unknown, false, func(r *rig) { r.source.Topics = r.source.Topics[:1] })
	check(0, 7, true, func(r *rig) { r.states[out] = report.Halted })
	check(0, unknown, false, func(r *rig) { r.edit(out, func(m *cluster.TopicMirror) { m.State = cluster.TopicPromoting }) })
	check(0, unknown, false, func(r *rig) { r.edit(in, func(m *cluster.TopicMirror) { m.State = cluster.TopicPromoting }) })
}

func TestPromotionWaitsForAGroupInUseWithoutOffsets(t *testing.T) {
	r := newRig(t)
	r.follower.deliver = func(context.Context, message) map[string]outcome {
		return map[string]outcome{"g": {InUse: true, Stored: []int64{r.stored}}}
	}
	r.round(7, upTo(10), 10, unknown, false)
	r.stored = 3
	r.round(7, upTo(10), 10, 3, true)
}

func TestSplit(t *testing.T) {
	check := func(commits []commit, want ...int) {
		t.Helper()
		var got []int
		for i, m := range (message{Complete: true, Replace: 1}).split(commits) {
			if got = append(got, len(m.Commits)); m.Complete != (i == len(want)-1) || m.Replace != 1 {
				t.Errorf("message %d: complete is %v", i, m.Complete)
			}
		}
		if !slices.Equal(got, want) {
			t.Errorf("got %v commits, want %v", got, want)
		}
	}
	check(nil, 0)
	check(slices.Repeat([]commit{{Offsets: []entry{{Metadata: make([]byte, maxMessageBytes/2)}}}}, 2), 1, 1)
	check(make([]commit, maxMessageGroups+1), maxMessageGroups, 1)
	check(slices.Repeat([]commit{{Group: make([]byte, maxMessageBytes/4)}}, 5), 2, 2, 1)
}

func TestWaitingOffsetsFollowTheSource(t *testing.T) {
	r := newRig(t)
	r.round(1, ends{20, 5, 20}, 0, unknown, false)
	r.round(2, ends{15, 5, 15}, 0, unknown, false) // the source has lost records
	r.round(3, ends{18, 15, 18}, 0, unknown, false)
	r.round(4, upTo(unknown), 0, unknown, false)
	r.follower.store(t.Context(), &round{view: new(cluster.View), running: map[partition]ends{out: upTo(unknown)}, incomplete: errors.New("down")})
	r.round(5, ends{17, 5, 17}, 17, 1, false)

	r.stored = unknown
	r.round(0, upTo(30), 17, 0, true) // the group was reset
	r.states[in] = report.Starting
	r.round(6, upTo(30), 17, 0, false)
	r.states[in], r.source.Topics[0].TopicID = report.Copying, uuid.Max() // and its topic recreated
	r.edit(in, func(m *cluster.TopicMirror) { m.TopicID = uuid.Max().String() })
	r.round(6, upTo(30), 17, 0, false)
	r.states[out] = report.Starting
	r.round(6, upTo(0), 0, 6, true)
}

// Coordinators let the offsets expire that a complete round does not name.
func TestCoordinatorsLearnWhatARoundLacks(t *testing.T) {
	r := newRig(t)
	r.states[in], r.failure = report.Halted, errors.New("down")
	var sent message
	r.follower.deliver = func(_ context.Context, msg message) map[string]outcome { sent = msg; return nil }
	got := r.round(7, upTo(0), 0, unknown, false)
	if sent.Complete || !sent.Halted[in.topic] || len(sent.Commits[0].Offsets) > 0 || codes(got.Findings) != "groups-unreadable, offsets-ignore-halted" {
		t.Errorf("sent %+v with %+v", sent, got)
	}
}
