package partition

import (
	"unsafe"

	"github.com/hashicorp/raft"

	"github.com/raftsman/raftsman/internal/model/record"
	"github.com/raftsman/raftsman/internal/storage/seglog"
	"github.com/raftsman/raftsman/internal/storage/vfs"
	"github.com/raftsman/raftsman/pkg/replication"
)

// A segment can share the blocks of a large batch with the write-ahead log, if both files hold the batch at the same
// position within a page (docs/adr/0090). So each replica guesses that position before it stores an entry.

var (
	_ replication.Placer = (*Solo)(nil)
	_ replication.Placer = (*Shard)(nil)
)

// hasLarge reports whether a partition's writes include a batch that may be cloned. They get an entry of their
// own, because an entry can be aligned for one partition only.
func hasLarge(writes []pending) bool {
	for i := range writes {
		if len(writes[i].Batch) >= vfs.MinClone {
			return true
		}
	}
	return false
}

// logEnd is the end of a partition's segments after the entry with an index.
type logEnd struct {
	seglog.End
	index uint64
}

// Place implements replication.Placer.
func (s *Solo) Place(l *raft.Log, earlier []raft.Log) replication.Placement {
	return s.p.place(l, earlier, func(e *raft.Log) []byte { return e.Data })
}

// Place implements replication.Placer. Only an entry whose data is all for one partition can be aligned.
func (s *Shard) Place(l *raft.Log, earlier []raft.Log) replication.Placement {
	e, err := decodeShardEntry(l.Extensions, nil)
	if err != nil || len(e.items) != 1 {
		return replication.Placement{}
	}
	slot := e.items[0].slot
	p := s.partitions.Load().bySlot[slot]
	if p == nil {
		return replication.Placement{}
	}
	return p.place(l, earlier, func(other *raft.Log) []byte { return dataOfSlot(other, slot) })
}

// dataOfSlot returns a partition's share of the data of a shard's entry.
func dataOfSlot(l *raft.Log, slot uint32) []byte {
	e, _ := decodeShardEntry(l.Extensions, nil) // apply reports the error
	rest := l.Data
	for _, it := range e.items {
		size := min(it.bytes, len(rest))
		if it.slot == slot {
			return rest[:size]
		}
		rest = rest[size:]
	}
	return nil
}

// place assumes that all batches will be stored. A duplicate, a marker or a roll by age makes the guess wrong only
// for the entries that are in flight with it.
func (p *Partition) place(l *raft.Log, earlier []raft.Log, dataOf func(*raft.Log) []byte) replication.Placement {
	p.mu.Lock()
	end := p.end
	p.mu.Unlock()
	for i := range earlier {
		if e := &earlier[i]; e.Index > end.index && e.Type == raft.LogCommand {
			end.addBatches(dataOf(e))
		}
	}
	return end.addBatches(l.Data)
}

// addBatches moves the end past some batches, and returns the Placement that aligns the largest one.
func (e *logEnd) addBatches(data []byte) (best replication.Placement) {
	for skip := 0; skip < len(data); {
		b, _, err := record.NextBatch(data[skip:])
		if err != nil {
			break
		}
		pos := e.Add(int64(len(b)))
		if len(b) > best.Largest {
			best = replication.Placement{Offset: pos - int64(skip), Largest: len(b)}
		}
		skip += len(b)
	}
	return best
}

// originOf returns the copy of a batch in the write-ahead log, or nil if it is not to be cloned. The addresses prove
// that the batch is a part of the entry's data, and not something that apply has made.
func (p *Partition) originOf(b record.Batch, l *raft.Log) seglog.Origin {
	group := p.group.opened()
	if group == nil || l == nil {
		return nil
	}
	skip := uintptr(unsafe.Pointer(unsafe.SliceData(b))) - uintptr(unsafe.Pointer(unsafe.SliceData(l.Data)))
	if skip >= uintptr(len(l.Data)) {
		return nil
	}
	if extent := group.Locate(l, int(skip), len(b)); extent != nil {
		return extent
	}
	return nil
}
