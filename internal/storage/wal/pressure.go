package wal

import (
	"slices"
	"time"

	"github.com/hashicorp/raft"
)

// maxSlowDown is how long an append waits at most when the log is at its limit,
// by default. That is no longer than a slow fsync: raft's loop, and with it the
// snapshot that frees the log, must go on.
const maxSlowDown = 200 * time.Millisecond

// lastFileSlowDown is how many times as long it waits when one more file would exceed the limit.
const lastFileSlowDown = 5

// releaseTime is left for what follows the syncs of a snapshot's segments: its manifest, and the release of files.
const releaseTime = 2 * time.Second

// slowAbove is the size of the log above which appends wait.
func (o *Options) slowAbove() int64 { return o.SizeLimit - o.headroom()*2/3 }

// Slack returns how many bytes can be appended until the log is one file and releaseTime short of slowing
// appends down.
func (l *Log) Slack() int64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	left := l.opts.slowAbove() - l.opts.reserveSize() - l.sizing.bytesIn(releaseTime)
	for _, f := range l.files {
		left -= f.size
	}
	last := l.files[len(l.files)-1]
	return max((left/l.opts.FileSize-2)*l.opts.FileSize+last.size-last.end, 0) // the prepared file counts too
}

// slowDownLocked has an append wait while the log is close to its limit, until a
// file is released. Snapshots, asked for by OnPressure, are faster than writers
// then. It gives up Log.mu meanwhile.
func (l *Log) slowDownLocked(r *request) {
	high := l.opts.slowAbove()
	if l.usedLocked() <= high || l.closed || l.fatal != nil {
		return
	}
	hasRecords := func(e *raft.Log) bool { return len(e.Data) > 0 && e.Type != raft.LogConfiguration }
	if r.size <= pageSize && !slices.ContainsFunc(r.logs, hasRecords) {
		return // such entries create raft groups, begin terms and free space
	}
	// No wait frees what parked groups hold, and copying it forward takes as much again.
	parked := int64(0)
	for g := range l.parked {
		parked += 2 * g.liveLocked()
	}
	high += parked
	wait := l.opts.slowDown
	if l.usedLocked()-parked > l.opts.SizeLimit-l.opts.FileSize {
		wait *= lastFileSlowDown
	}
	timer := time.NewTimer(wait)
	defer timer.Stop()
	defer l.opts.Scheduler.Waited(time.Now())
	for l.usedLocked() > high && !l.closed && l.fatal == nil {
		if l.freed == nil {
			l.freed = make(chan struct{})
		}
		freed := l.freed
		l.mu.Unlock()
		l.pressure()
		select {
		case <-freed:
			l.mu.Lock()
		case <-timer.C:
			l.mu.Lock()
			return
		}
	}
}

// Park says whether the group's owner has stopped releasing entries. The appends of other
// groups do not wait for the room that a parked group takes.
func (g *Group) Park(on bool) {
	g.log.mu.Lock()
	defer g.log.mu.Unlock()
	if on {
		g.log.parked[g] = true
	} else {
		delete(g.log.parked, g)
	}
}

// SetTight says whether the disk is nearly full. The log then gives back its spare files,
// and copies forward the little that keeps an old file.
func (l *Log) SetTight(on bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.reserveReleased = l.reserveReleased && on
	if l.tight = on; on {
		l.due = true
		l.work.Signal()
	}
	l.prepare.Signal()
}

// ReleaseReserve gives the reserve's space to the file system until SetTight(false), for writes that will
// free more. It does nothing unless the disk is tight. A log that is full itself takes three quarters.
func (l *Log) ReleaseReserve() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.reserveReleased = l.tight
	l.prepare.Signal()
}

// votesFitLocked reports whether votes and terms have room without the reserve, after all queued writes.
func (l *Log) votesFitLocked() bool {
	f := l.files[len(l.files)-1]
	room := f.size - f.end
	if l.next != nil {
		room = l.next.size - dataOffset
	}
	return room-l.queuedBytes-l.takenBytes >= l.opts.kept()
}

// pressure asks for snapshots.
func (l *Log) pressure() {
	if l.opts.OnPressure != nil {
		l.opts.OnPressure()
	}
}

// LastBehind returns the group's last index in a file that is more than so many bytes behind the current one, or 0.
func (g *Group) LastBehind(bytes int64) uint64 {
	l := g.log
	l.mu.Lock()
	defer l.mu.Unlock()
	current := l.files[len(l.files)-1].seq
	for i, s := range slices.Backward(g.slots) {
		if s.seq < current && int64(current-s.seq)*l.opts.FileSize > bytes {
			return g.first + uint64(i)
		}
	}
	return 0
}
