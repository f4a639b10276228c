package partition

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"slices"

	"github.com/hashicorp/raft"
	"golang.org/x/sync/errgroup"

	"github.com/raftsman/raftsman/internal/storage/seglog"
	"github.com/raftsman/raftsman/internal/storage/vfs"
)

// Partitions leave a raft group only for a new shard on the same nodes. A split has one such source,
// and a merge has several (docs/adr/0040):
//
//  1. Each source's leader commits a seal. The partitions take nothing more, and stay in its manifests.
//  2. Each node that has durable manifests with all seals links the segments into its replica of the
//     new shard, which begins with their state (Founding).
//  3. When the new shard has committed an entry, the partitions are released, and removed as deleted
//     ones are. A node that has missed step 2 keeps them as earlier copies (copies.go).
//
// TestSplitModelNeedsEachRule shows why three rules are needed:
//
//   - The source keeps sealed partitions until the new shard has committed. Otherwise one node could hold the only
//     copy.
//   - A node links segments only after a durable snapshot with the seal. Otherwise a restart would truncate them.
//   - A leader announces a partition only after applying its log's seals. Otherwise clients could ignore the new
//     shard's lower epoch.

// Split names the partitions that leave a raft group for a new shard.
type Split struct {
	Into       int32      `json:"into"`
	Partitions []Identity `json:"members"` // ordered by slot; a Solo stores none
	// Plan encodes the new shard, for nodes that cannot reach etcd. This package only stores it.
	Plan []byte `json:"plan"`
}

// Seal is a Split that was committed, with the position of its entry.
type Seal struct {
	Split
	Index uint64 `json:"index"`
	Term  uint64 `json:"term"`
}

// Errors of Machine.HandOff.
var (
	// ErrNotSealed: this replica has not sealed the partitions yet, or has released some.
	ErrNotSealed = errors.New("the replica does not have all sealed partitions")
	// ErrNoSnapshot: the replica must take a snapshot first. A restart truncates segments to the
	// newest manifest, so one from before the seal would truncate the linked files.
	ErrNoSnapshot = errors.New("the seal is in no snapshot yet")
)

// Sealed reports whether the partition has left for a new shard.
func (p *Partition) Sealed() bool { return p.sealedFor.Load() != 0 }

// left reports whether the partition is removed or sealed, so that its raft group skips its commands.
func (p *Partition) left() bool { return p.removed.Load() || p.Sealed() }

// freeze closes the active segment, so that all segments can be linked, and refuses the queued writes.
func (p *Partition) freeze() {
	if base, ok := p.log.Active(); ok {
		p.log.Roll(base)
	}
	p.group.queue.dismiss(p)
}

func isSeal(l *raft.Log) bool {
	return len(l.Extensions) > 1 && l.Extensions[0] == shardVersion && shardKind(l.Extensions[1]) == shardSeal
}

// mostUnapplied bounds the entries that knowsSeals searches. With more, it returns false.
const mostUnapplied = 32

// knowsSeals reports whether the log has no seal after the last applied entry.
func (g *group) knowsSeals(applied uint64) bool {
	entries, ok := g.entriesAfter(applied, mostUnapplied)
	return ok && !slices.ContainsFunc(entries, isSeal)
}

// A Founding collects the first state of a new shard's replica. It may be begun again until its
// manifest is stored.
type Founding struct {
	FS    vfs.FS
	Dir   string // the replica's directory
	Shard int32
	// Term is the highest term in which a collected partition may have been led. The shard's terms
	// must exceed it.
	Term uint64
	// Adoptions, if not nil, are carried out by Finish.
	Adoptions *Adoptions

	partitions []SlotManifest
	dirs       []string // to sync
}

// addSealed links sealed partitions, which are given by their new slots. The caller holds the stageMu
// of their state machine.
func (f *Founding) addSealed(seal Seal, bySlot map[uint32]*Partition) (err error) {
	var pins []*seglog.Pin
	defer func() { err = errors.Join(err, closePins(pins)) }()
	var goals []seglog.Goal
	copies := make(map[uint32]Copy)
	for slot, p := range bySlot {
		p.applyMu.Lock()
		log, err := p.storedLocked()
		if err == nil {
			pin := log.Pin()
			pins, goals = append(pins, pin), append(goals, seglog.Goal{Log: log, State: pin.State()})
			copies[slot] = Copy{SlotManifest: SlotManifest{p.Identity(), p.state.manifest(pin.State())}, Dir: logDir(p.cfg.Dir)}
		}
		p.applyMu.Unlock()
		if err != nil {
			return err
		}
	}
	if err := seglog.SyncAll(goals); err != nil {
		return err
	}
	f.Term = max(f.Term, seal.Term)
	for _, slot := range slices.Sorted(maps.Keys(copies)) {
		if err := f.Add(slot, copies[slot]); err != nil {
			return err
		}
	}
	return nil
}

// Add links a copy of a partition into a slot.
func (f *Founding) Add(slot uint32, c Copy) error {
	c.Slot, f.Term = slot, max(f.Term, uint64(max(c.Manifest.Epoch, 0)))
	f.partitions = append(f.partitions, c.SlotManifest)
	dir := SlotDir(f.Dir, slot)
	if err := f.FS.RemoveAll(dir); err != nil || len(c.Manifest.Log.Segments) == 0 {
		return err
	}
	f.dirs = append(f.dirs, dir, logDir(dir))
	if err := seglog.Clone(f.FS, c.Dir, logDir(dir), c.Manifest.Log); err != nil {
		return fmt.Errorf("link the segments of %s/%d: %w", c.Topic, c.Index, err)
	}
	return nil
}

// dirsAtOnce is how many directories are synced concurrently, to share a file system commit.
const dirsAtOnce = 8

// Finish makes the links durable, and returns the manifest. deleted are the slots of partitions that
// were left out because their topics have tombstones.
func (f *Founding) Finish(deleted []uint32) ([]byte, error) {
	if err := f.FS.MkdirAll(f.Dir); err != nil {
		return nil, err
	}
	var syncs errgroup.Group
	syncs.SetLimit(dirsAtOnce)
	for _, dir := range append(f.dirs, f.Dir, filepath.Dir(f.Dir)) {
		syncs.Go(func() error { return f.FS.SyncDir(dir) })
	}
	if err := syncs.Wait(); err != nil {
		return nil, err
	}
	slices.SortFunc(f.partitions, func(a, b SlotManifest) int { return cmp.Compare(a.Slot, b.Slot) })
	m := ShardManifest{Version: shardManifestVersion, Shard: f.Shard, Applied: 1, Epoch: int32(f.Term), Partitions: f.partitions}
	for _, slot := range deleted {
		m.Used = m.Used.with(slot)
	}
	for _, p := range f.partitions {
		m.Used = m.Used.with(p.Slot)
	}
	if f.Adoptions != nil {
		if err := f.Adoptions.applyToShard(&m); err != nil {
			return nil, err
		}
	}
	return json.Marshal(&m)
}
