package coordinator

import (
	"testing"
	"time"
	"uuid"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/coordinator/group"
)

// A group keeps what it has committed for a topic that has a deleted one's name, however
// soon that was, when a coordinator begins and hears of the deletion.
func TestOffsetsOfRecreatedTopic(t *testing.T) {
	now, old := time.Unix(1000, 0), uuid.New().String()
	v := &cluster.View{
		Topics:  cluster.TopicMapOf(map[string]cluster.Topic{"again": {ID: uuid.New().String()}, "other": {ID: uuid.New().String()}}),
		Deleted: map[string]cluster.Tombstone{old: {Topic: "again", Deleted: now}},
	}
	commit := kmsg.NewPtrOffsetCommitRequest()
	commit.Version, commit.Group, commit.Generation = 8, "g", -1
	for _, name := range []string{"again", "other"} {
		topic := kmsg.NewOffsetCommitRequestTopic()
		topic.Topic, topic.Partitions = name, []kmsg.OffsetCommitRequestTopicPartition{{Offset: 7}}
		commit.Topics = append(commit.Topics, topic)
	}
	new(Manager).Identify(v, commit)
	if commit.Topics[1].TopicID != [16]byte{} {
		t.Error("a topic has an id that needs none")
	}
	m := group.New(group.Config{})
	m.Loaded(now)
	m.Stored(now, m.Handle(now, nil, group.Client{}, commit).Writes[0], nil)
	if fx := m.RemoveTopics(now, deletedTopic(old, v.Deleted[old])); len(fx.Writes) > 0 {
		t.Error("the offset is forgotten")
	}
}

// What a group has committed for a topic goes with it, also if the clock of the node that
// deleted it is slow; but not what may have been committed for the next one of that name,
// while the coordinator was cut off.
func TestOffsetsOfDeletedTopicBySlowClock(t *testing.T) {
	now, id := time.Unix(10000, 0), uuid.New().String()
	last := &cluster.View{Loaded: 5, Topics: cluster.TopicMapOf(map[string]cluster.Topic{"t": {ID: id}})}
	for loaded, want := range map[int64]int{5: 1, 9: 0} {
		m := group.New(group.Config{})
		m.Loaded(now)
		commit := kmsg.NewPtrOffsetCommitRequest()
		commit.Version, commit.Group, commit.Generation = 8, "g", -1
		commit.Topics = []kmsg.OffsetCommitRequestTopic{{Topic: "t", Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Offset: 7}}}}
		m.Stored(now, m.Handle(now, nil, group.Client{}, commit).Writes[0], nil)
		v := &cluster.View{Loaded: loaded, Deleted: map[string]cluster.Tombstone{id: {Topic: "t", Deleted: now.Add(-time.Minute)}}}
		for _, gone := range deletedSince(last, v) {
			if got := len(m.RemoveTopics(now, gone).Writes); got != want {
				t.Errorf("loaded at %d: %d offsets are forgotten, want %d", loaded, got, want)
			}
		}
	}
}
