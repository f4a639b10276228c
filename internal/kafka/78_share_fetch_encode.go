package kafka

import (
	"bytes"
	"cmp"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
)

// respond sends the response to a ShareFetch or a ShareAcknowledge, without copying its records. A call
// that has failed as a whole has acquired none.
func (c *ShareCall) respond(err error) {
	if err != nil {
		c.results = nil
	}
	x := c.x
	head := x.begin()
	e := encoder{b: *head, flexible: true}
	c.charge()
	e.i32(x.throttleMillis())
	e.failure(err)
	if c.isFetch() || x.version >= 2 {
		e.i32(c.LockMillis)
	}
	hints := hints{s: c.s, listener: x.conn.listener}
	var cuts []cut
	topics := sharesByTopic(slices.Collect(maps.Keys(c.results)))
	e.count(len(topics))
	for _, partitions := range topics {
		e.uuid(partitions[0].TopicID)
		e.count(len(partitions))
		for _, p := range partitions {
			cuts = c.encodePartition(&e, &hints, p, cuts)
		}
		e.noTags()
	}
	e.brokers(hints.nodes)
	e.noTags()
	if *head = e.b; len(e.b) > maxPooled && c.s.responses.Exhausted(x.client) { // a small request can get an error for each partition of a large session
		x.conn.abort(errResponseMemory)
	}
	x.finish(head, cuts)
}

// sharesByTopic sorts partitions in place, and splits them by topic.
func sharesByTopic(all []SharePartition) (topics [][]SharePartition) {
	slices.SortFunc(all, func(a, b SharePartition) int {
		return cmp.Or(bytes.Compare(a.TopicID[:], b.TopicID[:]), cmp.Compare(a.Index, b.Index))
	})
	from := 0
	for i, p := range all {
		if i+1 == len(all) || all[i+1].TopicID != p.TopicID {
			topics, from = append(topics, all[from:i+1]), i+1
		}
	}
	return topics
}

// charge counts the response's records against the client's quota.
func (c *ShareCall) charge() {
	size := 0
	for _, r := range c.results {
		if r.records != nil {
			size += r.records.size
		}
	}
	if size > 0 || c.quota.denied {
		c.quota.charge(size)
	}
}

func (c *ShareCall) encodePartition(e *encoder, hints *hints, p SharePartition, cuts []cut) []cut {
	r := c.results[p]
	if err := cmp.Or(r.Err, r.AckErr); err != nil {
		c.s.partitionFailed(c.x, c.topicName(p), err)
	}
	e.i32(p.Index)
	if c.isFetch() {
		e.failure(r.Err)
	}
	e.failure(r.AckErr)
	hint := c.leader(hints, p, r)
	e.i32(hint.leader)
	e.i32(hint.epoch)
	e.noTags()
	if c.isFetch() {
		if r.records == nil {
			e.count(0)
		} else {
			e.count(r.records.size)
			cuts = append(cuts, cut{len(e.b), r.records})
		}
		e.count(len(r.Ranges))
		for _, acquired := range r.Ranges {
			e.i64(acquired.First)
			e.i64(acquired.End - 1)
			e.i16(acquired.Deliveries)
			e.noTags()
		}
	}
	e.noTags()
	return cuts
}

// leader names the leader of a partition that this node does not lead. A gateway names none.
func (c *ShareCall) leader(hints *hints, p SharePartition, r *ShareResult) leaderHint {
	if c.s.backend == nil || !movedLeader(codeOf(cmp.Or(r.Err, r.AckErr))) {
		return noHint
	}
	return hints.leader(c.topicName(p), p.Index, kerr.NotLeaderForPartition.Code)
}

func (c *ShareCall) topicName(p SharePartition) string {
	if c.s.backend == nil {
		return ""
	}
	t, _ := c.s.backend.TopicSummaryByID(p.TopicID)
	return t.Name
}
