package partition

import (
	"bytes"
	"io"
	"io/fs"
	"syscall"
	"testing"

	"github.com/raftsman/raftsman/internal/storage/seglog"
	"github.com/raftsman/raftsman/internal/storage/vfs"
	"github.com/raftsman/raftsman/pkg/replication"
)

// smallShard has the slots 1 and 2, of two topics, with a record each. It notes what it tells its node.
type smallShard struct {
	*shardReplica
	announced map[uint32]bool // by slot; 0 is the shard
	changes   int
}

func newSmallShard(t *testing.T) *smallShard {
	r := &smallShard{shardReplica: newShardHistory(t, 1).replica(), announced: map[uint32]bool{}}
	r.shard.cfg.OnChange = func() { r.changes++ }
	r.shard.cfg.Configure = func(p Identity, c *Config) {
		c.OnStatus = func(s replication.Status) { r.announced[p.Slot] = s.Leading }
	}
	r.shard.cfg.Configure(Identity{}, &r.shard.cfg.Config)
	r.add()
	r.add()
	r.write(1)
	r.write(2)
	return r
}

func (r *smallShard) apply(ext, data []byte) {
	r.commit(ext, data, nil)
	r.applyUpTo(len(r.log))
}

func (r *smallShard) write(slot uint32) {
	data := batchOf(r.t, 1)
	r.apply(encodeItems(r.now, []item{{p: &Partition{slot: slot}, command: command{kind: kindBatches}.encode(), bytes: len(data)}}), data)
}

// lead makes the shard lead with a queued write in slot 1, whose error it returns.
func (r *smallShard) lead() *error {
	r.shard.onStatus(replication.Status{Leading: true, Term: r.term})
	err := new(error)
	r.shard.Partitions()[0].Append(Write{Batch: batchOf(r.t, 1)}, func(result AppendResult) { *err = result.Err })
	r.changes = 0
	return err
}

func TestRemovalSurvivesEachFailure(t *testing.T) {
	for at, failed := 0, true; failed; at++ {
		e, r := expect{t}, newSmallShard(t)
		s, p, queued := r.shard, r.shard.Partitions()[0], r.lead()
		manifest, _ := r.snapshot(func() {})
		e.prints(len(manifest), false, false, false)(s.ManifestBytes(), s.HasDeleted(), s.HasRemoved([]uint32{1}), s.HasRemoved([]uint32{3}))
		r.deleted[topicOf(1)] = true
		s.stageMu.Lock()
		e.prints(true, ErrStaging, ErrStaging)(s.HasDeleted(), errOf(s.RemoveDeleted()), s.HandOff(nil, nil))
		s.stageMu.Unlock()
		left := at
		s.cfg.Segments.FS = vfs.NewFail(r.journal, func(vfs.Op, string) error {
			if left--; left == -1 {
				return syscall.EIO
			}
			return nil
		})
		removed, err := s.RemoveDeleted()
		failed, s.cfg.Segments.FS = left < 0, r.journal
		e.prints([]Identity{identityOf(1)}, failed, failed, failed)(removed, err != nil, s.EraseFailed(), s.HasDeleted())
		e.prints(ErrNotLeader, "[]", true, ErrClosed, false)(*queued, s.group.queue.waiting, p.Closed(), errOf(p.stored()), r.announced[1])
		e.is(errOf(p.log.Read(0, 1, true, 1)), seglog.ErrClosed)
		e.prints("[]", nil)(s.RemoveDeleted())
		e.prints(1, true, false, true, "[]", "[]")(r.changes, s.HasRemoved([]uint32{1}), s.HasDeleted(), s.hasMarkers(), s.toErase, valueOf(r.mem.List(s.marker(1))))

		// The old manifest still names the removed segment, as file 0.
		src := valueOf(s.Source(manifest))
		for file, want := range map[int64]error{-1: fs.ErrNotExist, 0: fs.ErrNotExist, 1: nil, 2: fs.ErrNotExist} {
			e.is(errOf(src.ReadAt(file, make([]byte, 1), 0)), want)
		}
		r.must(src.Close())
		r.snapshot(func() {})
		e.prints(false, "[2]")(s.hasMarkers(), valueOf(r.mem.List(r.dir)))
	}
}

