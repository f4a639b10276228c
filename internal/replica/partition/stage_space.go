package partition

import (
	"math"

	"github.com/raftsman/raftsman/internal/storage/diskspace"
	"github.com/raftsman/raftsman/internal/storage/seglog"
	"github.com/raftsman/raftsman/internal/storage/vfs"
)

// makeRoom removes the segments that have expired according to the leader's manifest, if the disk is full.
// It needs no lock that an apply holds while it waits for space.
func (s *stager) makeRoom(p *Partition, leader seglog.State) {
	if p == nil || s.cfg.Segments.Writer.Ledger().State().Level < diskspace.Full {
		return
	}
	life := p.Storage().Life()
	if err := p.Storage().removeExpired(life, firstKept(leader, life)); err != nil {
		p.logger().Warn("cannot remove expired segments from a full disk", "err", err)
	}
}

// firstKept returns the offset below which a log has no records of a life, not even expired ones.
func firstKept(st seglog.State, life int64) int64 {
	switch {
	case life < st.Life():
		return math.MaxInt64
	case life > st.Life():
		return 0
	case len(st.Segments) > 0:
		return min(st.Start, st.Segments[0].Base)
	}
	return st.Start
}

// cost returns the bytes that a transfer has yet to fetch, and those that its installation frees.
func (s *stager) cost(live []*Partition, targets []stageTarget) (missing, frees int64) {
	for _, p := range live {
		frees += p.Size()
	}
	size := func(dir, name string) int64 {
		if info, err := s.cfg.Segments.FS.Stat(vfs.Join(dir, name)); err == nil {
			return info.Size()
		}
		return 0
	}
	for _, t := range targets {
		if !t.needed() {
			continue
		}
		var earlier Copy
		if t.earlier != nil {
			earlier, _ = t.earlier()
		}
		if earlier.Manifest.Log.Life() != t.log.Life() {
			earlier = Copy{}
		}
		for _, seg := range t.log.Segments {
			have := min(size(logDir(t.dir), seg.FileName()), seg.Bytes)
			if frees -= have; have < seg.Bytes {
				linked, _ := earlier.Manifest.Log.Segment(seg.Base)
				have = max(have, linked.Bytes, size(stagedDir(t.dir), seg.FileName()))
				missing += min(max(seg.Bytes-have, 0), 1<<62-missing)
			}
		}
	}
	return missing, max(frees, 0)
}
