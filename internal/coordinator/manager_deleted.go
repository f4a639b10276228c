package coordinator

import (
	"time"
	"uuid"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/coordinator/group"
)

// forget tells the coordinators of topics that were deleted.
func (g *Manager) forget(last, v *cluster.View) {
	for _, t := range deletedSince(last, v) {
		for _, c := range g.All() {
			c.RemoveTopic(t)
		}
	}
}

// deletedSince are the topics that were deleted between two views. No clock is asked about
// one that was there in the last view, if this node has followed etcd since: only then did
// its name become free.
func deletedSince(last, v *cluster.View) (gone []group.DeletedTopic) {
	for id, d := range v.Deleted {
		if _, known := last.Deleted[id]; known {
			continue
		}
		t := deletedTopic(id, d)
		if v.Loaded == last.Loaded && last.Topics.Get(d.Topic).ID == id {
			t.At = time.Time{}
		}
		gone = append(gone, t)
	}
	return gone
}

func deletedTopic(id string, d cluster.Tombstone) group.DeletedTopic {
	t := group.DeletedTopic{Name: d.Topic, At: d.Deleted}
	if parsed, err := uuid.Parse(id); err == nil {
		t.ID = parsed
	}
	return t
}

// recreated are the topics of a view that have the name of one that was deleted.
type recreated struct {
	view *cluster.View
	ids  map[string][16]byte
}

// Identify puts the ids of such topics into a commit that names them, so that their
// offsets are not taken for the deleted topic's. Offsets of other topics are stored
// without an id, in the format that tools of any age can read.
func (g *Manager) Identify(v *cluster.View, req *kmsg.OffsetCommitRequest) {
	if len(v.Deleted) == 0 {
		return
	}
	r := g.recreated.Load()
	if r == nil || r.view != v {
		r = &recreated{v, make(map[string][16]byte)}
		for _, d := range v.Deleted {
			if id, err := uuid.Parse(v.Topics.Get(d.Topic).ID); err == nil {
				r.ids[d.Topic] = id
			}
		}
		g.recreated.Store(r)
	}
	for i := range req.Topics {
		if t := &req.Topics[i]; t.TopicID == [16]byte{} {
			t.TopicID = r.ids[t.Topic]
		}
	}
}
