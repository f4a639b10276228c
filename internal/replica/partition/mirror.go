package partition

import (
	"bytes"
	"encoding/json"
	"errors"
	"time"

	"github.com/raftsman/raftsman/internal/record"
)

// Errors of mirrored partitions.
var (
	ErrMirrored  = errors.New("the topic is mirrored from another cluster, and is read-only until raftsman mirror promote")
	ErrPromoting = errors.New("the mirrored topic is being promoted; try again")
	// ErrMirrorStale refuses a MirrorStep that does not follow the partition's state.
	ErrMirrorStale = errors.New("the mirrored partition has changed")
)

// MirrorPhase is the cluster's decision about a mirrored topic. It is 0 for other topics.
type MirrorPhase uint8

// The values of MirrorPhase.
const (
	Mirrored MirrorPhase = iota + 1
	Promoting
	Promoted
)

// MirrorSettings say whether a topic is mirrored. They may be outdated, so they never close a partition
// that was promoted or has records of its own.
type MirrorSettings struct {
	Phase  MirrorPhase
	Source string // the source's topic id
}

// A Mirror stores the batches of another cluster's partition, through the leader.
type Mirror struct{ p *Partition }

// Mirror returns the means to fill the partition from another cluster.
func (p *Partition) Mirror() Mirror { return Mirror{p} }

// MirrorProgress is a consistent picture of a mirrored partition.
type MirrorProgress struct {
	MirrorState      // zero until mirroring has begun
	Offsets          Offsets
	Leading          bool
	OpenTransactions int
}

// Progress returns what this replica has applied.
func (m Mirror) Progress() MirrorProgress {
	m.p.mu.Lock()
	defer m.p.mu.Unlock()
	now := MirrorProgress{Offsets: m.p.offsets, Leading: m.p.leading, OpenTransactions: len(m.p.openNow)}
	if s := m.p.mirror.Load(); s != nil {
		now.MirrorState = *s
	}
	return now
}

// Active reports whether the partition refuses producers because it is mirrored.
func (m Mirror) Active() bool {
	return m.p.mirror.Load().open() || m.begins(m.p.currentSettings().Mirror)
}

// begins reports whether the entry that begins mirroring is still to be applied.
func (m Mirror) begins(s MirrorSettings) bool {
	if s.Phase != Mirrored && s.Phase != Promoting || s.Source == "" {
		return false
	}
	now := m.Progress()
	return now.MirrorState == MirrorState{} && now.Offsets.HighWatermark == 0
}

// admit refuses a client's write. Apply drops a marker of a local transaction, but only once mirroring
// has begun.
func (m Mirror) admit(w *Write, s MirrorSettings) error {
	switch begins := m.begins(s); {
	case !begins && (w.Marker != nil || !m.p.mirror.Load().open()):
		return nil
	case !m.Progress().Leading: // the log may hold a promotion that is not applied here
		return ErrNotLeader
	case w.Marker != nil || s.Phase >= Promoting:
		return ErrPromoting
	}
	return ErrMirrored
}

// transition returns the step that begins or ends mirroring, if the settings ask for one.
func (m Mirror) transition() (step MirrorStep, due bool) {
	s := m.p.currentSettings().Mirror
	if s.Phase == Promoted {
		return MirrorStep{Promote: true}, !m.Progress().Promoted && m.p.cfg.allows(kindMirror)
	}
	return MirrorStep{Begin: s.Source}, m.begins(s) && m.p.cfg.allows(kindMirror)
}

// Settle begins or ends mirroring as the settings say, sooner than the next round of maintenance would.
// It does not wait, and ignores a failure.
func (m Mirror) Settle() {
	if step, due := m.transition(); due {
		m.Store(0, step, nil, func(error) {})
	}
}

func (m Mirror) command(term int32, step MirrorStep) []byte {
	payload, err := json.Marshal(step)
	if err != nil {
		panic("BUG: " + err.Error())
	}
	return append(m.p.command(kindMirror, int64(term)), payload...)
}

// Check validates a batch for Store. It must begin at next or later, and have at most that many bytes.
func (m Mirror) Check(b record.Batch, next int64, most int32) error {
	return m.p.cfg.checkForeign(b, next, most)
}

// Cut splits checked batches into as many as one Store takes, and the rest. last ends the former.
func (m Mirror) Cut(batches []byte) (first, rest []byte, last MirroredBatch) {
	small, size := m.p.appender.proposedSize.Load() < smallSegment, 0
	for n := 0; size < len(batches) && (!small || n < smallEntry); n++ {
		b := record.Batch(batches[size:])
		if n > 0 && size+int(b.Size()) > maxEntryBytes {
			break
		}
		size, last = size+int(b.Size()), MirroredBatchOf(b[:b.Size()])
	}
	return batches[:size], batches[size:], last
}

// Store queues a step with a result of Cut, to be applied in the given leader epoch only. It calls done
// once, on any goroutine; the batches must not change until then. After an error, the steps behind this
// one fail too if they depend on it.
func (m Mirror) Store(epoch int32, step MirrorStep, batches []byte, done func(error)) {
	if !m.p.Copies(len(batches)) { // the log's cache must not keep a whole response alive
		batches = bytes.Clone(batches)
	}
	err := checkOffset(max(step.Start, step.GapEnd))
	if err == nil {
		err = m.p.appender.enqueue(pending{Write: Write{Batch: batches}, command: m.command(epoch, step), done: func(r AppendResult) { done(r.Err) }})
	}
	if err != nil {
		done(err)
	}
}

// Compaction returns whether the topic is compacted, and its delete.retention.ms.
func (m Mirror) Compaction() (compacted bool, deleteRetention time.Duration) {
	s := m.p.currentSettings()
	return s.CleanupCompact, s.DeleteRetention
}

// StartWaits reports whether the log start should not rise yet, because replicas may be compacting.
func (m Mirror) StartWaits() bool {
	if !m.p.currentSettings().CleanupCompact {
		return false
	}
	_, _, pending, err := m.p.compactor.backlog()
	return err == nil && m.p.compactor.goesFirst(pending, m.p.cfg.reached())
}
