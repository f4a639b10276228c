package broker

import (
	"reflect"
	"testing"
	"uuid"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/testkit/fixture"
	"github.com/raftsman/raftsman/internal/testkit/testwait"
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

// A change of settings leaves the layout, and so the cache, as it is.
func TestSummaryFollowsSettings(t *testing.T) {
	store, put := fixture.OwnStore(t)
	b, id := bareBroker(store), uuid.New().String()
	for _, retention := range []string{"1000", "2000"} {
		put(store.Keys().Topic("t"), cluster.Topic{ID: id, Partitions: 1, ReplicationFactor: 1, Config: map[string]string{"retention.ms": retention}})
		testwait.True(t, "the setting", func() bool { return store.View().Topics.Get("t").Config["retention.ms"] == retention })
		if got, _ := b.TopicSummary("t"); got.Config["retention.ms"] != retention {
			t.Errorf("got %v, want a retention of %s", got.Config, retention)
		}
	}
}
