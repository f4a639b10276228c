package broker

import (
	"sync"

	"github.com/google/uuid"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/kafka"
)

// summaries holds the topics of one view that were asked for, without their partitions.
type summaries struct {
	mu     sync.Mutex
	view   *cluster.View
	byName map[string]kafka.TopicInfo
}

// TopicSummary implements kafka.Backend.
func (b *Broker) TopicSummary(name string) (kafka.TopicInfo, bool) {
	return b.summary(b.Store.View(), name)
}

// TopicSummaryByID implements kafka.Backend.
func (b *Broker) TopicSummaryByID(id [16]byte) (kafka.TopicInfo, bool) {
	v := b.Store.View()
	name, ok := b.topics.nameOf(id, v)
	if !ok {
		return kafka.TopicInfo{}, false
	}
	return b.summary(v, name)
}

func (b *Broker) summary(v *cluster.View, name string) (kafka.TopicInfo, bool) {
	t, ok := v.Topics[name]
	if !ok {
		return kafka.TopicInfo{}, false
	}
	s := &b.summaries
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.view != v {
		s.view, s.byName = v, make(map[string]kafka.TopicInfo)
	}
	info, ok := s.byName[name]
	if !ok {
		info = b.summarize(v, name, t)
		s.byName[name] = info
	}
	return info, true
}

func (b *Broker) summarize(v *cluster.View, name string, t cluster.Topic) kafka.TopicInfo {
	info := kafka.TopicInfo{Name: name, Internal: kafka.InternalTopic(name), Config: t.Config}
	if id, err := uuid.Parse(t.ID); err == nil {
		info.ID = id
	}
	info.MaxMessageBytes = int(b.Replicas.Settings(v, name).MaxMessageBytes)
	return info
}
