package partition

import (
	"slices"
	"time"

	"github.com/raftsman/raftsman/internal/replica/partition/remote"
	"github.com/raftsman/raftsman/internal/storage/seglog"
)

// RemoteSettings are a topic's settings for tiered storage. Negative limits do not apply.
type RemoteSettings struct {
	Enable      bool // remote.storage.enable
	CopyDisable bool // remote.log.copy.disable: nothing more is uploaded or evicted
	// Discard deletes the remote segments. Without it they stay readable, even if Enable is false.
	Discard bool
	// Epoch rises whenever Enable changes. A leader with outdated settings cannot discard later uploads.
	Epoch int32

	LocalTime  time.Duration // local.retention.ms
	LocalBytes int64         // local.retention.bytes
	// A segment is uploaded once it has reached either lag, or at once if neither applies.
	LagTime  time.Duration // remote.copy.lag.ms
	LagBytes int64         // remote.copy.lag.bytes
}

// tierLayout is what a leader decides from about uploads, eviction and retention.
type tierLayout struct {
	log      seglog.State // with timestamps for all segments
	tiers    remote.State
	settings Settings
	now      time.Time
	copies   bool // segments are to be uploaded and evicted
	lowSpace bool
	active   active // zero if unknown

	// These give the times of the segment files.
	p     *Partition
	files *seglog.Log
}

func (t Tier) layout(log *seglog.Log, st seglog.State, tiers remote.State) tierLayout {
	s, now := t.p.deletionSettings(), t.p.cfg.Now()
	st.Segments = slices.Clone(st.Segments)
	t.p.fillTimestamps(st.Segments, log, now)
	copies := s.Remote.Enable && !s.Remote.CopyDisable && !s.CleanupCompact && !s.Internal && t.p.cfg.allows(kindRemote)
	space := t.p.space()
	return tierLayout{st, tiers, s, now, copies, space.Scarce || space.Low, active{}, t.p, log}
}

// sealedWhile returns the oldest sealed segments for which ok holds, given the bytes that follow each.
func (l tierLayout) sealedWhile(ok func(seg seglog.SegmentInfo, newer int64) bool) []seglog.SegmentInfo {
	newer := bytesOf(l.log)
	for i, seg := range l.log.Segments {
		if newer -= seg.Bytes; newer == 0 && !l.log.Sealed || !ok(seg, newer) {
			return l.log.Segments[:i]
		}
	}
	return l.log.Segments
}

// backlog returns the segments that are due for upload.
func (l tierLayout) backlog() []seglog.SegmentInfo {
	if !l.copies {
		return nil
	}
	r, end := l.settings.Remote, l.tiers.End()
	due := l.sealedWhile(func(seg seglog.SegmentInfo, newer int64) bool {
		return seg.LastOffset < end || l.lowSpace || r.LagTime < 0 && r.LagBytes < 0 || l.older(seg, r.LagTime) || r.LagBytes >= 0 && newer >= r.LagBytes
	})
	for len(due) > 0 && due[0].LastOffset < end {
		due = due[1:]
	}
	return due
}

// nextUpload returns the first segment of the backlog if it ends below limit.
func (l tierLayout) nextUpload(limit int64) (seglog.SegmentInfo, bool) {
	if due := l.backlog(); len(due) > 0 && due[0].LastOffset < limit {
		return due[0], true
	}
	return seglog.SegmentInfo{}, false
}

// maxEarlyEviction bounds a round, because several pass before the leader sees the freed space.
const maxEarlyEviction = 1 << 30

// eviction returns the uploaded segments that local retention gives up, or nil. While a replica's disk
// is filling up, each round also gives up a quarter of the local bytes.
func (l tierLayout) eviction() *remote.Evict {
	r, end, keep := l.settings.Remote, l.tiers.End(), max(bytesOf(l.log)/4*3, bytesOf(l.log)-maxEarlyEviction)
	var e remote.Evict
	for _, seg := range l.sealedWhile(func(seg seglog.SegmentInfo, newer int64) bool {
		return seg.LastOffset < end && (l.older(seg, r.LocalTime) || r.LocalBytes >= 0 && newer >= r.LocalBytes || l.lowSpace && newer+seg.Bytes > keep)
	}) {
		e = remote.Evict{Offset: seg.LastOffset + 1, MaxTimestamp: max(e.MaxTimestamp, seg.MaxTimestamp)}
	}
	if e.Offset <= l.tiers.Local {
		return nil
	}
	return &e
}

// A dueEviction holds for as long as the settings that it follows from.
type dueEviction struct {
	remote.Evict
	settings RemoteSettings
}

