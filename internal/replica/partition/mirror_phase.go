package partition

import (
	"cmp"
	"fmt"

	"github.com/raftsman/raftsman/internal/model/featurelevel"
	"github.com/raftsman/raftsman/internal/model/record"
)

// MirrorPhase is the cluster's decision about a mirrored topic. It is 0 for other topics.
type MirrorPhase uint8

// The values of MirrorPhase, in their order within a generation.
const (
	Sealed MirrorPhase = iota + 1 // for a switch; unrelated to the Seal of a split
	Mirrored
	Promoting // only in settings: the log is still Mirrored
	Promoted
)

// MirrorSettings say whether a topic is mirrored. They may be outdated, so they count only if they are
// ahead of the partition's log.
type MirrorSettings struct {
	Phase      MirrorPhase
	Source     string // the source's topic id
	Generation int64  // counts the topic's seals
	Name       string // of the mirror, for messages
}

// step returns the step that reaches the settings' phase.
func (s MirrorSettings) step() MirrorStep {
	step := MirrorStep{Generation: s.Generation, Seal: s.Phase == Sealed, Promote: s.Phase == Promoted}
	if s.Phase == Mirrored || s.Phase == Promoting {
		step.Begin = s.Source
	}
	return step
}

// phase is 0 for the result of a fetch.
func (s *MirrorStep) phase() MirrorPhase {
	switch {
	case s.Seal:
		return Sealed
	case s.Begin != "":
		return Mirrored
	case s.Promote:
		return Promoted
	}
	return 0
}

func (s *MirrorState) phase() MirrorPhase {
	switch {
	case s == nil:
		return 0
	case s.Promoted:
		return Promoted
	case s.Sealed:
		return Sealed
	}
	return Mirrored
}

func (s *MirrorState) generation() int64 {
	if s == nil {
		return 0
	}
	return s.Generation
}

// open reports whether the partition is mirrored, so that its open transactions are another cluster's.
func (s *MirrorState) open() bool { return s.phase() == Mirrored }

// frozen reports whether a switch holds the log start and the share groups' progress still.
func (s *MirrorState) frozen() bool { return s.phase() == Sealed || s.open() && s.Unverified }

// refusal returns the error for new records, or nil.
func (p MirrorPhase) refusal() error {
	switch p {
	case Sealed:
		return ErrSealed
	case Mirrored:
		return ErrMirrored
	default:
		return nil
	}
}

// precedes reports whether a step leads to a later phase or generation.
func (s *MirrorState) precedes(step *MirrorStep) bool {
	return step.phase() != 0 && cmp.Or(cmp.Compare(s.generation(), step.Generation), cmp.Compare(s.phase(), step.phase())) < 0
}

// needsEmptyLog reports whether the step closes a partition that no switch has sealed.
func (s *MirrorStep) needsEmptyLog() bool { return s.Generation == 0 && s.phase() != Promoted }

// pending returns the phase that the settings ask for and the log has yet to reach, or 0.
func (m Mirror) pending(s MirrorSettings) MirrorPhase {
	if s.Phase == 0 {
		return 0
	}
	step := s.step()
	if !m.p.mirror.Load().precedes(&step) || step.needsEmptyLog() && m.Progress().Offsets.HighWatermark > 0 {
		return 0
	}
	return step.phase()
}

// phase returns the log's phase, or that of settings which are about to close it.
func (m Mirror) phase(s MirrorSettings) MirrorPhase {
	if next := m.pending(s); next.refusal() != nil {
		return next
	}
	return m.p.mirror.Load().phase()
}

// Generation returns the generation that the log has reached.
func (m Mirror) Generation() int64 { return m.p.mirror.Load().generation() }

// Active reports whether the partition refuses producers because it is sealed or mirrored.
func (m Mirror) Active() bool { return m.phase(m.p.currentSettings().Mirror).refusal() != nil }

// Copies reports whether the partition is Active, and not merely sealed.
func (m Mirror) Copies() bool { return m.phase(m.p.currentSettings().Mirror) == Mirrored }

// Frozen reports whether a switch has stopped the deliveries and dead letters of share groups.
func (m Mirror) Frozen() bool { return m.p.mirror.Load().frozen() }

// Refusal returns ErrSealed or ErrMirrored with the mirror's name, or nil unless the partition is Active.
func (m Mirror) Refusal() error {
	s := m.p.currentSettings().Mirror
	return s.named(m.phase(s).refusal())
}

// RefusesForGood reports whether the partition is Active and knows of no promotion, so producers do not retry.
func (m Mirror) RefusesForGood() bool {
	return m.Active() && !m.p.currentSettings().Mirror.promotes(m.p.mirror.Load())
}

func (s MirrorSettings) promotes(state *MirrorState) bool {
	return s.Phase >= Promoting && s.Generation >= state.generation()
}

func (s MirrorSettings) named(err error) error {
	if err == nil || s.Name == "" {
		return err
	}
	return fmt.Errorf("mirror %s: %w", s.Name, err)
}

// admit keeps the writes that apply would refuse out of the raft log.
//
// A client may reuse the sequence numbers of a batch that has failed for good, and the new records would
// pass for duplicates if an earlier attempt were stored. So clients retry until the seal is applied.
func (m Mirror) admit(w *Write, s MirrorSettings) error {
	next := m.pending(s)
	state, closing := m.p.mirror.Load(), next.refusal()
	refusal := cmp.Or(closing, state.phase().refusal())
	switch {
	case refusal == nil, closing == nil && w.Marker != nil:
		return nil
	case !m.Progress().Leading: // the log may hold a promotion that is not applied here
		return ErrNotLeader
	case closing != nil && s.Generation > 0:
		return ErrSealing
	case state.generation() > 0 && m.mayPass(w):
		return nil
	case w.Marker != nil || s.promotes(state):
		return ErrPromoting
	}
	return s.named(refusal)
}

// mayPass reports whether a batch is already stored, or continues a transaction in a sealed partition.
func (m Mirror) mayPass(w *Write) bool {
	b := record.Batch(w.Batch)
	if len(b) < record.BatchHeaderLen {
		return false
	}
	m.p.applyMu.Lock()
	defer m.p.applyMu.Unlock()
	_, stored := m.p.appender.storedAt(b)
	return stored || m.p.state.refusal(b.ProducerID()) == nil
}

// transition returns the step to the settings' phase, if one is due. It waits for a running restore.
func (m Mirror) transition() (step MirrorStep, due bool) {
	s := m.p.currentSettings().Mirror
	return s.step(), m.pending(s) != 0 && !m.p.Restoring() && m.p.cfg.allows(kindMirror) && (s.Generation == 0 || m.p.cfg.level() >= featurelevel.Switches)
}

// Settle proposes the phase that the settings ask for, sooner than the next round of maintenance would.
// It does not wait, and ignores a failure.
func (m Mirror) Settle() {
	if step, due := m.transition(); due {
		m.Store(0, step, nil, func(error) {})
	}
}
