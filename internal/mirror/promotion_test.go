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
		r := &round{follower: new(follower)}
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
		f(0, 6, "force the promotion", append(slices.Repeat([]report.Partition{copying(5, 0)}, 20), report.Partition{State: report.Halted})...)
	})
}

func TestPromotionConcernsOnlyItsTopics(t *testing.T) {
	m := cluster.Mirror{Promote: &cluster.Promotion{Topics: []string{"a"}, Decided: true, Next: &cluster.Promotion{Topics: []string{"b"}}}}
	for topic, want := range map[string]cluster.MirrorTopicState{"a": cluster.TopicPromoted, "b": cluster.TopicPromoting, "c": cluster.TopicMirrored} {
		r := &round{mirror: m}
		r.waitForTopics(plan{unreadable: []source.Topic{{Name: topic}}})
		if got := wantedState(m, topic); got != want || (len(r.result.Waiting) > 0) != (topic == "a") || !r.skipsSource() {
			t.Errorf("%s is to be %s, and the promotion waits for %q", topic, got, r.result.Waiting)
		}
	}
}
