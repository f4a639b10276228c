package partition

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"

	"github.com/hashicorp/raft"
	"golang.org/x/sync/errgroup"

	"github.com/raftsman/raftsman/internal/storage/seglog"
	"github.com/raftsman/raftsman/internal/storage/vfs"
)

// A Copy is what a node has of a partition that left its raft group without this node taking part. It
// belongs to no replica, so the old raft group can go on, move or be deleted. The partition's new shard
// catches up from it, or is recovered from it (docs/adr/0043).
//
// Its last records may never have been committed. Catching up takes only what the leader's checksums prove.
type Copy struct {
	SlotManifest
	Shard int32 `json:"shard"` // that it was in, or 0
	// Corrupt says that some segment does not match the manifest.
	Corrupt bool   `json:"corrupt,omitempty"`
	Dir     string `json:"-"` // has the segments
}

const (
	// CopiesDir is beside the replicas' directories, and has a directory for each Copy.
	CopiesDir = "copies"
	copyFile  = "copy.json"
)

// ReadCopy reads the description of the Copy in a directory.
func ReadCopy(fsys vfs.FS, dir string) (Copy, error) {
	b, err := vfs.ReadSealed(fsys, vfs.Join(dir, copyFile), maxManifest)
	if err != nil {
		return Copy{}, err
	}
	c, err := decodeCopy(b)
	c.Dir = dir
	return c, err
}

func decodeCopy(b []byte) (c Copy, err error) {
	if err := json.Unmarshal(b, &c); err != nil {
		return c, err
	}
	_, err = c.Manifest.checked()
	return c, errors.Join(err, c.Manifest.Log.Validate())
}

// A Replay reads a closed replica, as replication.Host.Replay does.
type Replay func(restore func(manifest []byte) error, apply func(*raft.Log) error) error

// KeepFromShard turns the chosen partitions of a closed replica into copies, with all that its raft log
// has for them. It opens no other partition. After an error or a crash it can be repeated.
func KeepFromShard(cfg ShardConfig, replay Replay, chosen func(Identity) bool) (err error) {
	cfg.Configure, cfg.OnChange = func(Identity, *Config) {}, func() {}
	s, err := newShard(cfg)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, s.group.closeLogs()) }()
	s.only = chosen
	if err := replay(s.restoreChosen, func(l *raft.Log) error { s.ApplyBatch([]*raft.Log{l}); return s.broken }); err != nil {
		return err
	}
	if err := describeCopies(cfg.Index, s.Partitions()); err != nil {
		return err
	}
	return s.remove(s.Partitions(), nil)
}

// restoreChosen is Restore for KeepFromShard.
func (s *Shard) restoreChosen(manifest []byte) error {
	m, err := s.decode(manifest)
	if err != nil {
		return err
	}
	s.epoch, s.used = m.Epoch, m.Used
	for _, one := range m.Partitions {
		if s.skips(one.Identity) {
			continue
		}
		p := s.newPartition(one.Identity, one.Manifest.SegmentBytes)
		if err = p.install(one.Manifest); err == nil {
			s.change([]*Partition{p}, nil)
		} else if p.corrupt != nil {
			s.toErase = append(s.toErase, one.Slot)
			err = p.describeCopy(m.Shard, one.Manifest)
		}
		if err != nil {
			return err
		}
	}
	for _, seal := range m.Seals {
		s.markSealed(seal)
	}
	return nil
}

// KeepFromSolo is KeepFromShard for a Solo, which must not be opened afterwards.
func KeepFromSolo(cfg Config, replay Replay) (err error) {
	if _, err := cfg.Segments.FS.Stat(logDir(cfg.Dir)); errors.Is(err, fs.ErrNotExist) {
		return nil // it is a copy already
	}
	cfg.OnChange = func() {}
	s := newSolo(cfg)
	var m Manifest
	err = replay(func(b []byte) (err error) {
		if m, err = DecodeManifest(b); err == nil {
			err = s.install(m)
		}
		return err
	}, func(l *raft.Log) error { s.ApplyBatch([]*raft.Log{l}); return s.p.broken })
	if s.p.corrupt != nil {
		m.Seal = nil
		err = s.p.describeCopy(0, m)
	} else if err == nil && s.p.log != nil {
		err = describeCopies(0, s.Partitions())
	}
	if err = errors.Join(err, s.p.closeLog()); err != nil {
		return err
	}
	return moveCopy(&cfg, cfg.Dir, 0)
}

