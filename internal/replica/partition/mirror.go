package partition

import (
	"bytes"
	"encoding/json"
	"errors"
	"time"

	"github.com/raftsman/raftsman/internal/model/record"
)

// Errors of mirrored partitions.
var (
	ErrMirrored  = errors.New("the topic is mirrored from another cluster, and is read-only: write to that cluster until raftsman mirror promote or switch has made this one the primary")
	ErrPromoting = errors.New("the mirrored topic is being promoted; try again")
	ErrSealed    = errors.New("the topic is sealed for a switch to another cluster: restart the client there once raftsman mirror switch has finished")
	ErrSealing   = errors.New("the topic is being sealed for a switch to another cluster; try again")
	// ErrMirrorStale refuses a MirrorStep that does not follow the partition's state.
	ErrMirrorStale = errors.New("the mirrored partition has changed")
)

// A Mirror stores the batches of another cluster's partition, through the leader.
type Mirror struct{ p *Partition }

// Mirror returns the means to fill the partition from another cluster.
func (p *Partition) Mirror() Mirror { return Mirror{p} }

// Partition returns the local partition.
func (m Mirror) Partition() *Partition { return m.p }

// MirrorProgress is a consistent picture of a mirrored partition.
type MirrorProgress struct {
	MirrorState      // zero until mirroring has begun
	Offsets          Offsets
	Leading          bool
	OpenTransactions int
	Life             int64 // see Storage.Life
}

// Progress returns what this replica has applied.
func (m Mirror) Progress() MirrorProgress {
	m.p.mu.Lock()
	defer m.p.mu.Unlock()
	now := MirrorProgress{Offsets: m.p.offsets, Leading: m.p.leading, OpenTransactions: len(m.p.openNow), Life: m.p.life.Load()}
	if s := m.p.mirror.Load(); s != nil {
		now.MirrorState = *s
	}
	return now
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

// Compacted reports whether compaction has run on this log.
func (m Mirror) Compacted() bool {
	m.p.mu.Lock()
	log := m.p.log
	m.p.mu.Unlock()
	return log != nil && log.Compacted().UpTo > 0
}

// StartWaits reports whether the log start should not rise yet, because replicas may be compacting.
func (m Mirror) StartWaits() bool {
	if !m.p.currentSettings().CleanupCompact {
		return false
	}
	_, _, pending, err := m.p.compactor.backlog()
	return err == nil && m.p.compactor.goesFirst(pending, m.p.cfg.reached())
}
