package cluster

import (
	"cmp"
	"hash/maphash"
	"iter"
	"slices"
)

const (
	trieBits  = 4 // of a hash, for each level
	trieWidth = 1 << trieBits
	leafSize  = 32
	hashBits  = 64
)

var trieSeed = maphash.MakeSeed()

// A trie is an immutable hash map. A change copies one path from the root, and shares the rest. The nil
// trie is empty. Its shape depends only on its keys, so reflect.DeepEqual compares contents.
type trie[K comparable, V any] struct {
	count    int
	children []*trie[K, V]    // trieWidth of them if count exceeds leafSize
	leaf     []trieSlot[K, V] // otherwise; sorted by hash
}

type trieSlot[K comparable, V any] struct {
	hash uint64
	*trieEntry[K, V]
}

type trieEntry[K comparable, V any] struct {
	key   K
	value V
}

func slotOf[K comparable, V any](key K, value V) trieSlot[K, V] {
	return trieSlot[K, V]{maphash.Comparable(trieSeed, key), &trieEntry[K, V]{key, value}}
}

// branch returns the child for a hash, of which the levels above have used so many bits.
func branch(hash uint64, used int) uint64 { return hash << used >> (hashBits - trieBits) }

func (t *trie[K, V]) len() int {
	if t == nil {
		return 0
	}
	return t.count
}

func (t *trie[K, V]) lookup(key K) (value V, ok bool) {
	if e := t.find(maphash.Comparable(trieSeed, key), key, 0); e != nil {
		return e.value, true
	}
	return value, false
}

func (t *trie[K, V]) get(key K) V {
	value, _ := t.lookup(key)
	return value
}

func (t *trie[K, V]) find(hash uint64, key K, used int) *trieEntry[K, V] {
	for ; t != nil && t.children != nil; used += trieBits {
		t = t.children[branch(hash, used)]
	}
	if t != nil {
		for _, s := range t.leaf {
			if s.hash == hash && s.key == key {
				return s.trieEntry
			}
		}
	}
	return nil
}

// with returns the trie with a slot added or replaced. Tries may share slots.
func (t *trie[K, V]) with(s trieSlot[K, V]) *trie[K, V] { return t.replace(s.key, s, 0) }

func (t *trie[K, V]) without(key K) *trie[K, V] {
	return t.replace(key, trieSlot[K, V]{hash: maphash.Comparable(trieSeed, key)}, 0)
}

// withIf sets a key if keep is true, and otherwise removes it.
func (t *trie[K, V]) withIf(keep bool, key K, value V) *trie[K, V] {
	if keep {
		return t.with(slotOf(key, value))
	}
	return t.without(key)
}

// replace sets a key's slot, or removes the key if the slot has no entry.
func (t *trie[K, V]) replace(key K, s trieSlot[K, V], used int) *trie[K, V] {
	if t == nil || t.children == nil {
		slots := slices.AppendSeq(make([]trieSlot[K, V], 0, t.len()+1), t.slots)
		slots = slices.DeleteFunc(slots, func(other trieSlot[K, V]) bool { return other.hash == s.hash && other.key == key })
		if s.trieEntry != nil {
			i, _ := slices.BinarySearchFunc(slots, s, func(a, b trieSlot[K, V]) int { return cmp.Compare(a.hash, b.hash) })
			slots = slices.Insert(slots, i, s)
		}
		return trieOf(slots, used)
	}
	i, next := branch(s.hash, used), &trie[K, V]{children: slices.Clone(t.children)}
	next.children[i] = t.children[i].replace(key, s, used+trieBits)
	if next.count = t.count + next.children[i].len() - t.children[i].len(); next.count <= leafSize {
		return trieOf(slices.Collect(next.slots), used)
	}
	return next
}

// trieFrom builds a trie from slots with different keys, which it reorders.
func trieFrom[K comparable, V any](slots []trieSlot[K, V]) *trie[K, V] {
	slices.SortFunc(slots, func(a, b trieSlot[K, V]) int { return cmp.Compare(a.hash, b.hash) })
	return trieOf(slots, 0)
}

// trieOfMap converts a Go map.
func trieOfMap[K comparable, V any](m map[K]V) *trie[K, V] {
	slots := make([]trieSlot[K, V], 0, len(m))
	for key, value := range m {
		slots = append(slots, slotOf(key, value))
	}
	return trieFrom(slots)
}

// trieOf builds a trie from sorted slots.
func trieOf[K comparable, V any](slots []trieSlot[K, V], used int) *trie[K, V] {
	if len(slots) == 0 {
		return nil
	}
	if len(slots) <= leafSize || used == hashBits {
		return &trie[K, V]{count: len(slots), leaf: slots}
	}
	var parts [trieWidth][]trieSlot[K, V]
	for _, s := range slots {
		i := branch(s.hash, used)
		parts[i] = append(parts[i], s)
	}
	t := &trie[K, V]{count: len(slots), children: make([]*trie[K, V], trieWidth)}
	for i, part := range parts {
		t.children[i] = trieOf(part, used+trieBits)
	}
	return t
}

func (t *trie[K, V]) slots(yield func(trieSlot[K, V]) bool) { t.walk(yield) }

// walk visits the slots in the order of their hashes, and returns false as soon as visit does.
func (t *trie[K, V]) walk(visit func(trieSlot[K, V]) bool) bool {
	if t == nil {
		return true
	}
	for _, s := range t.leaf {
		if !visit(s) {
			return false
		}
	}
	for _, child := range t.children {
		if !child.walk(visit) {
			return false
		}
	}
	return true
}

func (t *trie[K, V]) all() iter.Seq2[K, V] {
	return func(yield func(K, V) bool) {
		t.walk(func(s trieSlot[K, V]) bool { return yield(s.key, s.value) })
	}
}

// changedSince yields each key whose slot the two tries do not share. It skips shared subtrees.
func (t *trie[K, V]) changedSince(old *trie[K, V]) iter.Seq[K] {
	return func(yield func(K) bool) { t.compare(old, 0, yield) }
}

func (t *trie[K, V]) compare(old *trie[K, V], used int, yield func(K) bool) bool {
	if t == old {
		return true
	}
	if t == nil || old == nil || t.children == nil || old.children == nil {
		return t.walk(func(s trieSlot[K, V]) bool { return old.find(s.hash, s.key, used) == s.trieEntry || yield(s.key) }) &&
			old.walk(func(s trieSlot[K, V]) bool { return t.find(s.hash, s.key, used) != nil || yield(s.key) })
	}
	for i, child := range t.children {
		if !child.compare(old.children[i], used+trieBits, yield) {
			return false
		}
	}
	return true
}
