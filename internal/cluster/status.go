package cluster

import (
	"bytes"
	"context"
	"fmt"
	"maps"
	"reflect"
	"slices"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/raftsman/raftsman/internal/model/featurelevel"
)

// A small status is the value of status/<node>. A large one is split into pages, of which only
// those that change are written. Page 0 has NodeStatus.Assignments and is written last, so no
// page is older than it says. While it exists nodes read the pages, and status/<node> is a
// marker. Nodes forget the status when the marker's lease ends, so it is written with page 0.

const (
	pagedFrom   = 32 << 10 // bytes of a status
	statusPages = 256
	maxUnpaged  = 1 << 20 // bytes of a status below the feature level of pages
)

type pageKey struct{ node, page int32 }

func appendTo(m map[string][]int32, topic string, indexes ...int32) map[string][]int32 {
	if m == nil {
		m = make(map[string][]int32)
	}
	m[topic] = append(m[topic], indexes...)
	return m
}

// joinPages makes the status of each node whose pages have changed.
func (d *draft) joinPages() {
	for node := range d.repaged {
		head, ok := d.next.pages[pageKey{node, 0}]
		if !ok {
			continue
		}
		j := pageJoin{before: d.old.pagesOf(node), now: d.next.pagesOf(node)}
		if _, paged := d.old.pages[pageKey{node, 0}]; paged {
			j.last = d.old.Status[node]
		} else {
			j.before = new([statusPages]NodeStatus) // the last status was not made of them
		}
		s := NodeStatus{Node: node, Shards: head.Shards, Stateless: head.Stateless, Paused: head.Paused, Assignments: head.Assignments}
		s.Leads = joinField(&j, func(p *NodeStatus) map[string]map[int32]uint64 { return p.Leads })
		s.Lagging = joinField(&j, func(p *NodeStatus) map[string]map[int32][]int32 { return p.Lagging })
		s.Bytes = joinField(&j, func(p *NodeStatus) map[string]map[int32]int64 { return p.Bytes })
		s.Growth = joinField(&j, func(p *NodeStatus) map[string]map[int32]int64 { return p.Growth })
		for i := range j.now {
			p := &j.now[i]
			for topic, list := range p.Moving {
				s.Moving = appendTo(s.Moving, topic, list...)
			}
			s.Freed, s.RolledBack = append(s.Freed, p.Freed...), append(s.RolledBack, p.RolledBack...)
		}
		for _, list := range s.Moving {
			slices.Sort(list)
		}
		slices.Sort(s.Freed)
		slices.Sort(s.RolledBack)
		writable(d, &d.next.Status)[node] = s
	}
}

// pageJoin has a node's pages in two views, without page 0, and its status in the first.
type pageJoin struct {
	before, now *[statusPages]NodeStatus
	last        NodeStatus
}

func (v *View) pagesOf(node int32) *[statusPages]NodeStatus {
	var pages [statusPages]NodeStatus
	for i := range pages {
		pages[i] = v.pages[pageKey{node, 1 + int32(i)}]
	}
	return &pages
}

// joinField joins one field of a node's pages. Topics that no page has changed share the last view's maps.
func joinField[V any](j *pageJoin, field func(*NodeStatus) map[string]map[int32]V) map[string]map[int32]V {
	changed := map[string]map[int32]V{}
	for i := range statusPages {
		before, now := field(&j.before[i]), field(&j.now[i])
		if reflect.ValueOf(before).UnsafePointer() == reflect.ValueOf(now).UnsafePointer() {
			continue // the page has not changed
		}
		for _, page := range [...]map[string]map[int32]V{before, now} {
			for topic := range page {
				if changed[topic] == nil && !reflect.DeepEqual(before[topic], now[topic]) {
					changed[topic] = make(map[int32]V, len(field(&j.last)[topic]))
				}
			}
		}
	}
	if len(changed) == 0 {
		return field(&j.last)
	}
	for i := range statusPages {
		page := field(&j.now[i])
		topics := page
		if len(changed) < len(page) {
			topics = changed
		}
		for topic := range topics {
			if values := changed[topic]; values != nil {
				maps.Copy(values, page[topic])
			}
		}
	}
	joined := map[string]map[int32]V{}
	maps.Copy(joined, field(&j.last))
	for topic, values := range changed {
		if joined[topic] = values; len(values) == 0 {
			delete(joined, topic)
		}
	}
	if len(joined) == 0 {
		return nil
	}
	return joined
}

