package offsets

import (
	"slices"
	"testing"
	"time"

	"github.com/raftsman/raftsman/internal/mirror/report"
)

// lasts runs the rounds in which a condition is not excused yet.
func (r *rig) lasts(offset int64, e ends, copied, wantStored int64) {
	r.Helper()
	for range excuseAfter / maxStep {
		r.round(offset, e, copied, wantStored, false)
		r.now = r.now.Add(time.Hour)
	}
}

func TestOfflinePartitions(t *testing.T) {
	f := func(leader int32, listed, fetched int64, open int, want int64) {
		t.Helper()
		r := newRig(t)
		r.round(1, upTo(10), 10, 1, true)
		r.round(1, upTo(listed), 10, 1, true)
		r.source.Topics[1].Partitions[0].Leader, r.states[out] = leader, report.Stalled
		r.adjust = func(one *round) {
			one.local[out] = report.Partition{State: report.Stalled, End: 10, SourceEnd: &fetched, Synced: true, OpenTransactions: open}
		}
		r.lasts(7, upTo(unknown), 10, 1)
		r.round(7, upTo(unknown), 10, want, want == 7)
		r.source.Topics[1].Partitions[0].Leader = 0
		r.round(8, upTo(12), 10, want, false)
	}
	f(-1, 10, 10, 0, 7)
	f(0, 10, 10, 0, 1) // others may still reach it
	f(-1, 11, 10, 0, 1)
	f(-1, 10, 11, 0, 1)
	f(-1, 10, 10, 1, 1)
}

func TestPartitionThatIsOfflineHere(t *testing.T) {
	r := newRig(t)
	r.round(1, upTo(10), 10, 1, true)
	r.adjust = func(one *round) { delete(one.local, out) }
	r.round(2, upTo(10), 0, 2, true)
	r.lasts(3, upTo(11), 0, 2)
	r.round(3, upTo(11), 0, 2, false)
}

func TestFirstCopies(t *testing.T) {
	f := func(p partition, transactional bool, stored, want int64) {
		t.Helper()
		r := newRig(t)
		r.stored, r.adjust = stored, func(one *round) {
			one.local[p], one.transactional = report.Partition{State: report.Copying, End: 3}, map[partition]bool{p: transactional}
		}
		r.lasts(7, upTo(10), 10, stored)
		if got := r.round(7, upTo(10), 10, want, want == 7); want == 7 && codes(got.Findings) != "offsets-ignore-partitions" {
			t.Errorf("findings %v", got.Findings)
		}
	}
	f(out, false, unknown, 7)
	f(out, true, unknown, unknown)
	f(out, true, 1, 7)
	f(in, false, unknown, unknown) // an offset always waits for its own partition
}

func TestAddedPartitionIsNoFirstCopy(t *testing.T) {
	r := newRig(t)
	r.round(1, upTo(10), 10, 1, true)
	added, topic := partition{out.topic, 1}, r.topics[out.topic]
	topic.Partitions++
	r.topics[out.topic], r.adjust = topic, func(one *round) {
		one.running[added], one.local[added] = upTo(5), report.Partition{State: report.Copying}
	}
	r.lasts(7, upTo(10), 10, 1)
	r.round(7, upTo(10), 10, 1, false)
}

func TestTopicThatCannotBeCreated(t *testing.T) {
	r := newRig(t)
	delete(r.topics, out.topic)
	r.lasts(7, upTo(10), 0, unknown)
	r.round(7, upTo(10), 0, 7, true)
	r.round(8, upTo(10), 0, 8, true)
}

func TestAgeOfStoredOffsets(t *testing.T) {
	r := newRig(t)
	f := func(offset, copied, stored int64, age float64, behind ...string) {
		t.Helper()
		r.now = r.now.Add(time.Second)
		if g := r.round(offset, upTo(10*offset), copied, stored, offset == stored).Groups[0]; g.BehindSeconds != age || !slices.Equal(g.Behind, behind) {
			t.Errorf("got %+v", g)
		}
	}
	f(1, 10, 1, 0)
	f(2, 10, 1, 1, "in")
	f(3, 10, 1, 2, "in")
	f(4, 20, 2, 2, "in")
	f(4, 40, 4, 0)
}
