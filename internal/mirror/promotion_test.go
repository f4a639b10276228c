package mirror

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/mirror/report"
	"github.com/raftsman/raftsman/internal/mirror/source"
)

func TestOnlyACompleteAndStillCopyIsPromoted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := &round{follower: new(follower), view: viewWith(1), mirror: cluster.Mirror{Promote: new(cluster.Promotion)}}
		f := func(after time.Duration, end int64, want string, local ...report.Partition) {
			t.Helper()
			time.Sleep(after)
			r.result = observation{Ends: source.Ends{"a": {end}, "unselected": {time.Now().Unix()}}}
			if got := r.complete(progress{"a": local}); got != (want == "") || len(r.result.Waiting) > maxListed || !got && !strings.HasSuffix(r.result.Waiting[0], want) {
				t.Errorf("complete %t, waiting for %q", got, r.result.Waiting)
			}
		}
		f(0, 5, stillFor.String(), copying(5, 0))
		f(stillFor, 6, "stop its producers", copying(6, 0))
		f(stillFor-1, 6, "stop its producers", copying(6, 0))
		f(1, 6, "", copying(6, 0))
		f(0, 6, "remedies", append(slices.Repeat([]report.Partition{{Topic: "a", State: report.Stalled}}, 20), report.Partition{Topic: "a", State: report.Halted})...)
		f(0, 6, "1 of the source's offsets", copying(5, 0))
		f(0, 6, "7 here and at 6 at the source", copying(7, 0))
		f(0, -1, "no known end at the source", copying(6, 0))
	})
}

func TestPromotionConcernsOnlyItsTopics(t *testing.T) {
	m := cluster.Mirror{Promote: &cluster.Promotion{Topics: []string{"a"}, Decided: true, Next: &cluster.Promotion{Topics: []string{"b"}}}}
	for topic, want := range map[string]cluster.MirrorTopicState{"a": cluster.TopicPromoted, "b": cluster.TopicPromoting, "c": cluster.TopicMirrored} {
		r := &round{follower: new(follower), mirror: m, plan: plan{unreadable: []source.Topic{{Name: topic}}}}
		lost := r.promotionLoss(nil)
		if got := wantedState(m, topic); got != want || (len(lost) > 0) != (topic == "a") || !r.skipsSource() {
			t.Errorf("%s is to be %s, and the promotion waits for %q", topic, got, lost.Brief())
		}
	}
}
