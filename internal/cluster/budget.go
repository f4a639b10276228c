package cluster

import (
	"bytes"
	"context"
	"strings"
	"sync/atomic"

	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/raftsman/raftsman/internal/limits/budget"
)

const (
	// keyBytes is the estimated memory of a key, without its name and value.
	keyBytes = 512
	// keyCopies counts a name and value as stored, as decoded, and while the view is saved.
	keyCopies = 6
	// smallEdit is by how much a key's memory may grow with budget.Routine.
	smallEdit = 4 << 10
)

// keySize estimates the memory of a key that clients can create. It is 0 for other keys, and
// without a value.
func keySize(rel string, value []byte) int64 {
	switch dir, _, _ := strings.Cut(rel, "/"); dir {
	case "topics", "config", "ops", "users", "acls", "quotas", "mirrors":
		if len(value) > 0 {
			return int64(keyBytes + keyCopies*(len(rel)+len(value)))
		}
	}
	return 0
}

// controlKeys is the memory of each kind of key with which operators manage nodes and restrain
// clients. Each kind may take a quarter of a reserve, however full other keys have made the budget.
type controlKeys struct{ ops, configs, users, denials, quotas atomic.Int64 }

// of returns the counter for a key, or nil if it is of another kind.
func (c *controlKeys) of(rel string, value []byte) *atomic.Int64 {
	switch dir, _, _ := strings.Cut(rel, "/"); {
	case dir == "ops", dir == "mirrors":
		return &c.ops
	case dir == "config" && !strings.HasPrefix(rel, groupConfigs):
		return &c.configs
	case dir == "users":
		return &c.users
	case dir == "acls" && bytes.Contains(value, []byte(`"permission":"deny"`)):
		return &c.denials
	case dir == "quotas":
		return &c.quotas
	}
	return nil
}

// count adds a key with sign +1, or removes it with -1. It returns the change for the budget.
func (c *controlKeys) count(rel string, value []byte, sign int64) int64 {
	n := sign * keySize(rel, value)
	if used := c.of(rel, value); used != nil {
		used.Add(n)
	}
	return n
}

// replaceItemsLocked replaces all keys.
func (s *Store) replaceItemsLocked(items map[string]item) {
	var n int64
	for rel, it := range items {
		n += s.control.count(rel, it.value, +1)
	}
	for rel, it := range s.items {
		n += s.control.count(rel, it.value, -1)
	}
	s.items, s.unsaved = items, nil
	s.opts.Budget.Load(n)
}

func (s *Store) putItemsLocked(items map[string]item) {
	for rel, it := range items {
		s.opts.Budget.Add(s.control.count(rel, it.value, +1) + s.control.count(rel, s.items[rel].value, -1))
		s.items[rel] = it
		s.noteUnsavedLocked(rel)
	}
}

func (s *Store) deleteItemLocked(rel string) {
	s.opts.Budget.Add(s.control.count(rel, s.items[rel].value, -1))
	delete(s.items, rel)
	s.noteUnsavedLocked(rel)
}

// admit returns by how much an edit's operations grow the memory of its key, or an error if the
// budget has no room for that. old is the key's present value, or nil.
func (s *Store) admit(ctx context.Context, key string, old *mvccpb.KeyValue, ops []clientv3.Op) (n int64, err error) {
	rel := s.keys.relative([]byte(key))
	var kind *atomic.Int64
	for _, op := range ops {
		if op.IsPut() && string(op.KeyBytes()) == key {
			n, kind = keySize(rel, op.ValueBytes()), s.control.of(rel, op.ValueBytes())
		}
	}
	if old != nil {
		n = max(n-keySize(rel, old.Value), 0)
	}
	priority := budget.Creation
	switch {
	case kind != nil && kind.Load()+n <= s.opts.Budget.Reserve()/4:
		return n, nil
	case old != nil && strings.HasPrefix(rel, groupConfigs):
		priority = budget.Growth // leaves room to shorten a topic's retention
	case old != nil && n <= smallEdit, rel == "topics/__consumer_offsets", rel == "topics/__transaction_state":
		priority = budget.Routine
	case old != nil, kind == &s.control.ops, kind == &s.control.configs:
		priority = budget.Growth // operators can still manage the nodes
	}
	return n, s.opts.Budget.AdmitFor(budget.CreatorOf(ctx), n, priority)
}
