package partition

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"slices"

	"github.com/hashicorp/raft"

	"github.com/raftsman/raftsman/internal/model/record"
	"github.com/raftsman/raftsman/internal/replica/partition/producers"
	"github.com/raftsman/raftsman/internal/replica/partition/remote"
	"github.com/raftsman/raftsman/internal/replica/partition/txnstate"
	"github.com/raftsman/raftsman/internal/storage/seglog"
	"github.com/raftsman/raftsman/pkg/replication"
)

// A recovery takes over the uploaded records that its survivor lacks. Package tiering plans that from the
// survivor's applied state. The plan is then written into the recovered raft group's first manifest, so
// no client sees the partition without these records, and no start waits for the store.

// Survivor is what a node knows of a partition before a recovery. Its raft log may have more.
type Survivor struct {
	remote.History
	Next     int64
	Log      seglog.State // a full disk can have raised its start above Local
	Settings Settings     // zero if unknown
	Last     record.Batch // the header of its last batch, or nil
	Foreign  bool         // it is being mirrored or restored
	// Upload returns the rest of the final local segment with an offset, or nil. It is nil for a closed replica.
	Upload func(offset int64) (*Upload, error)
}

// Survivor describes the applied state.
func (t Tier) Survivor() Survivor {
	p := t.p
	p.mu.Lock()
	log := p.log
	s := Survivor{History: p.history.with(p.tiers), Next: p.offsets.HighWatermark, Foreign: p.restoring || p.mirror.Load().open()}
	p.mu.Unlock()
	if s.Settings = p.currentSettings(); log == nil {
		return s
	}
	s.Log = log.State()
	s.Upload = func(offset int64) (*Upload, error) {
		return t.prepare(context.Background(), func() error { return nil }, func(l tierLayout, limit int64, b *remote.Begin) (seglog.SegmentInfo, bool) {
			b.Base = offset
			return l.segmentWith(offset, limit)
		})
	}
	if data, err := log.Read(s.Next-1, 0, true, s.Next); err == nil { // otherwise it is evicted, deleted or corrupt
		defer data.Release()
		if b := slices.Concat(data.Bytes()...); len(b) >= record.BatchHeaderLen {
			s.Last = b[:record.BatchHeaderLen]
		}
	}
	return s
}

// Survivor describes the state of a manifest.
func (m Manifest) Survivor() Survivor {
	return Survivor{History: m.Epochs.with(m.tiers()), Next: m.Log.Next, Log: m.Log, Foreign: m.Refill != 0 || m.Mirror.open()}
}

// ExpiredBefore returns the timestamp below which retention deletes a segment that so many bytes follow.
func (s Survivor) ExpiredBefore(newerBytes, now int64) int64 {
	switch r := s.Settings; {
	case !r.CleanupDelete:
	case r.RetentionBytes >= 0 && newerBytes >= r.RetentionBytes:
		return math.MaxInt64
	case r.RetentionTime >= 0:
		return now - r.RetentionTime.Milliseconds()
	}
	return 0
}

// An Adoption is the plan for one partition. Its State has no unfinished uploads.
type Adoption struct {
	Partition Identity       `json:"partition"`
	History   remote.History `json:"history"`
	// Unmarked are the aborted transactions whose markers come after the last uploaded record.
	Unmarked []record.Aborted `json:"unmarked,omitempty"`
	// Committed are the committed ones, without numbers.
	Committed []txnstate.Open `json:"committed,omitempty"`
	// Producers have the last batches that the survivor may lack.
	Producers []producers.Producer `json:"producers,omitempty"`
	// ExpiredBefore is the timestamp below which segments before the plan's log start may be deleted.
	ExpiredBefore int64 `json:"expired_before,omitempty"`
	// Missing are the ranges of offsets, each without its end, that the store was found to lack.
	Missing [][2]int64 `json:"missing,omitempty"`
}

// Drops reports whether a log has unexpired records before the plan's log start.
func (a Adoption) Drops(log seglog.State) bool {
	return a.ExpiredBefore < math.MaxInt64 && slices.ContainsFunc(log.Segments, func(s seglog.SegmentInfo) bool {
		first := max(s.Base, log.Start)
		return first <= s.LastOffset && first < a.History.Start && (s.MaxTimestamp < 0 || s.MaxTimestamp >= a.ExpiredBefore)
	})
}

// adopt returns the manifest with the plan's records, and false if it lacks none or the plan does not fit.
func (m Manifest) adopt(a Adoption) (Manifest, bool) {
	own := m.tiers()
	tiers := a.History.WithStart(own.Start)
	end, shared := tiers.End(), min(tiers.End(), m.Log.Next)-1
	// An earlier epoch at the same offset means that the survivor's last entries were never committed.
	order := cmp.Compare(m.Epochs.at(shared), a.History.EpochAt(shared))
	if shared < tiers.Start {
		order = 0
	}
	replacesLog := end > m.Log.Next || order < 0
	if m.Survivor().Foreign || m.Seal != nil || a.Drops(m.Log) || end <= own.End() || order > 0 || !replacesLog && (own.Discarded || m.Log.Start <= own.End()) {
		return m, false
	}
	tiers.Epoch, tiers.Local = max(tiers.Epoch, own.Epoch), max(own.Local, tiers.Start)
	for _, run := range tiers.Runs {
		tiers.EvictedTimestamp = max(tiers.EvictedTimestamp, run.MaxTimestamp)
	}
	m.Tiers, m.Log.Start = &tiers, max(m.Log.Start, tiers.Start)
	m.Shares.Trim(tiers.Start)
	if !replacesLog { // a full disk has removed segments whose uploads it missed
		m.Log.Segments = slices.DeleteFunc(slices.Clone(m.Log.Segments), func(s seglog.SegmentInfo) bool { return s.LastOffset < m.Log.Start })
		return m.versioned(), true
	}
	if order < 0 { // the survivor's would acknowledge the retries of batches that are gone
		m.Producers = a.Producers
	} else {
		m.Producers = producers.Continue(m.Producers, a.Producers, m.Log.Next)
	}
	tiers.Local, m.ActiveSince, m.Epochs = end, 0, nil
	m.Log = seglog.State{Start: end, Next: end, Compacted: m.Log.Compacted}
	for _, e := range a.History.Epochs {
		m.Epoch, m.Epochs = e.Epoch, m.Epochs.begin(e.Epoch, e.Start).trim(tiers.Start)
	}
	m.Transactions = reopened(m.Transactions, a)
	return m.versioned(), true
}

