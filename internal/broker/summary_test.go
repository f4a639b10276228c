package broker

import (
	"reflect"
	"testing"

	"github.com/google/uuid"

	"github.com/raftsman/raftsman/internal/cluster"
)

// TestSummaryFollowsTheView: a topic that was created again has its new id and configuration at once.
func TestSummaryFollowsTheView(t *testing.T) {
	b := bareBroker(new(cluster.Store))
	for _, retention := range []string{"1000", "2000"} {
		id := uuid.New()
		topic := cluster.Topic{ID: id.String(), Partitions: 3, Config: map[string]string{"retention.ms": retention}}
		v := &cluster.View{Topics: cluster.TopicMapOf(map[string]cluster.Topic{"t": topic})}
		want := b.build(v, "t", topic)
		want.Partitions = nil
		if got, ok := b.summary(v, "t"); !ok || got.ID != id || !reflect.DeepEqual(got, want) {
			t.Errorf("got %+v, want %+v", got, want)
		}
	}
	if got, ok := b.summary(new(cluster.View), "t"); ok {
		t.Errorf("a deleted topic is %+v", got)
	}
}
