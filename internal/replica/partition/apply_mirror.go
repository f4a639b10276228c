package partition

import (
	"encoding/json"
	"fmt"
	"math"

	"github.com/raftsman/raftsman/internal/model/record"
)

// MirrorState is the replicated progress of a mirrored partition. The partition's next offset is
// the one to fetch.
type MirrorState struct {
	// Generation and the phase within it only rise. A new generation keeps only Earlier.
	Generation int64  `json:"generation,omitempty"`
	Sealed     bool   `json:"sealed,omitempty"` // and not yet mirrored or promoted
	Earlier    Origin `json:"earlier,omitzero"` // of the last generation that copied

	Source string        `json:"source"`        // the source's topic id
	Last   MirroredBatch `json:"last,omitzero"` // zero if the log has been empty since the start or a skip
	SourcePosition
	// Missed counts the offsets that the source removed before they were copied.
	Missed int64 `json:"missed,omitempty"`
	// Halted says why copying has stopped for good.
	Halted string `json:"halted,omitempty"`
	// Unverified says that the log had records when mirroring began, and that the source is not known to continue them.
	Unverified bool `json:"unverified,omitempty"`
	// Diverged says that it does not. DivergedAt is then the first offset that only this log may have.
	Diverged   bool  `json:"diverged,omitempty"`
	DivergedAt int64 `json:"diverged_at,omitempty"`
	// Recopy has the next leader epoch empty the partition, unless it is promoted first.
	Recopy bool `json:"recopy,omitempty"`

	Promoted   bool  `json:"promoted,omitempty"`
	PromotedAt int64 `json:"promoted_at,omitempty"` // the first offset that is not the source's
	Aborted    int   `json:"aborted,omitempty"`     // transactions that the promotion aborted
	// AbortedList has the earliest of them, and PromotedTime is in Unix ms. Older programs drop both, so they
	// may only be reported.
	AbortedList  []AbortedTransaction `json:"aborted_list,omitempty"`
	PromotedTime int64                `json:"promoted_time,omitempty"`
}

// An AbortedTransaction was open at a promotion.
type AbortedTransaction struct {
	ProducerID int64 `json:"producer"`
	First      int64 `json:"first"`
}

const maxAbortedList = 10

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

// SourcePosition is what a leader has learned about the source. No field falls, except by MirrorStep.Restamp.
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

// A MirrorStep is the payload of a kindMirror command. It leads to another MirrorPhase, or is the result
// of a fetch.
type MirrorStep struct {
	Generation int64  `json:"generation,omitempty"`
	Seal       bool   `json:"seal,omitempty"`
	Begin      string `json:"begin,omitempty"` // the source's topic id
	Promote    bool   `json:"promote,omitempty"`
	Recopy     *Halt  `json:"recopy,omitempty"` // see recopy.go

	// From must be the partition's next offset, so that a lost entry cannot leave a hole.
	From int64 `json:"from,omitempty"`
	// After must be the CRC of MirrorState.Last, so that batches of two source leaders are never joined unchecked.
	After uint32 `json:"after,omitempty"`
	// Start is the source's log start. If it is above From, the offsets in between are skipped.
	Start int64 `json:"start,omitempty"`
	// GapEnd says that the source has no batch from From up to this offset.
	GapEnd int64  `json:"gap_end,omitempty"`
	Halt   string `json:"halt,omitempty"`
	// Verified or DivergedAt, which comes with Halt, is the first step of an unverified partition.
	Verified   bool   `json:"verified,omitempty"`
	DivergedAt *int64 `json:"diverged_at,omitempty"`
	// Restamp replaces a CaughtUp from a clock that was ahead. It needs featurelevel.Switches.
	Restamp bool `json:"restamp,omitempty"`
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
	case step.Recopy != nil:
		return p.applyRecopy(*step.Recopy), nil
	case p.state.mirror.precedes(&step) && (p.next == 0 || !step.needsEmptyLog()):
		err = p.applyPhase(&next, step, e)
	case step.phase() != 0 || !p.state.mirror.open() || step.Generation != next.Generation,
		step.From != p.next || step.After != next.Last.CRC || next.Halted != "",
		next.Unverified != (step.Verified || step.DivergedAt != nil):
		return &outcome{err: ErrMirrorStale}, nil
	case step.DivergedAt != nil:
		next.Halted, next.Diverged, next.DivergedAt = step.Halt, true, *step.DivergedAt
		p.forgetProducers() // a retry must not be acknowledged for records that the source lacks
	case step.Verified:
		next.Unverified, next.SourcePosition = false, step.SourcePosition
	default:
		err = p.applyFetched(&next, step, e)
	}
	p.state.mirror = &next
	out := new(outcome)
	out.batches = out.room[:]
	return out, err
}

// applyPhase moves to a later phase, and does the work of a promotion that is skipped on the way.
func (p *Partition) applyPhase(s *MirrorState, step MirrorStep, e entry) error {
	if p.state.mirror.open() {
		if err := p.endMirroring(s, e); err != nil {
			return err
		}
	}
	if step.Generation > s.Generation {
		*s = MirrorState{Generation: step.Generation, Earlier: s.origin()}
	}
	switch s.Sealed = step.Seal; {
	case step.Begin != "":
		if s.Source, s.Unverified = step.Begin, p.next > 0; s.Unverified {
			p.state.shares.KeepStarts() // the source may have got no more; the mirror brings the rest back
		}
	case step.Promote && !s.Promoted: // any producer and open transaction is local
		if s.Promoted = true; p.state.mirror != nil {
			s.PromotedAt = p.next
		}
	}
	return nil
}

// endMirroring aborts the source's open transactions, and forgets the producers from before a switch.
func (p *Partition) endMirroring(s *MirrorState, e entry) (err error) {
	s.Promoted, s.PromotedAt, s.PromotedTime = true, p.next, e.time
	open := p.state.transactions.ListOpen()
	for _, t := range open[:min(len(open), maxAbortedList)] {
		s.AbortedList = append(s.AbortedList, AbortedTransaction{t.ProducerID, t.First})
	}
	p.forgetProducers()
	s.Aborted, err = p.abortOpen(e)
	return err
}

func (p *Partition) forgetProducers() {
	p.state.producers.Expire(math.MaxInt64, func(int64) bool { return false })
}

// refusal returns why a producer's new records are refused, or nil. A seal lets open transactions continue.
func (s *state) refusal(producer int64) error {
	phase := s.mirror.phase()
	if phase == Sealed && s.transactions.IsOpen(producer) {
		return nil
	}
	return phase.refusal()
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
	if step.Restamp {
		s.CaughtUp = step.CaughtUp
	}
	s.Halted, s.SourcePosition = step.Halt, s.Merge(step.SourcePosition)
	return nil
}
