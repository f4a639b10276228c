package remote

import (
	"slices"
	"sort"
)

// A store can hold objects of other histories at a partition's offsets: from before a recovery, or from a
// clone of the cluster. This file has the evidence that tells them from the partition's own.

// NewID returns the id of an upload. Its lower half signs the index with the id of its Writer.
func NewID(random, writer, indexCRC uint32) uint64 {
	return uint64(max(random, 1))<<32 | uint64(writer^indexCRC)
}

// Writer returns the id that NewID was given. For a corrupt index or an unsigned name, it is arbitrary.
func (s Segment) Writer() uint32 { return uint32(s.ID) ^ s.IndexCRC }

// A Writer is one replica from its opening to its closing, so it knows only one history. All that it has
// uploaded below Next belongs to the partition. ID 0 stands for the uploads from before feature level 7.
type Writer struct {
	ID   uint32 `json:"id"`
	Next int64  `json:"next"`
}

// Signed reports whether a segment's name proves that its index is intact and belongs to the partition.
func (s State) Signed(seg Segment) bool { return s.wrote(seg.Writer(), seg.Next) }

// MayBeUnsigned reports whether the partition may have segments without that proof up to an offset.
func (s State) MayBeUnsigned(next int64) bool { return s.Writers == nil || s.wrote(0, next) }

func (s State) wrote(id uint32, next int64) bool {
	return slices.ContainsFunc(s.Writers, func(w Writer) bool { return w.ID == id && next <= w.Next })
}

// WithWriter notes who has uploaded a segment that is about to be recorded.
func (s State) WithWriter(seg Segment, signed bool) State {
	w := Writer{Next: seg.Next}
	if signed {
		if w.ID = seg.Writer(); s.Writers == nil && len(s.Runs) > 0 {
			s.Writers = []Writer{{Next: s.Runs[len(s.Runs)-1].Next}}
		}
	}
	if (signed || s.Writers != nil) && !s.wrote(w.ID, w.Next) {
		s.Writers = append(slices.DeleteFunc(slices.Clone(s.Writers), func(old Writer) bool {
			return old.ID == w.ID || len(s.Runs) > 0 && old.Next <= s.Floor(s.Runs[0])
		}), w)
	}
	return s
}

// Epoch is the offset at which a leader epoch begins.
type Epoch struct {
	Epoch int32 `json:"epoch"`
	Start int64 `json:"start"`
}

// History is a State with the partition's leader epochs, ascending.
type History struct {
	State
	Epochs []Epoch `json:"epochs,omitempty"`
}

// EpochAt returns the leader epoch of an offset, or -1.
func (h History) EpochAt(offset int64) int32 {
	if i := sort.Search(len(h.Epochs), func(i int) bool { return h.Epochs[i].Start > offset }); i > 0 {
		return h.Epochs[i-1].Epoch
	}
	return -1
}
