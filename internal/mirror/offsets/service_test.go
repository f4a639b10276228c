package offsets

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/cluster"
)

func TestOffsetsAreRefusedOnceATopicLeavesTheMirror(t *testing.T) {
	msg, m := message{Mirror: "m"}, cluster.Mirror{ModRevision: 5}
	f := func(from cluster.TopicMirror, want error) {
		t.Helper()
		var got []error
		v := &cluster.View{Mirrors: map[string]cluster.Mirror{"m": m}, Topics: cluster.TopicMapOf(map[string]cluster.Topic{"a": {Mirror: from}})}
		new(Service).submit(v, msg, commit{Offsets: []entry{{Topic: "a"}}}, func(_ kmsg.Response, err error) { got = append(got, err) })
		if len(got) != 1 || got[0] != want {
			t.Errorf("got %v, want %v", got, want)
		}
	}
	f(cluster.TopicMirror{Name: "m", State: cluster.TopicPromoting}, kerr.NotCoordinator)
	f(cluster.TopicMirror{Name: "m", State: cluster.TopicPromoted}, kerr.UnknownTopicID)
	f(cluster.TopicMirror{Name: "other", State: cluster.TopicMirrored}, kerr.UnknownTopicID)
	f(cluster.TopicMirror{Name: "m", State: cluster.TopicSealed}, kerr.UnknownTopicID)
	f(cluster.TopicMirror{Name: "m", State: cluster.TopicMirrored, Generation: 1}, kerr.UnknownTopicID)
	m.Switch.State = cluster.SwitchPrepared
	for revision, want := range map[int64]error{0: kerr.StaleControllerEpoch, 4: kerr.StaleControllerEpoch, 5: kerr.NotCoordinator} {
		msg.Replace = revision
		f(cluster.TopicMirror{Name: "m", State: cluster.TopicPromoting}, want)
	}
}
