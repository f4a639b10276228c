package cluster

import (
	"strings"

	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/raftsman/raftsman/internal/budget"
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
	case "topics", "config", "ops", "users", "acls", "quotas":
		if len(value) > 0 {
			return int64(keyBytes + keyCopies*(len(rel)+len(value)))
		}
	}
	return 0
}

// replaceItemsLocked replaces all keys.
func (s *Store) replaceItemsLocked(items map[string]item) {
	var n int64
	for rel, it := range items {
		n += keySize(rel, it.value)
	}
	for rel, it := range s.items {
		n -= keySize(rel, it.value)
	}
	s.items = items
	s.opts.Budget.Load(n)
}

func (s *Store) putItemsLocked(items map[string]item) {
	for rel, it := range items {
		s.opts.Budget.Add(keySize(rel, it.value) - keySize(rel, s.items[rel].value))
		s.items[rel] = it
	}
}

func (s *Store) deleteItemLocked(rel string) {
	s.opts.Budget.Add(-keySize(rel, s.items[rel].value))
	delete(s.items, rel)
}

// admit returns by how much an edit's operations grow the memory of its key, or an error if the
// budget has no room for that. old is the key's present value, or nil.
func (s *Store) admit(key string, old *mvccpb.KeyValue, ops []clientv3.Op) (n int64, err error) {
	rel := s.keys.relative([]byte(key))
	for _, op := range ops {
		if op.IsPut() && string(op.KeyBytes()) == key {
			n = keySize(rel, op.ValueBytes())
		}
	}
	if old != nil {
		n = max(n-keySize(rel, old.Value), 0)
	}
	priority := budget.Creation
	switch {
	case old != nil && n <= smallEdit, rel == "topics/__consumer_offsets", rel == "topics/__transaction_state":
		priority = budget.Routine
	case old != nil, strings.HasPrefix(rel, string(kindOp)), strings.HasPrefix(rel, "config/") && !strings.HasPrefix(rel, groupConfigs):
		priority = budget.Growth // operators can still manage the nodes
	}
	return n, s.opts.Budget.Admit(n, priority)
}
