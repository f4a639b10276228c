package partition

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"slices"
)

// shardVersion begins the Extensions of a shard's entries. The package comment has their format.
const shardVersion = 2

type shardKind uint8

const (
	shardItems      shardKind = 1
	shardEpochStart shardKind = 2
	shardReached    shardKind = 3
	shardAdd        shardKind = 4
	shardSeal       shardKind = 5
)

// Identity names a partition and its slot. A shard uses each slot once, and never 0.
type Identity struct {
	Slot    uint32 `json:"slot"`
	TopicID string `json:"topic_id"`
	Topic   string `json:"topic"`
	Index   int32  `json:"partition"`
}

// Addition describes a partition to add to a shard.
type Addition struct {
	Identity
	SegmentBytes int64
}

// shardEntry is the decoded Extensions of an entry.
type shardEntry struct {
	kind      shardKind
	time      int64
	items     []decodedItem
	reached   [2]int64
	additions []Addition
	split     Split
}

type decodedItem struct {
	slot    uint32
	command command
	bytes   int // size of the item's share of the entry's data
}

func shardHead(k shardKind, time int64, room int) []byte {
	return binary.BigEndian.AppendUint64(append(make([]byte, 0, commandHead+room), shardVersion, byte(k)), uint64(time))
}

func encodeItems(time int64, items []item) []byte {
	b := shardHead(shardItems, time, 8*len(items))
	for _, it := range items {
		b = append(binary.AppendUvarint(b, uint64(it.p.slot)), it.command[1])
		b = binary.AppendUvarint(appendSized(b, it.command[commandHead:]), uint64(it.bytes))
	}
	return b
}

func encodeReached(time, epoch, generation int64) []byte {
	be := binary.BigEndian
	return be.AppendUint64(be.AppendUint64(shardHead(shardReached, time, 16), uint64(epoch)), uint64(generation))
}

func encodeAdditions(time int64, additions []Addition) []byte {
	b := shardHead(shardAdd, time, 0)
	for _, a := range additions {
		b = binary.AppendUvarint(appendIdentity(b, a.Identity), uint64(usableSegmentBytes(a.SegmentBytes)))
	}
	return b
}

func encodeSeal(time int64, split Split) []byte {
	b := appendSized(binary.AppendUvarint(shardHead(shardSeal, time, 0), uint64(split.Into)), split.Plan)
	for _, m := range split.Partitions {
		b = appendIdentity(b, m)
	}
	return b
}

func appendIdentity(b []byte, m Identity) []byte {
	b = appendSized(appendSized(binary.AppendUvarint(b, uint64(m.Slot)), []byte(m.TopicID)), []byte(m.Topic))
	return binary.AppendUvarint(b, uint64(m.Index))
}

func appendSized(b, field []byte) []byte {
	return append(binary.AppendUvarint(b, uint64(len(field))), field...)
}

var errShardEntry = errors.New("entry of a shard is malformed")

// fields decodes an entry's fields in order. After the first error, every read returns zero.
type fields struct {
	rest []byte
	err  error
}

func (f *fields) number(least, most uint64) uint64 {
	v, n := binary.Uvarint(f.rest)
	if n <= 0 || v < least || v > most {
		f.rest, f.err = nil, errShardEntry
		return 0
	}
	f.rest = f.rest[n:]
	return v
}

func (f *fields) sized() []byte {
	n := int(f.number(0, math.MaxInt32))
	if n > len(f.rest) {
		f.rest, f.err = nil, errShardEntry
		return nil
	}
	field := f.rest[:n]
	f.rest = f.rest[n:]
	return field
}

// decodeShardEntry decodes an entry's Extensions. It appends the entry's items to the given slice.
func decodeShardEntry(ext []byte, items []decodedItem) (e shardEntry, err error) {
	if len(ext) < commandHead {
		return e, errShardEntry
	}
	if ext[0] != shardVersion {
		return e, fmt.Errorf("entry of a shard has version %d, this binary supports %d: run a newer one", ext[0], shardVersion)
	}
	be := binary.BigEndian
	e.kind, e.time, e.items = shardKind(ext[1]), int64(be.Uint64(ext[2:])), items
	f := fields{rest: ext[commandHead:]}
	switch e.kind {
	case shardItems:
		for len(f.rest) > 0 && err == nil {
			var it decodedItem
			it, err = f.item(e.time)
			e.items = append(e.items, it)
		}
	case shardEpochStart:
	case shardReached:
		if len(f.rest) < 16 {
			return e, errShardEntry
		}
		e.reached, f.rest = [2]int64{int64(be.Uint64(f.rest)), int64(be.Uint64(f.rest[8:]))}, f.rest[16:]
	case shardAdd:
		for len(f.rest) > 0 {
			e.additions = append(e.additions, Addition{f.identity(0), int64(f.number(1, math.MaxInt64))})
		}
	case shardSeal:
		e.split = Split{Into: int32(f.number(1, math.MaxInt32)), Plan: bytes.Clone(f.sized())}
		for last := uint32(0); len(f.rest) > 0; {
			m := f.identity(last)
			e.split.Partitions, last = append(e.split.Partitions, m), m.Slot
		}
	default:
		return e, fmt.Errorf("entry of a shard has kind %d, which this binary does not support: run a newer one", e.kind)
	}
	if err == nil && (f.err != nil || len(f.rest) > 0) {
		err = errShardEntry
	}
	return e, err
}

// identity reads an Identity whose slot must be greater than above.
func (f *fields) identity(above uint32) Identity {
	return Identity{uint32(f.number(uint64(above)+1, math.MaxUint32)), string(f.sized()), string(f.sized()), int32(f.number(0, math.MaxInt32))}
}

func (f *fields) item(time int64) (it decodedItem, err error) {
	it.slot = uint32(f.number(1, math.MaxUint32))
	k, arguments := kind(f.number(1, math.MaxInt8)), f.sized()
	it.bytes = int(f.number(0, math.MaxInt32))
	if f.err != nil || int(k) < len(kinds) && kinds[k].flags&soloOnly != 0 {
		return it, errShardEntry
	}
	it.command, err = decodeArguments(k, time, arguments)
	return it, err
}

func describeShardEntry(ext []byte) string {
	switch e, err := decodeShardEntry(ext, nil); {
	case err != nil:
		return err.Error()
	case e.kind == shardItems:
		text := fmt.Appendf(nil, "items: %d", len(e.items))
		for _, it := range e.items {
			if kinds[it.command.kind].flags&hasPayload != 0 {
				text = fmt.Appendf(text, "; slot %d: %s", it.slot, it.command.describe())
			}
		}
		return string(text)
	case e.kind == shardAdd:
		return fmt.Sprintf("add partitions: %d", len(e.additions))
	case e.kind == shardSeal:
		return fmt.Sprintf("seal partitions for shard %d: %d", e.split.Into, len(e.split.Partitions))
	case e.kind == shardReached:
		return kinds[kindReached].name
	}
	return kinds[kindEpochStart].name
}

// EntrySlots returns the slots that an entry of a shard concerns, and the partitions that it adds or
// seals. Both are empty for an entry about the whole raft group, or one that is malformed.
func EntrySlots(ext []byte) (slots []uint32, named []Identity) {
	e, err := decodeShardEntry(ext, nil)
	if err != nil {
		return nil, nil
	}
	named = e.split.Partitions
	for _, a := range e.additions {
		named = append(named, a.Identity)
	}
	for _, m := range named {
		slots = append(slots, m.Slot)
	}
	for _, it := range e.items {
		slots = append(slots, it.slot)
	}
	slices.Sort(slots)
	return slices.Compact(slots), named
}
