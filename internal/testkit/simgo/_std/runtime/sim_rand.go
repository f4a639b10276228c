package runtime

import (
	"internal/abi"
	"unsafe"
)

// simRand is a SplitMix64 generator.
type simRand uint64

//go:nosplit
func (r *simRand) next() uint64 {
	*r += 0x9e3779b97f4a7c15
	x := uint64(*r)
	x = (x ^ x>>30) * 0xbf58476d1ce4e5b9
	x = (x ^ x>>27) * 0x94d049bb133111eb
	return x ^ x>>31
}

func simRandn(n uint32) uint32 {
	if simulated() {
		return uint32(sim.order.next()) % n
	}
	return cheaprandn(n)
}

// SimFill fills b from the seed, and reports whether this process is a simulation.
func SimFill(b []byte) bool {
	if !simulated() {
		return false
	}
	for i := range b {
		b[i] = byte(sim.program.next())
	}
	return true
}

// simHash hashes a map's key without using any address, because addresses depend on the collector's timing.
func simHash(t *abi.Type, p unsafe.Pointer, h uintptr) uintptr {
	if !t.Pointers() || t.Equal == nil {
		return typehash(t, p, h)
	}
	switch t.Kind() {
	case abi.Pointer, abi.UnsafePointer, abi.Chan:
		id := simPointerID(*(*unsafe.Pointer)(p))
		return memhash64(noescape(unsafe.Pointer(&id)), h)
	case abi.Interface:
		value := (*eface)(p)
		dynamic := value._type
		if dynamic == nil {
			return h
		}
		if t.NumMethod() > 0 {
			dynamic = (*iface)(p).tab.Type
		}
		if dynamic.IsDirectIface() {
			return simHash(dynamic, unsafe.Pointer(&value.data), h)
		}
		return simHash(dynamic, value.data, h)
	case abi.Array:
		for i := range uintptr(t.Len()) {
			h = simHash(t.Elem(), add(p, i*t.Elem().Size_), h)
		}
		return h
	case abi.Struct:
		for _, field := range t.StructType().Fields {
			if !field.Name.IsBlank() {
				h = simHash(field.Typ, add(p, field.Offset), h)
			}
		}
		return h
	}
	return typehash(t, p, h)
}

// simPointerID numbers heap pointers in the order of their first use. The number is kept in the record that
// synctest attaches to WaitGroups, which a simulation does not need. The collector frees it with the object.
func simPointerID(p unsafe.Pointer) uint64 {
	if p == nil {
		return 0
	}
	span := spanOfHeap(uintptr(p))
	if span == nil {
		return uint64(uintptr(p) - firstmoduledata.text)
	}
	if getOrSetBubbleSpecial(p, sim.pointers+1, true) == bubbleAssocCurrentBubble {
		sim.pointers++
		return sim.pointers
	}
	lock(&span.speciallock)
	record, _ := span.specialFindSplicePoint(uintptr(p)-span.base(), _KindSpecialBubble)
	id := (*specialBubble)(unsafe.Pointer(*record)).bubbleid
	unlock(&span.speciallock)
	return id
}
