package partition

import (
	"maps"
	"sync"
	"sync/atomic"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/raftsman/raftsman/internal/base/trend"
)

// OtherTopics is the label for topics without counters of their own. It is not a valid topic name.
const OtherTopics = "(others)"

// topicMetrics holds counters for a limited number of topics, first come, first served. A topic keeps
// its counters until ForgetTopics drops it, because counters must not decrease.
type topicMetrics struct {
	records, bytes, read *prometheus.CounterVec
	places               int

	mu     sync.Mutex
	topics map[string]*topicCounters // counters of every topic seen, by name
	taken  int                       // number of topics with their own counters
}

// topicCounters are the counters of one topic.
type topicCounters struct {
	label                string // its name, OtherTopics, or "" if topic metrics are disabled
	records, bytes, read topicCounter
}

// topicCounter counts for one topic, and adds to the metric that its label may share with others.
type topicCounter struct {
	own    atomic.Int64
	metric prometheus.Counter // may be nil
}

func (c *topicCounter) add(n int) {
	if c.own.Add(int64(n)); c.metric != nil {
		c.metric.Add(float64(n))
	}
}

func newTopicMetrics(places int) *topicMetrics {
	vec := func(name, help string) *prometheus.CounterVec {
		return prometheus.NewCounterVec(prometheus.CounterOpts{Name: "raftsman_topic_" + name, Help: help}, []string{"topic"})
	}
	return &topicMetrics{
		records: vec("committed_records_total", "Of raftsman_committed_records_total, those of one topic."),
		bytes:   vec("committed_bytes_total", "Of raftsman_committed_bytes_total, those of one topic."),
		read:    vec("read_bytes_total", "Bytes of record batches that were read here for clients, by topic."),
		places:  places, topics: make(map[string]*topicCounters),
	}
}

func (m *topicMetrics) collectors() []prometheus.Collector {
	return []prometheus.Collector{m.records, m.bytes, m.read}
}

func (m *topicMetrics) of(topic string) *topicCounters {
	m.mu.Lock()
	defer m.mu.Unlock()
	c := m.topics[topic]
	if c != nil {
		return c
	}
	c = new(topicCounters)
	if m.topics[topic] = c; m.places > 0 {
		if c.label = OtherTopics; m.taken < m.places {
			m.taken++
			c.label = topic
		}
		c.records.metric, c.bytes.metric, c.read.metric = m.records.WithLabelValues(c.label), m.bytes.WithLabelValues(c.label), m.read.WithLabelValues(c.label)
	}
	return c
}

// TopicCounts yields the records and bytes that each topic has stored here, and the bytes that were read.
func (m *Metrics) TopicCounts(yield func(string, trend.Values) bool) {
	m.topics.mu.Lock()
	all := maps.Clone(m.topics.topics)
	m.topics.mu.Unlock()
	for topic, c := range all {
		if !yield(topic, trend.Values{float64(c.records.own.Load()), float64(c.bytes.own.Load()), float64(c.read.own.Load())}) {
			return
		}
	}
}

// ForgetTopics drops the counters of deleted topics, which makes room for other topics.
func (m *Metrics) ForgetTopics(exists func(topic string) bool) {
	t := m.topics
	t.mu.Lock()
	defer t.mu.Unlock()
	for topic, c := range t.topics {
		if exists(topic) {
			continue
		}
		delete(t.topics, topic)
		if c.label == topic {
			t.taken--
			t.records.DeleteLabelValues(topic)
			t.bytes.DeleteLabelValues(topic)
			t.read.DeleteLabelValues(topic)
		}
	}
}

// TopicLabel returns the label under which a topic is counted, or "" if topic metrics are disabled.
func (m *Metrics) TopicLabel(topic string) string { return m.topics.of(topic).label }

// CountRead counts bytes that were read for a client.
func (p *Partition) CountRead(bytes int) {
	if p.topic != nil {
		p.topic.read.add(bytes)
	}
}