// StatusWriter writes one node's status under one lease. It is for one goroutine.
type StatusWriter struct {
	s     *Store
	lease clientv3.LeaseID
	// written are the pages in etcd, with nil for one whose write has failed; nil: not paged.
	written  map[int32][]byte
	pager    pager
	revision int64 // of the last write
}

// StatusWriter returns a writer that knows nothing of what is in etcd.
func (s *Store) StatusWriter(lease clientv3.LeaseID) *StatusWriter {
	return &StatusWriter{s: s, lease: lease}
}

// Write publishes a status. Nobody may change a topic's maps and lists in it afterwards.
// Errors: ErrFrozen, ErrUnavailable, and etcd's own.
func (w *StatusWriter) Write(ctx context.Context, st NodeStatus) error {
	if w.written != nil {
		return w.writePages(ctx, st)
	}
	value, err := Encode(st)
	if err != nil {
		return err
	}
	known := w.s.View().Level.Level >= featurelevel.Integrity
	paged := known && len(value) > pagedFrom
	var ops []clientv3.Op
	if known { // those of an earlier lease would take precedence
		ops = append(ops, clientv3.OpDelete(w.s.keys.StatusPages(st.Node), clientv3.WithPrefix()))
	}
	if !known && len(value) > maxUnpaged {
		return fmt.Errorf("the status has %d bytes, and the limit before feature level %d is %d: raftsman cluster level --raise", len(value), featurelevel.Integrity, maxUnpaged)
	}
	if !paged {
		ops = append(ops, w.put(w.s.keys.Status(st.Node), value))
	}
	if err := w.commit(ctx, st.Node, ops); err != nil || !paged {
		return err
	}
	w.written = make(map[int32][]byte)
	return w.writePages(ctx, st)
}

func (w *StatusWriter) writePages(ctx context.Context, st NodeStatus) error {
	w.pager.update(st, w.s.View().Assignments)
	limit := w.s.limits.current()
	var ops []clientv3.Op
	batch, size := make(map[int32][]byte), 0
	for i := int32(statusPages); i >= 0; i-- {
		if !w.pager.dirty[i] {
			continue
		}
		value, err := w.pager.encode(st.Node, i)
		if err != nil {
			return err
		}
		switch old, exists := w.written[i]; {
		case value == nil && exists:
			ops, batch[i] = append(ops, clientv3.OpDelete(w.s.keys.StatusPage(st.Node, i))), nil
		case !bytes.Equal(value, old):
			ops, batch[i], size = append(ops, w.put(w.s.keys.StatusPage(st.Node, i), value)), value, size+len(value)
		}
		if len(ops) == 0 || i > 0 && len(ops)+1 < limit.ops && size < limit.bytes/2 {
			continue
		}
		if _, head := batch[0]; head {
			marker := fmt.Appendf(nil, `{"node":%d,"paged":true}`, st.Node)
			ops = append(ops, w.put(w.s.keys.Status(st.Node), marker))
		}
		for page := range batch {
			w.written[page] = nil
		}
		if err := w.commit(ctx, st.Node, ops); w.s.limits.shrink(limit, err) {
			return w.writePages(ctx, st)
		} else if err != nil {
			return err
		}
		maps.Copy(w.written, batch)
		maps.DeleteFunc(w.written, func(page int32, value []byte) bool { _, sent := batch[page]; return sent && value == nil })
		ops, batch, size = nil, make(map[int32][]byte), 0
	}
	clear(w.pager.dirty[:])
	return nil
}

func (w *StatusWriter) put(key string, value []byte) clientv3.Op {
	return clientv3.OpPut(key, string(value), clientv3.WithLease(w.lease))
}

func (w *StatusWriter) commit(ctx context.Context, node int32, ops []clientv3.Op) error {
	resp, err := w.s.txn(ctx, nil, ops, nil)
	if err != nil {
		return fmt.Errorf("write the status of node %d: %w", node, err)
	}
	w.revision = resp.revision
	return nil
}

// LostPages reports whether somebody has deleted a page. Only a new writer puts it back.
func (w *StatusWriter) LostPages(v *View, node int32) bool {
	for page, value := range w.written {
		if _, exists := v.pages[pageKey{node, page}]; !exists && value != nil && v.Revision >= w.revision {
			return true
		}
	}
	return false
}
