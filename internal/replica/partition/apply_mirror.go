package partition

import (
	"encoding/json"
	"fmt"

	"github.com/raftsman/raftsman/internal/record"
)

// MirrorState is the replicated progress of a mirrored partition. The partition's next offset is
// the one to fetch.
type MirrorState struct {
	Source string        `json:"source"`        // the source's topic id
	Last   MirroredBatch `json:"last,omitzero"` // zero if the log has been empty since the start or a skip
	SourcePosition
	// Missed counts the offsets that the source removed before they were copied.
	Missed int64 `json:"missed,omitempty"`
	// Halted says why copying has stopped for good.
	Halted string `json:"halted,omitempty"`

	Promoted   bool  `json:"promoted,omitempty"`
	PromotedAt int64 `json:"promoted_at,omitempty"` // the first offset that is not the source's
	Aborted    int   `json:"aborted,omitempty"`     // transactions that the promotion aborted
}

func (s *MirrorState) open() bool { return s != nil && !s.Promoted }

// MirroredBatch identifies a batch as the source stores it.
type MirroredBatch struct {
	Base  int64  `json:"base"`
	End   int64  `json:"end"` // the offset after the batch
	Epoch int32  `json:"epoch"`
	Bytes int32  `json:"bytes"`
	CRC   uint32 `json:"crc"`
}

// MirroredBatchOf describes a whole batch.
func MirroredBatchOf(b record.Batch) MirroredBatch {
	return MirroredBatch{b.BaseOffset(), b.LastOffset() + 1, b.LeaderEpoch(), int32(len(b)), b.CRC()}
}

// SourcePosition is what a leader has learned about the source. No field ever falls.
type SourcePosition struct {
	SourceEnd   int64 `json:"end,omitempty"`   // the source's high watermark
	SourceEpoch int32 `json:"epoch,omitempty"` // the source's leader epoch
	// CaughtUp is a time, in Unix ms, at which the local log was empty or the source had nothing that
	// the log lacks now. It is 0 before the first contact.
	CaughtUp int64 `json:"caught_up,omitempty"`
	Synced   bool  `json:"synced,omitempty"` // the first copy is complete
}

// Merge returns the later value of each field.
func (s SourcePosition) Merge(o SourcePosition) SourcePosition {
	return SourcePosition{max(s.SourceEnd, o.SourceEnd), max(s.SourceEpoch, o.SourceEpoch), max(s.CaughtUp, o.CaughtUp), s.Synced || o.Synced}
}

// A MirrorStep is the payload of a kindMirror command. It begins mirroring, ends it, or is the result
// of a fetch.
type MirrorStep struct {
	Begin   string `json:"begin,omitempty"` // the source's topic id
	Promote bool   `json:"promote,omitempty"`

	// From must be the partition's next offset, so that a lost entry cannot leave a hole.
	From int64 `json:"from,omitempty"`
	// After must be the CRC of MirrorState.Last, so that batches of two source leaders are never joined unchecked.
	After uint32 `json:"after,omitempty"`
	// Start is the source's log start. If it is above From, the offsets in between are skipped.
	Start int64 `json:"start,omitempty"`
	// GapEnd says that the source has no batch from From up to this offset.
	GapEnd int64  `json:"gap_end,omitempty"`
	Halt   string `json:"halt,omitempty"`
	SourcePosition
}

func (p *Partition) applyMirror(e entry) (*outcome, error) {
	var step MirrorStep
	if err := json.Unmarshal(e.payload, &step); err != nil {
		return nil, fmt.Errorf("mirror entry: %w", err)
	}
	var next MirrorState
	if p.state.mirror != nil {
		next = *p.state.mirror
	}
	var err error
	switch term := uint64(e.arg[0]); {
	case term != 0 && term != e.term:
		return &outcome{err: ErrOtherTerm}, nil
	case step.Begin != "" && p.state.mirror == nil && p.next == 0:
		next.Source = step.Begin
	case step.Promote && p.state.mirror == nil: // any open transaction is local
		next.Promoted = true
	case step.Begin != "" || !p.state.mirror.open():
		return &outcome{err: ErrMirrorStale}, nil
	case step.Promote:
		next.Promoted, next.PromotedAt = true, p.next
		next.Aborted, err = p.abortOpen(e)
	case step.From != p.next || step.After != next.Last.CRC || next.Halted != "":
		return &outcome{err: ErrMirrorStale}, nil
	default:
		err = p.applyFetched(&next, step, e)
	}
	p.state.mirror = &next
	out := new(outcome)
	out.batches = out.room[:]
	return out, err
}

// applyFetched stores the entry's batches at their own offsets, and follows the source's log start. Their
// producers do not enter the deduplication state: the same ids may be given to local producers.
func (p *Partition) applyFetched(s *MirrorState, step MirrorStep, e entry) error {
	resume := step.Start
	if len(e.data) >= record.BatchHeaderLen { // the first batch may begin below the log start
		resume = min(resume, record.Batch(e.data).BaseOffset())
	}
	if resume > p.next {
		if s.CaughtUp != 0 {
			s.Missed += resume - p.next
		}
		p.log.Skip(resume)
		p.next, s.Last = resume, MirroredBatch{}
		p.state.transactions.ForgetOpen() // their markers may be among the skipped offsets
		p.raiseStart(resume)
	}
	for rest := e.data; len(rest) > 0; {
		b, after, err := record.NextBatch(rest)
		if err == nil {
			err = p.fillOne(b, e)
		}
		if err != nil {
			return err
		}
		s.Last, rest = MirroredBatchOf(b), after
	}
	if step.GapEnd > p.next {
		if err := p.fillOne(record.Empty(step.GapEnd-1), e); err != nil {
			return err
		}
	}
	if step.Start > p.state.tiers.Start {
		p.raiseStart(step.Start)
	}
	s.Halted, s.SourcePosition = step.Halt, s.Merge(step.SourcePosition)
	return nil
}
