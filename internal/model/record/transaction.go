package record

import (
	"cmp"
	"encoding/binary"
	"slices"
)

// Marker is the control batch that ends a transaction in one partition.
type Marker struct {
	ProducerID       int64
	Epoch            int16
	Commit           bool
	CoordinatorEpoch int32
	// Link is set in the markers that abort batches. Kafka's clients ignore it.
	Link *AbortLink
}

// AbortLink chains a partition's abort markers, so that the log itself is their index.
type AbortLink struct {
	First    int64 // offset of the transaction's first batch
	Previous int64 // offset of the linked marker before this one; -1 for none
}

const (
	markerKeyLen   = 2 + 2 // version, type
	markerValueLen = 2 + 4 // version, coordinator epoch
	abortLinkLen   = 8 + 8
	typeAbort      = 0
	typeCommit     = 1
)

// Batch encodes the marker with a timestamp in ms.
func (m Marker) Batch(timestamp int64) Batch {
	be := binary.BigEndian
	key := make([]byte, markerKeyLen)
	if m.Commit {
		be.PutUint16(key[2:], typeCommit)
	}
	value := be.AppendUint32(make([]byte, 2, markerValueLen+abortLinkLen), uint32(m.CoordinatorEpoch))
	if m.Link != nil {
		value = be.AppendUint64(be.AppendUint64(value, uint64(m.Link.First)), uint64(m.Link.Previous))
	}
	b := Builder{Producer: &Sequence{ID: m.ProducerID, Epoch: m.Epoch, First: -1}}
	b.Add(timestamp, key, value)
	batch := b.Batch()
	batch.setAttributes(attrTxn | attrControl)
	return batch
}

// Marker decodes a whole batch. ok is false for anything but a commit or abort marker.
func (b Batch) Marker() (m Marker, ok bool) {
	if !b.Control() {
		return m, false
	}
	be := binary.BigEndian
	err := Records(b, func(_, _ int64, key, value []byte) bool {
		if len(key) < markerKeyLen || len(value) < markerValueLen || be.Uint16(key[2:]) > typeCommit {
			return false
		}
		m = Marker{
			ProducerID: b.ProducerID(), Epoch: b.ProducerEpoch(), Commit: be.Uint16(key[2:]) == typeCommit,
			CoordinatorEpoch: int32(be.Uint32(value[2:])),
		}
		if link := value[markerValueLen:]; len(link) == abortLinkLen {
			m.Link = &AbortLink{First: int64(be.Uint64(link)), Previous: int64(be.Uint64(link[8:]))}
		}
		ok = true
		return false
	})
	return m, ok && err == nil
}

// SetTransactional marks a batch as part of its producer's transaction.
func (b Batch) SetTransactional() { b.setAttributes(b.Attributes() | attrTxn) }

// Aborted is an aborted transaction. It covers its producer's batches from offset First to offset
// Marker.
type Aborted struct {
	ProducerID int64 `json:"producer"`
	First      int64 `json:"first"`
	Marker     int64 `json:"marker"`
}

// AbortedSet finds the batches of aborted transactions. The nil set has none.
type AbortedSet map[int64][]Aborted

// NewAbortedSet indexes transactions by producer. They must be sorted by Marker.
func NewAbortedSet(all []Aborted) AbortedSet {
	set := make(AbortedSet)
	for _, a := range all {
		set[a.ProducerID] = append(set[a.ProducerID], a)
	}
	return set
}

// Has reports whether a stored batch has records of an aborted transaction.
func (s AbortedSet) Has(b Batch) bool {
	if !b.Transactional() || b.Control() {
		return false
	}
	own := s[b.ProducerID()]
	i, _ := slices.BinarySearchFunc(own, b.BaseOffset(), func(a Aborted, offset int64) int { return cmp.Compare(a.Marker, offset) })
	return i < len(own) && own[i].First <= b.BaseOffset()
}
