package proxy

import (
	"testing"
	"time"

	"github.com/raftsman/raftsman/internal/kafka"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestUnusedRoutesAreDropped(t *testing.T) {
	v, now := newView(nil), time.Now()
	v.now = func() time.Time { return now }
	v.learn([]kmsg.MetadataResponseTopic{{Topic: new("deleted"), TopicID: [16]byte{1}}})
	v.setCoordinator(kafka.CoordinatorKey{Type: kafka.GroupKey, Name: "deleted"}, 1)
	for i, want := range []struct{ topics, groups int }{{2, 1}, {2, 0}, {1, 0}} {
		v.learn([]kmsg.MetadataResponseTopic{{Topic: new("used"), TopicID: [16]byte{2}}})
		if len(v.topics) != want.topics || len(v.names) != want.topics || len(v.groups) != want.groups {
			t.Errorf("after %d intervals: topics %v, names %v, groups %v; want %+v", i, v.topics, v.names, v.groups, want)
		}
		now = now.Add(sweepInterval)
	}
}