// sinceCommitted is the start time that marks a reopened transaction as committed. A field for that would
// change the manifest's format.
const sinceCommitted = 1

// reopened returns the transactions after an adoption. Only decided ones are uploaded, so none stays open,
// except those that missingMarkers is to end.
func reopened(before *txnstate.Snapshot, plan Adoption) *txnstate.Snapshot {
	after := new(txnstate.Snapshot)
	if before != nil {
		after.Finished = before.Finished
	}
	reopen := func(t Transaction, first, since int64) {
		if i := slices.IndexFunc(after.Finished, func(f txnstate.Finished) bool { return f.ProducerID == t.ProducerID }); i >= 0 {
			t.Epoch, t.Number = max(t.Epoch, after.Finished[i].Epoch), after.Finished[i].Number
		}
		t.Number++ // the real one is no lower
		after.Open = append(after.Open, txnstate.Open{Transaction: t, First: first, Since: since})
	}
	for _, a := range plan.Unmarked {
		reopen(Transaction{ProducerID: a.ProducerID}, a.First, 0)
	}
	for _, c := range plan.Committed {
		reopen(c.Transaction, c.First, sinceCommitted)
	}
	return after
}

// missingMarkers returns the commands that end the open transactions with uploaded records, which only
// an adoption leaves. Backups and mirrors would otherwise apply the producer's next marker to them.
func (t Tier) missingMarkers(s remote.State) (due [][]byte) {
	var steps []step
	t.p.mu.Lock()
	for _, open := range t.p.openNow {
		if open.First < s.End() && s.Start < s.End() {
			w := Write{Marker: &Marker{Transaction: open.Transaction, Commit: open.Since == sinceCommitted, CoordinatorEpoch: -1}}
			steps = append(steps, w.step())
		}
	}
	t.p.mu.Unlock()
	slices.SortFunc(steps, func(a, b step) int { return cmp.Compare(a.marker.ProducerID, b.marker.ProducerID) })
	for some := range slices.Chunk(steps, maxSteps) {
		due = append(due, command{kind: kindTransactions, time: t.p.cfg.Now().UnixMilli(), steps: some}.encode())
	}
	return due
}

// Adoptions are the plans for a raft group's partitions.
type Adoptions struct {
	Plans  []Adoption
	Logger *slog.Logger
}

// apply changes a partition's manifest.
func (all Adoptions) apply(a Adoption, m *Manifest) error {
	adopted, ok := m.adopt(a)
	logger := all.Logger.With("topic", a.Partition.Topic, "partition", a.Partition.Index, "survivor_end", m.Log.Next, "remote_end", a.History.End())
	if !ok {
		logger.Warn("the recovery takes no records from tiered storage", "store_lacks_local_records", a.Drops(m.Log))
		return nil
	}
	if _, err := adopted.checked(); err != nil {
		return fmt.Errorf("take over the uploaded records of %s/%d: %w", a.Partition.Topic, a.Partition.Index, err)
	}
	*m = adopted
	logger.Warn("the recovery takes over records from tiered storage")
	return nil
}

// applyToShard also adds the partitions that the survivor has never had.
func (all Adoptions) applyToShard(m *ShardManifest) error {
	for _, a := range all.Plans {
		slot := a.Partition.Slot
		at, found := slices.BinarySearchFunc(m.Partitions, slot, func(p SlotManifest, slot uint32) int { return cmp.Compare(p.Slot, slot) })
		if !m.Used.has(slot) {
			empty := Manifest{Epoch: -1, ExpiredID: -1, SegmentBytes: defaultSegment}.versioned()
			m.Used, m.Partitions, found = m.Used.with(slot), slices.Insert(m.Partitions, at, SlotManifest{a.Partition, empty}), true
		}
		if !found || m.Partitions[at].Identity != a.Partition || slices.ContainsFunc(m.Seals, func(s Seal) bool { return slices.Contains(s.Partitions, a.Partition) }) {
			continue
		}
		if err := all.apply(a, &m.Partitions[at].Manifest); err != nil {
			return err
		}
		m.Epoch = max(m.Epoch, m.Partitions[at].Manifest.Epoch)
	}
	return nil
}

// adopting is a state machine that is being settled, and whose snapshot includes Config.Adoptions.
type adopting struct {
	replication.StateMachine
	cfg *Config
}

// Snapshot implements replication.StateMachine.
func (s adopting) Snapshot() (raft.FSMSnapshot, error) {
	taken, err := s.StateMachine.Snapshot()
	all := s.cfg.Adoptions
	if err != nil || all == nil {
		return taken, err
	}
	snap := taken.(*snapshot)
	if err := seglog.SyncAll(snap.goals); err != nil {
		return nil, err
	}
	if m, ok := snap.manifest.(*ShardManifest); ok {
		return snap, all.applyToShard(m)
	}
	for _, a := range all.Plans {
		err = errors.Join(err, all.apply(a, snap.manifest.(*Manifest)))
	}
	return snap, err
}