// describeCopies makes the partitions of a closed replica durable, and calls describeCopy for each.
func describeCopies(shard int32, partitions []*Partition) error {
	var goals []seglog.Goal
	for _, p := range partitions {
		p.freeze()
		goals = append(goals, seglog.Goal{Log: p.log, State: p.log.State()})
	}
	if err := seglog.SyncAll(goals); err != nil {
		return err
	}
	var writes errgroup.Group
	writes.SetLimit(dirsAtOnce)
	for i, p := range partitions {
		writes.Go(func() error { return p.describeCopy(shard, p.state.manifest(goals[i].State)) })
	}
	return writes.Wait()
}

// describeCopy writes copyFile beside the segments, which makes moveCopy save them.
func (p *Partition) describeCopy(shard int32, m Manifest) error {
	b, err := json.Marshal(Copy{SlotManifest: SlotManifest{p.Identity(), m}, Shard: shard, Corrupt: p.corrupt != nil})
	fsys, dir := p.cfg.Segments.FS, logDir(p.cfg.Dir)
	if err = errors.Join(err, fsys.MkdirAll(dir), fsys.SyncDir(p.cfg.Dir)); err != nil {
		return err
	}
	return vfs.WriteSealed(fsys, vfs.Join(dir, copyFile), b)
}

// moveCopy durably moves the segments from a partition's directory to CopiesDir, if they have a copyFile.
func moveCopy(replica *Config, dir string, slot uint32) error {
	fsys, parent := replica.Segments.FS, filepath.Dir(replica.Dir)
	if _, err := fsys.Stat(vfs.Join(logDir(dir), copyFile)); errors.Is(err, fs.ErrNotExist) {
		return nil
	} else if err != nil {
		return err
	}
	copies := vfs.Join(parent, CopiesDir)
	to := vfs.Join(copies, fmt.Sprintf("%s-%d-%d", filepath.Base(replica.Dir), slot, replica.Now().UnixNano()))
	if err := errors.Join(fsys.MkdirAll(copies), fsys.SyncDir(parent)); err != nil {
		return err
	}
	if err := fsys.Rename(logDir(dir), to); err != nil {
		return err
	}
	return errors.Join(fsys.SyncDir(copies), fsys.SyncDir(dir))
}

// skips reports whether a partition must not be opened.
func (s *Shard) skips(p Identity) bool { return s.isMarked(p.Slot) || s.only != nil && !s.only(p) }

// Stored returns the partitions that this replica has records of. Unlike Partitions, it includes those
// that are added by entries which are not applied yet. It reads these entries.
func (s *Shard) Stored() (all []Identity) {
	for l := range s.logAfter(s.applied.Load()) {
		if e, err := decodeShardEntry(l.Extensions, nil); err == nil {
			for _, a := range e.additions {
				all = append(all, a.Identity)
			}
		}
	}
	s.mu.Lock()
	all = slices.DeleteFunc(all, func(p Identity) bool { return s.used.has(p.Slot) || s.deleted[p.Slot] })
	s.mu.Unlock()
	for _, p := range s.Partitions() {
		all = append(all, p.Identity())
	}
	return all
}

// errDropped refuses a leader's manifest until the partitions in Shard.Dropped are copies.
var errDropped = errors.New("the manifest lacks partitions of which this node must first keep a copy")

// refuseDrop fails if installing a manifest would remove records that this node may still need.
func (s *Shard) refuseDrop(m ShardManifest) error {
	named := make(map[uint32]bool, len(m.Partitions))
	for _, one := range m.Partitions {
		named[one.Slot] = true
	}
	dropped := slices.DeleteFunc(s.Stored(), func(p Identity) bool {
		return named[p.Slot] || !m.Used.has(p.Slot) || s.cfg.Deleted(p.TopicID) || s.cfg.Released(p)
	})
	if len(dropped) == 0 {
		return nil
	}
	s.dropped.Store(&dropped)
	s.cfg.OnChange()
	return errDropped
}

// Dropped returns the partitions that the leader no longer has, and that this node may still need. The
// replica takes no snapshot from the leader until KeepFromShard has taken them out.
func (s *Shard) Dropped() []Identity {
	if dropped := s.dropped.Load(); dropped != nil {
		return *dropped
	}
	return nil
}
