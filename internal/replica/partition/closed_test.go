package partition

import (
	"errors"
	"slices"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/raftsman/raftsman/internal/storage/seglog"
	"github.com/raftsman/raftsman/internal/storage/vfs"
)

func replayOf(cfg Config) Replay {
	return func(restore func([]byte) error, apply func(*raft.Log) error) error {
		return cfg.Host.Replay(cfg.Replica, restore, apply)
	}
}

// closeWithRecords closes a replica, whose partition then has two records in the manifest and one in the raft log.
func (e expect) closeWithRecords(p *Partition) {
	leads(e.T, p)
	e.is(errors.Join(appendTo(p, Write{Batch: batchOf(e.T, 2)}).Err, p.Group().Snapshot(), appendTo(p, Write{Batch: batchOf(e.T, 1)}).Err, p.Machine().Close()), nil)
}

// wantCopy expects exactly one copy to survive a power failure.
func (e expect) wantCopy(p *Partition, corrupt bool) {
	e.Helper()
	disk, dir := p.cfg.Segments.FS.(*vfs.Mem).Image(nil), vfs.Join("/data", CopiesDir)
	names := valueOf(disk.List(dir))
	c := valueOf(ReadCopy(disk, vfs.Join(dir, names[0])))
	e.prints(1, p.Identity(), corrupt, (*Seal)(nil))(len(names), c.Identity, c.Corrupt, c.Manifest.Seal)
	if !corrupt {
		e.prints(3, true, bytesOf(c.Manifest.Log))(c.Manifest.Log.Next, c.Manifest.Log.Sealed, valueOf(disk.Stat(vfs.Join(c.Dir, seglog.FileName(0, 0)))).Size())
	}
}

func TestClosedSoloBecomesACopy(t *testing.T) {
	for _, corrupt := range []bool{false, true} {
		e, cfg := expect{t}, aloneOn(t, vfs.NewMem())
		p := e.openSolo(cfg)
		if e.closeWithRecords(p); corrupt {
			e.is(cfg.Segments.FS.Remove(SegmentFile(p.Dir(), 0, 0)), nil)
		}
		for range 2 {
			e.is(KeepFromSolo(cfg, replayOf(cfg)), nil)
			e.wantCopy(p, corrupt)
		}
	}
}

func TestClosedSoloIsRepaired(t *testing.T) {
	e, cfg := expect{t}, aloneOn(t, vfs.NewMem())
	p, disk, file := e.openSolo(cfg), cfg.Segments.FS, SegmentFile(cfg.Dir, 0, 0)
	e.closeWithRecords(p)
	e.is(disk.Rename(file, "/elsewhere"), nil)
	corrupt, ok := errors.AsType[*CorruptError](errOf(OpenSolo(cfg)))
	if !ok {
		t.Fatal("the missing segment is not reported")
	}
	e.prints(cfg.Dir, 1, true)(corrupt.Dir, corrupt.Segment.LastOffset, corrupt.Active)
	good := valueOf(disk.Open("/elsewhere"))
	e.is(RepairClosed(disk, nil, corrupt.Dir, corrupt.Segment, func(_ int64, b []byte, off int64) (int, error) { return good.ReadAt(b, off) }), nil)
	e.is(SettleSolo(cfg, cfg.Replica), nil)
	e.prints(3)(valueOf(e.openSolo(cfg).Storage().Progress()).HighWatermark)
}

func TestClosedShardGivesUpPartitions(t *testing.T) {
	for name, corrupt := range map[string]bool{"intact": false, "corrupt": true} {
		t.Run(name, func(t *testing.T) {
			l := newSoleLeader(t)
			cfg, reported := l.shard.cfg, []Identity(nil)
			l.is(appendTo(l.shard.Partitions()[1], Write{Batch: batchOf(t, 1)}).Err, nil)
			l.closeWithRecords(l.p)
			l.prints([]Identity{identityOf(1), identityOf(2)}, nil)(ListClosed(cfg.Config))
			if corrupt {
				cfg.OnCorrupt = func(p Identity, _ *CorruptError) { reported = append(reported, p) }
				l.is(cfg.Segments.FS.Remove(SegmentFile(l.p.Dir(), 0, 0)), nil)
				l.is(errOf(OpenShard(cfg)), ErrStorage)
				l.prints([]Identity{identityOf(1)})(slices.Compact(reported))
			}
			for range 2 {
				l.is(KeepFromShard(cfg, replayOf(cfg.Config), func(p Identity) bool { return p.Slot == 1 }), nil)
				l.wantCopy(l.p, corrupt)
			}
			l.prints([]Identity{identityOf(2)}, nil)(ListClosed(cfg.Config))
			l.is(EraseClosed(cfg.Config, []uint32{2}), nil)
			l.prints("[]", nil)(ListClosed(cfg.Config))
			s := valueOf(OpenShard(cfg))
			l.prints(0, 3, true, nil)(len(s.Partitions()), s.NextSlot(), s.ManifestBytes() > 0, s.Close())
		})
	}
}

func TestClosedShardWithoutAManifest(t *testing.T) {
	l := newSoleLeader(t)
	l.is(errors.Join(l.shard.Close(), l.p.cfg.Segments.FS.MkdirAll(l.p.Dir())), nil)
	l.prints([]Identity{identityOf(1)}, nil)(ListClosed(l.shard.cfg.Config))
}