func TestShardProposesWhatIsMissing(t *testing.T) {
	e, r := expect{t}, newSmallShard(t)
	s, queued := r.shard, r.lead()
	proposes := func(want ...uint32) {
		t.Helper()
		var slots []uint32
		for _, ext := range s.changes() {
			_, named := EntrySlots(ext)
			for _, p := range named {
				slots = append(slots, p.Slot)
			}
			r.apply(ext, nil)
		}
		e.prints(want, want != nil, want != nil, 0)(slots, drain(s.group.maintainer.changed), r.changes > 0, len(s.changes()))
		r.changes = 0
	}
	s.Want([]Addition{{Identity: identityOf(1)}})
	proposes()
	s.Want([]Addition{{Identity: identityOf(6)}, {Identity: identityOf(1)}, {Identity: identityOf(4)}})
	proposes(4, 6)
	stranger := Identity{Slot: 2, TopicID: "another"}
	s.WantSealed([]Split{{Into: 10, Partitions: []Identity{stranger}}})
	proposes()
	s.WantSealed([]Split{{Into: 10, Partitions: []Identity{identityOf(1), stranger}}})
	proposes(1, 2)
	s.WantSealed([]Split{{Into: 11, Partitions: []Identity{identityOf(5)}}})
	proposes(5)
	r.apply(encodeSeal(0, Split{Into: 12, Partitions: []Identity{identityOf(1)}}), nil)
	e.prints("map[0:true 1:false 2:true 4:true 5:false 6:true]", ErrNotLeader, 2, "[[1 2] [4 6]]")(r.announced, *queued, len(s.Seals()), s.used)
	s.Partitions()[0].SetSettings(Settings{SegmentBytes: 77})
	e.prints("[]")(s.group.maintainer.due(t.Context())) // a sealed partition gets no maintenance

	r.snapshot(func() {})
	f := &Founding{FS: r.journal, Dir: "/t", Shard: 10}
	for slot, want := range map[uint32]error{1: nil, 2: ErrNotSealed, 3: ErrNotSealed, 5: ErrNotSealed} {
		e.is(s.HandOff(f, map[uint32]uint32{slot: 3}), want)
	}
	r.must(f.Add(1, Copy{SlotManifest: SlotManifest{Manifest: Manifest{Version: 1, SegmentBytes: 1, Epoch: 8}}}))
	manifest := valueOf(f.Finish([]uint32{2}))
	m := valueOf(DecodeShardManifest(manifest))
	e.prints("[[1 3]]", 8, 2, true)(m.Used, m.Epoch, len(m.Partitions), errOf(s.Source(manifest)) != nil)
	r.deleted[topicOf(5)] = true
	r.removeDeleted()
	e.prints(1, 0)(len(s.Seals()), len(s.changes()))
}

// drain reports whether a signal was pending.
func drain(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}

func TestShardNeedsNoRepairOfAReleasedPartition(t *testing.T) {
	r := newSmallShard(t)
	r.snapshot(func() {})
	r.powerOff()
	r.must(r.mem.Remove(SegmentFile(SlotDir(r.dir, 1), 0, 0)))
	r.adjust = func(c *ShardConfig) { c.Released = func(p Identity) bool { return p.Slot == 1 } }
	r.open()
	expect{t}.prints([]Identity{identityOf(2)}, true)(r.shard.Stored(), r.shard.isMarked(1))
}

func TestSlotsMergeIntoRanges(t *testing.T) {
	var s slots
	for _, slot := range []uint32{5, 9, 4, 1, 6, 8, 7} {
		s = s.with(slot)
	}
	expect{t}.prints("[[1 1] [4 9]]", false, true)(s, s.has(3), s.has(4))
}

// Without its marker, a removed partition that a manifest names would count as corrupt.
func TestMarkerStaysWhileAManifestMayNameItsSlot(t *testing.T) {
	e, r := expect{t}, newSmallShard(t)
	manifest, _ := r.snapshot(func() {})
	s, naming := r.shard, valueOf(DecodeShardManifest(manifest))
	later := &ShardManifest{Used: naming.Used}
	r.deleted[topicOf(1)] = true
	r.removeDeleted()
	e.prints(nil, true)(s.pruneMarkers(&naming, 0), s.isMarked(1))
	e.prints(nil, true)(s.pruneMarkers(new(ShardManifest), 0), s.isMarked(1)) // from before the addition
	r.must(s.Stage(t.Context(), manifest, nil, noProgress))
	e.prints(nil, true)(s.pruneMarkers(later, 0), s.isMarked(1))
	r.must(s.Restore(io.NopCloser(bytes.NewReader(manifest))))
	e.prints(nil, true)(s.pruneMarkers(later, 0), s.isMarked(1)) // from before the install
	e.prints(nil, false)(s.pruneMarkers(later, 1), s.isMarked(1))
}
