package cluster

import (
	"hash/crc32"
	"maps"
	"reflect"
	"slices"
	"strconv"
)

// pageRun neighbouring partitions of a shard, or else of a topic, share a page. So a shard that changes its
// leader changes a few pages, although it has partitions of many topics. Readers accept any order.
const pageRun = 64

// A pager keeps a status split into pages, and visits only the topics that change.
type pager struct {
	last  NodeStatus
	pages [1 + statusPages]NodeStatus // without Node
	dirty [1 + statusPages]bool       // changed since the writer has cleared it
}

// update splits the next status.
func (p *pager) update(s NodeStatus, assignments AssignmentMap) {
	pageOf := func(topic string, index int32) int {
		name, at := topic, uint32(index)
		if a := assignments.Get(TopicPartition{topic, index}); a.Shard != 0 {
			name, at = strconv.Itoa(int(a.Shard)), a.Slot
		}
		return 1 + int((crc32.ChecksumIEEE([]byte(name))+at/pageRun)%statusPages)
	}
	p.pages[0], p.dirty[0] = NodeStatus{Shards: s.Shards, Stateless: s.Stateless, Paused: s.Paused, Assignments: s.Assignments}, true
	spread(p, &s, func(s *NodeStatus) *map[string]map[int32]uint64 { return &s.Leads }, splitMap[uint64](pageOf))
	spread(p, &s, func(s *NodeStatus) *map[string]map[int32][]int32 { return &s.Lagging }, splitMap[[]int32](pageOf))
	spread(p, &s, func(s *NodeStatus) *map[string]map[int32]int64 { return &s.Bytes }, splitMap[int64](pageOf))
	spread(p, &s, func(s *NodeStatus) *map[string]map[int32]int64 { return &s.Growth }, splitMap[int64](pageOf))
	spread(p, &s, func(s *NodeStatus) *map[string][]int32 { return &s.Moving }, func(topic string, indexes []int32) map[int][]int32 {
		return splitList(indexes, func(index int32) int { return pageOf(topic, index) })
	})
	pageOfID := func(id uint64) int { return 1 + int(id/pageRun%statusPages) }
	freed, rolledBack := splitList(s.Freed, pageOfID), splitList(s.RolledBack, pageOfID)
	for i := 1; i <= statusPages; i++ {
		if page := &p.pages[i]; !slices.Equal(page.Freed, freed[i]) || !slices.Equal(page.RolledBack, rolledBack[i]) {
			page.Freed, page.RolledBack, p.dirty[i] = freed[i], rolledBack[i], true
		}
	}
}

// spread updates one field of the pages. split divides a topic's value by page.
func spread[V any](p *pager, s *NodeStatus, field func(*NodeStatus) *map[string]V, split func(topic string, value V) map[int]V) {
	last, now := *field(&p.last), *field(s)
	changed := map[string]map[int]V{}
	for topic := range last {
		if _, stays := now[topic]; !stays {
			changed[topic] = nil
		}
	}
	for topic, value := range now {
		if !reflect.DeepEqual(last[topic], value) { // quick for a map and itself
			changed[topic] = split(topic, value)
		}
	}
	if len(changed) == 0 {
		return
	}
	*field(&p.last) = maps.Clone(now)
	for i := 1; i <= statusPages; i++ {
		maps.DeleteFunc(*field(&p.pages[i]), func(topic string, _ V) bool {
			parts, isChanged := changed[topic]
			_, stays := parts[i]
			p.dirty[i] = p.dirty[i] || isChanged && !stays
			return isChanged && !stays
		})
	}
	for topic, parts := range changed {
		for i, part := range parts {
			page := field(&p.pages[i])
			if *page == nil {
				*page = map[string]V{}
			}
			(*page)[topic], p.dirty[i] = part, true
		}
	}
}

func splitMap[V any](pageOf func(topic string, index int32) int) func(string, map[int32]V) map[int]map[int32]V {
	return func(topic string, values map[int32]V) map[int]map[int32]V {
		parts := map[int]map[int32]V{}
		for index, v := range values {
			i := pageOf(topic, index)
			if parts[i] == nil {
				parts[i] = map[int32]V{}
			}
			parts[i][index] = v
		}
		return parts
	}
}

func splitList[V any](list []V, pageOf func(V) int) map[int][]V {
	parts := map[int][]V{}
	for _, v := range list {
		parts[pageOf(v)] = append(parts[pageOf(v)], v)
	}
	return parts
}

// encode returns a page, or nil if it is empty.
func (p *pager) encode(node, i int32) ([]byte, error) {
	s := p.pages[i]
	s.Node = node
	if i > 0 && len(s.Leads)+len(s.Lagging)+len(s.Bytes)+len(s.Growth)+len(s.Moving)+len(s.Freed)+len(s.RolledBack) == 0 {
		return nil, nil
	}
	return Encode(s)
}
