package offsets

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/mirror/report"
	"github.com/raftsman/raftsman/internal/testkit/testkafka"
)

func TestWhichOffsetsAreLowered(t *testing.T) {
	const plain, switching = "", cluster.SwitchPrepared
	f := func(state cluster.SwitchState, generation int64, own bool, before, want int64) {
		t.Helper()
		r := newRig(t)
		r.stored, r.own = 9, own
		r.round(before, upTo(10), 10, 9, true)
		r.mirror.Switch.State = state
		r.edit(in, func(m *cluster.TopicMirror) { m.Generation = generation })
		r.round(3, upTo(20), 10, want, true)
	}
	f(plain, 0, false, 9, 9)
	f(switching, 0, true, 3, 3)
	f(plain, 1, false, 3, 3)
	f(plain, 1, true, 3, 9) // the source has an old copy of this cluster's own reader
	f(switching, 1, true, 3, 9)
	f(plain, 1, true, 5, 3)
}

func TestReplacingKeepsOffsetsThatTheSourceHasPassed(t *testing.T) {
	r := newRig(t)
	r.round(1, upTo(10), 10, 1, true)
	r.stored, r.mirror.Switch.State = 5, cluster.SwitchPrepared
	r.round(7, upTo(20), 10, 5, false)
	r.round(7, upTo(20), 10, 5, false)
	r.round(7, upTo(20), 20, 7, true)
}

func TestSwitchWaitsForAGroupInUse(t *testing.T) {
	f := func(stored int64, own, unstable, current bool) {
		t.Helper()
		r := newRig(t)
		r.stored, r.own, r.inUse, r.mirror.Switch.State = stored, own, true, cluster.SwitchPrepared
		r.adjust = func(one *round) { one.groups["g"].offsets[in] = position{offset: 5, unstable: unstable} }
		r.round(5, upTo(10), 10, stored, current)
	}
	f(4, true, false, false)
	f(5, false, false, true)
	f(5, false, true, false)
	f(6, true, false, true)
	f(6, false, false, false) // its members are from before the failover
}

func TestSealedTopicHoldsNoOffsets(t *testing.T) {
	r := newRig(t)
	r.states[out] = report.Sealed
	r.edit(out, func(m *cluster.TopicMirror) { m.State, m.TopicID = cluster.TopicSealed, "" })
	if got := r.round(7, upTo(10), 0, 7, true); len(got.Findings) > 0 {
		t.Error(got.Findings)
	}
}

func TestRemovalNeedsTheCoordinatorsWord(t *testing.T) {
	f := func(code int16, offset int64, absent bool) {
		t.Helper()
		err := confirmAbsent(t.Context(), kadm.NewClient(testkafka.Client(t, func(_ kmsg.Request, resp kmsg.Response) {
			switch resp := resp.(type) {
			case *kmsg.ApiVersionsResponse:
				resp.ApiKeys[kmsg.OffsetFetch].MaxVersion = 9 // with topic names
			case *kmsg.OffsetFetchResponse:
				topics := []kmsg.OffsetFetchResponseGroupTopic{{Topic: in.topic, Partitions: []kmsg.OffsetFetchResponseGroupTopicPartition{{Offset: offset}}}}
				resp.Groups = []kmsg.OffsetFetchResponseGroup{{Group: "g", ErrorCode: code, Topics: topics}}
			}
		})), commit{Group: []byte("g"), Offsets: []entry{{Topic: in.topic}}})
		if (err == nil) != absent {
			t.Errorf("got %v", err)
		}
	}
	f(0, unknown, true)
	f(0, 0, false)
	f(kerr.GroupAuthorizationFailed.Code, unknown, false)
	f(kerr.CoordinatorLoadInProgress.Code, unknown, false)
}
