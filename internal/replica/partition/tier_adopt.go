package partition

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"slices"

	"github.com/hashicorp/raft"

	"github.com/raftsman/raftsman/internal/record"
	"github.com/raftsman/raftsman/internal/replica/partition/remote"
	"github.com/raftsman/raftsman/internal/replica/partition/txnstate"
	"github.com/raftsman/raftsman/internal/storage/seglog"
	"github.com/raftsman/raftsman/internal/storage/vfs"
	"github.com/raftsman/raftsman/pkg/replication"
)

// A recovery takes over the uploaded records that its survivor lacks. Package tiering plans that from the
// survivor's applied state. The plan is then written into the recovered raft group's first manifest, so
// no client sees the partition without these records, and no start waits for the store.

// Survivor is what a node knows of a partition before a recovery. Its raft log may have more.
type Survivor struct {
	remote.History
	Next    int64
	Stored  int64        // the start of its segments, which a full disk can have raised above Local
	Last    record.Batch // the header of its last batch, or nil
	Foreign bool         // it is being mirrored or restored
}

// Survivor describes the applied state.
func (t Tier) Survivor() Survivor {
	p := t.p
	p.mu.Lock()
	log := p.log
	s := Survivor{History: p.history.with(p.tiers), Next: p.offsets.HighWatermark, Foreign: p.restoring || p.mirror.Load().open()}
	p.mu.Unlock()
	if log == nil {
		return s
	}
	s.Stored = log.Start()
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
	return Survivor{History: m.Epochs.with(m.tiers()), Next: m.Log.Next, Stored: m.Log.Start, Foreign: m.Refill != 0 || m.Mirror.open()}
}

// An Adoption is the plan for one partition. Its State has no unfinished uploads.
type Adoption struct {
	Partition Identity       `json:"partition"`
	History   remote.History `json:"history"`
	// Unmarked are the aborted transactions whose markers come after the last uploaded record.
	Unmarked []record.Aborted `json:"unmarked,omitempty"`
	// Missing are the ranges of offsets, each without its end, that the store was found to lack.
	Missing [][2]int64 `json:"missing,omitempty"`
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
	if m.Survivor().Foreign || m.Seal != nil || end <= own.End() || order > 0 || !replacesLog && (own.Discarded || m.Log.Start <= own.End()) {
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
	tiers.Local, m.ActiveSince, m.Epochs = end, 0, nil
	m.Log = seglog.State{Start: end, Next: end, Compacted: m.Log.Compacted}
	for _, e := range a.History.Epochs {
		m.Epoch, m.Epochs = e.Epoch, m.Epochs.begin(e.Epoch, e.Start).trim(tiers.Start)
	}
	if order < 0 {
		m.Producers = nil // they would acknowledge the retries of batches that are gone
	}
	m.Transactions = reopened(m.Transactions, a.Unmarked)
	return m.versioned(), true
}

// reopened returns the transactions after an adoption. Only decided ones are uploaded, so none stays open,
// except those that missingMarkers is to abort.
func reopened(before *txnstate.Snapshot, unmarked []record.Aborted) *txnstate.Snapshot {
	after := new(txnstate.Snapshot)
	if before != nil {
		after.Finished = before.Finished
	}
	for _, a := range unmarked {
		t := Transaction{ProducerID: a.ProducerID}
		if i := slices.IndexFunc(after.Finished, func(f txnstate.Finished) bool { return f.ProducerID == a.ProducerID }); i >= 0 {
			t = after.Finished[i].Transaction
		}
		t.Number++ // the real one is no lower
		after.Open = append(after.Open, txnstate.Open{Transaction: t, First: a.First})
	}
	return after
}

// missingMarkers returns the commands that abort the open transactions with uploaded records, which only
// an adoption leaves. Backups and mirrors would otherwise apply the producer's next marker to them.
func (t Tier) missingMarkers(s remote.State) (due [][]byte) {
	var steps []step
	t.p.mu.Lock()
	for _, open := range t.p.openNow {
		if open.First < s.End() && s.Start < s.End() {
			steps = append(steps, step{stepAbort, Marker{Transaction: open.Transaction, CoordinatorEpoch: -1}})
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

// apply changes the manifest of the partition in dir, whose segments must be durable. Those that the
// store lacks are kept in damagedDir.
func (all Adoptions) apply(a Adoption, m *Manifest, fsys vfs.FS, dir string) error {
	adopted, ok := m.adopt(a)
	logger := all.Logger.With("topic", a.Partition.Topic, "partition", a.Partition.Index, "survivor_end", m.Log.Next, "remote_end", a.History.End())
	if !ok {
		logger.Info("the recovery takes no records from tiered storage")
		return nil
	}
	if _, err := adopted.checked(); err != nil {
		return fmt.Errorf("take over the uploaded records of %s/%d: %w", a.Partition.Topic, a.Partition.Index, err)
	}
	only := m.Log
	only.Segments = slices.DeleteFunc(slices.Clone(only.Segments), func(s seglog.SegmentInfo) bool {
		return s.Base >= adopted.Log.Start || !slices.ContainsFunc(a.Missing, func(r [2]int64) bool { return r[0] <= s.LastOffset && s.Base < r[1] })
	})
	if len(only.Segments) > 0 {
		parent := vfs.Join(dir, damagedDir)
		kept := vfs.Join(parent, fmt.Sprint("recovery-", m.Log.Next))
		if err := errors.Join(fsys.RemoveAll(kept), seglog.Clone(fsys, logDir(dir), kept, only), fsys.SyncDir(kept), fsys.SyncDir(parent), fsys.SyncDir(dir)); err != nil {
			return fmt.Errorf("keep the segments that tiered storage lacks: %w", err)
		}
	}
	*m = adopted
	logger.Warn("the recovery takes over records from tiered storage", "quarantined_segments", len(only.Segments))
	return nil
}

// applyToShard also adds the partitions that the survivor has never had.
func (all Adoptions) applyToShard(m *ShardManifest, fsys vfs.FS, dir string) error {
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
		if err := all.apply(a, &m.Partitions[at].Manifest, fsys, SlotDir(dir, slot)); err != nil {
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
		return snap, all.applyToShard(m, s.cfg.Segments.FS, s.cfg.Dir)
	}
	for _, a := range all.Plans {
		err = errors.Join(err, all.apply(a, snap.manifest.(*Manifest), s.cfg.Segments.FS, s.cfg.Dir))
	}
	return snap, err
}