// DueEviction returns what local retention last gave up, which may be evicted already. The caller may
// commit it only as far as it has just found the records in the store.
func (t Tier) DueEviction() (e remote.Evict, due bool) {
	if d := t.p.dueEviction.Load(); d != nil && d.settings == t.p.currentSettings().Remote {
		return d.Evict, true
	}
	return e, false
}

// rolls reports whether the active segment is all that is left locally, and is due to leave too.
func (l tierLayout) rolls(a active) bool {
	if len(l.log.Segments) != 1 || l.log.Sealed {
		return false
	}
	seg, r := l.log.Segments[0], l.settings.Remote
	return l.older(seg, r.LocalTime) && !a.stays(Settings{RetentionTime: r.LocalTime}, l.now) ||
		(l.lowSpace || r.LocalBytes == 0) && seg.Bytes >= smallSegment
}

// bothTiers describes the whole partition as one log, with each offset once. A run counts as one segment,
// except that the first consists of the given segments or, without them, of its oldest and the rest.
func (l tierLayout) bothTiers(firstRun []remote.Segment) seglog.State {
	if l.log.Start == l.tiers.Start || l.tiers.End() == l.tiers.Start {
		return l.log
	}
	all := seglog.State{Start: l.tiers.Start, Next: l.log.Next}
	base := all.Start
	add := func(e remote.Extent) {
		if e.Next > base {
			all.Segments = append(all.Segments, seglog.SegmentInfo{Base: base, LastOffset: e.Next - 1, Bytes: e.Bytes, MaxTimestamp: e.MaxTimestamp})
			base = e.Next
		}
	}
	for _, seg := range firstRun {
		add(seg.Extent)
	}
	for _, run := range l.tiers.Runs {
		add(run.Oldest)
		run.Bytes -= run.Oldest.Bytes
		add(run.Extent)
	}
	for _, seg := range l.log.Segments {
		if seg.Base < base {
			seg.Bytes = 0 // an unknown part of it is remote
		}
		add(remote.Extent{Next: seg.LastOffset + 1, Bytes: seg.Bytes, MaxTimestamp: seg.MaxTimestamp})
	}
	return all
}

// plan returns the due commands that need no access to the store, and schedules the work that does.
func (t Tier) plan(l tierLayout, a active, uploadLimit int64) (due [][]byte) {
	p, s := t.p, l.tiers
	l.active, due = a, t.missingMarkers(s)
	// A full follower removes segments before it has applied the reason. If it is then recovered alone,
	// the state has to follow the files. An unfinished upload may have the only copy of one, so its objects stay.
	if l.log.Start > s.End() && s.Pending.ID != 0 && !p.tierScheduled.Load() {
		return [][]byte{t.command(remote.Change{Forget: &s.Pending})}
	}
	if i := slices.IndexFunc(s.Abandoned, func(a remote.Abandoned) bool { return s.End() <= a.Base && a.Base < l.log.Start }); i >= 0 {
		return [][]byte{t.command(remote.Change{Forget: &s.Abandoned[i].Name})}
	}
	if l.log.Start > s.Local && s.End() == s.Start {
		return [][]byte{p.command(kindLogStart, l.log.Start)}
	} else if to := min(l.log.Start, s.End()); to > s.Local {
		e := remote.Evict{Offset: to}
		for _, run := range s.Runs {
			e.MaxTimestamp = max(e.MaxTimestamp, run.MaxTimestamp)
		}
		due = append(due, t.command(remote.Change{Evict: &e}))
	}
	if l.settings.Remote.Discard && l.settings.Remote.Epoch >= s.Epoch && len(s.Runs) > 0 && !s.Discarded {
		due = append(due, t.command(remote.Change{Discard: true}))
	}
	if p.cfg.Remote == nil {
		return due
	}
	var evicts *dueEviction
	if l.copies {
		store := p.cfg.Remote.StoreID()
		if e := l.eviction(); e != nil && store == s.Store {
			e.Urgent = l.lowSpace
			e.MaxTimestamp = max(e.MaxTimestamp, p.replacedTimestamp(l.files, e.Offset))
			evicts = &dueEviction{*e, l.settings.Remote}
		}
		if store != "" && l.rolls(a) {
			due = append(due, p.command(kindRoll, l.log.Segments[0].Base))
		}
	}
	p.dueEviction.Store(evicts)
	_, uploads := l.nextUpload(uploadLimit)
	if uploads || evicts != nil || s.Pending.ID != 0 || len(s.Abandoned) > 0 || len(s.Runs) > 0 && s.Obsolete(s.Runs[0].Oldest) {
		p.tierScheduled.Store(true)
		p.cfg.Remote.Schedule(t)
	}
	return due
}
