package wal

import (
	"errors"
	"fmt"
	"hash/crc32"
	"slices"
	"syscall"
	"time"
)

// committer is the goroutine that writes: it alone changes the current file.
type committer struct {
	log     *Log
	file    *logFile
	durable link  // everything before it is
	forward bool  // look for groups to copy forward
	credit  int64 // bytes that may be copied; see gather
	pace    pace
	limit   batchLimit
	hurried bool   // the last batch that was chosen had only what can't wait
	pass    uint64 // counts the walks through the queue (take.go)

	policy    clonePolicy
	usage     fileUsage // of the current file
	fileBegan time.Time

	idle    *time.Timer // fires sealAfter after the last batch
	sealDue bool        // guarded by Log.mu

	batch []*request
	bytes int64 // of the batch's frames
	count int   // of the batch's frames
	spare []*request
	bufs  [][]byte
	head  [batchHead]byte
	zeros [pageSize]byte
	sum   summer
}

// run writes what is queued until Close. After a failure of the disk it only
// answers.
//
// What arrives during one sync makes the next batch. While many groups are
// active it also waits a moment for more of them (pace).
func (c *committer) run() {
	l := c.log
	c.durable = link{seq: c.file.seq, end: c.file.end}
	c.idle = time.AfterFunc(sealAfter, c.noteIdle)
	defer c.idle.Stop()
	for {
		l.mu.Lock()
		c.awaitWorkLocked()
		if c.pace.worth(len(l.queue)) && l.queuedBytes < c.limit.bytes && !l.closed && l.fatal == nil {
			l.mu.Unlock()
			c.pace.wait()
			l.mu.Lock()
		}
		began := time.Now()
		c.pace.note(l.queue, began)
		reqs, closing, fatal := c.takeLocked(began), l.closed, l.fatal
		l.syncing = fatal == nil
		c.forward = c.forward || l.tight
		purge := l.age.wake
		l.age.wake = false
		l.progressed()
		l.mu.Unlock()

		if fatal != nil {
			answer(reqs, fatal)
		} else {
			_ = c.commit(reqs) // has answered
			c.pace.wrote(time.Since(began))
			c.pace.small = l.SmallWriteTime()
			if purge {
				c.purge()
			}
			if c.forward && !closing && !c.failed() {
				c.copyForward()
			}
			if closing {
				c.end()
			}
		}
		clear(reqs)
		c.spare = reqs[:0]

		l.mu.Lock()
		l.syncing, l.takenBytes = false, 0
		if closing {
			l.stopping = true
			l.prepare.Signal()
			l.mu.Unlock()
			return
		}
		l.mu.Unlock()
	}
}

// workLocked says whether somebody waits, or enough has gathered.
func (l *Log) workLocked() bool {
	return len(l.queue) > l.lazies || l.due || l.lazies >= flushLazy && l.noSpace == nil
}

// commit writes requests in their order, in as few batches as the files allow,
// and answers them. The error is that of the last one that failed.
func (c *committer) commit(reqs []*request) (failed error) {
	for i, r := range reqs {
		if !c.fits(r) {
			err := c.flush()
			if err == nil && r.size > c.log.opts.maxRequest() {
				err = c.advanceOversized(r)
			} else if err == nil {
				err = c.advance(r)
			}
			if err == nil && c.reserveReleased() && !c.fits(r) {
				err = c.advance(r) // r would take the room for votes, so it needs a next file
			}
			if err == nil && c.room() < r.size {
				err = fmt.Errorf("write of %d bytes does not fit a log file: %w", r.size, syscall.ENOSPC)
			}
			if err != nil {
				failed = err
			}
			switch {
			case err == nil:
			case !errors.Is(err, syscall.ENOSPC) || c.failed():
				answer(reqs[i:], err)
				return err
			case r.owed():
				c.postpone(reqs[i:], err)
				return err
			default:
				answer(reqs[i:i+1], err)
				continue
			}
		}
		c.batch = append(c.batch, r)
		c.bytes += r.size
		c.count += len(r.parts)
	}
	if err := c.flush(); err != nil {
		failed = err
	}
	return failed
}

func (c *committer) reserveReleased() bool {
	c.log.mu.Lock()
	defer c.log.mu.Unlock()
	return c.log.reserveReleased
}

func (c *committer) failed() bool {
	c.log.mu.Lock()
	defer c.log.mu.Unlock()
	return c.log.fatal != nil
}

// postpone puts what is owed and has no room back into the queue and answers the
// rest: what a group writes must not overtake that.
func (c *committer) postpone(reqs []*request, err error) {
	var owed []*request
	bytes, ahead := int64(0), false
	for _, r := range reqs {
		if r.owed() {
			owed = append(owed, r)
			bytes, ahead = bytes+r.size, ahead || r.op == opAhead
		} else {
			answer([]*request{r}, err)
		}
	}
	l := c.log
	l.mu.Lock()
	if ahead && !l.patient && !l.closed { // somebody may wait for them before the log is closed
		l.mu.Unlock()
		answer(owed, l.fail("write entries that were taken in", err))
		return
	}
	defer l.mu.Unlock()
	l.queue = append(owed, l.queue...)
	l.lazies += len(owed)
	l.queuedBytes += bytes
	if ahead {
		time.AfterFunc(retryAfter, l.tryAgain)
	}
}

// tryAgain has the committer look at what was postponed.
func (l *Log) tryAgain() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.due = true
	l.work.Signal()
}

// room is what the frames of one more request may take in the batch.
func (c *committer) room() int64 {
	return c.file.size - c.file.end - batchHead - c.bytes
}

// fits says whether the current file takes one more request.
func (c *committer) fits(r *request) bool {
	l, room := c.log, c.room()-r.size
	if room < 0 || r.privileged() || room >= l.opts.kept() {
		return room >= 0
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.reserveReleased && !slices.ContainsFunc(r.parts, func(p part) bool { return len(p.data) > 0 }) {
		return room >= l.keptLocked()/2 // entries without data begin terms and free space
	}
	if l.reserveReleased && r.size <= pageSize {
		return room >= l.keptLocked()/4*3 // small ones create raft groups and let consumers join
	}
	return room >= l.keptLocked()
}

// flush writes and syncs the batch, applies it and answers its requests.
func (c *committer) flush() error {
	if len(c.batch) == 0 {
		return nil
	}
	l, f := c.log, c.file
	base := f.end
	c.pad()
	end, err := c.write(base)
	if err == nil {
		l.setPosition(f.seq, end)
		l.mu.Lock()
		at := base + batchHead
		for _, r := range c.batch {
			at = l.applyLocked(r, f.seq, at)
			c.forward = c.forward || len(r.unpins) > 0
		}
		f.end = end
		l.fsyncs++
		l.written += uint64(end - base)
		l.tail.trim()
		if c.batch[0].op != opForward { // a copy has a batch of its own
			c.earn(end - base)
		}
		l.mu.Unlock()
		c.durable = link{seq: f.seq, end: end}
		c.idle.Reset(sealAfter)
	}
	answer(c.batch, err)
	clear(c.batch)
	c.batch, c.bytes, c.count = c.batch[:0], 0, 0
	return err
}

// write puts the batch on the disk.
func (c *committer) write(base int64) (end int64, err error) {
	l, f := c.log, c.file
	at := base + batchHead
	h := batchHeader{durable: c.durable}
	c.bufs = append(c.bufs[:0], c.head[:])
	add := func(head, data, ext []byte) {
		le.PutUint32(head, c.sum.sum(f.life, at, head[4:]))
		h.body = crc32.Update(h.body, castagnoli, head[:4])
		h.count++
		c.bufs = append(c.bufs, head)
		if len(data) > 0 {
			c.bufs = append(c.bufs, data)
		}
		if len(ext) > 0 {
			c.bufs = append(c.bufs, ext)
		}
		at += frameHead + int64(len(data)+len(ext))
	}
	for _, r := range c.batch {
		for i, p := range r.parts {
			if p.padding > 0 {
				head, zeros := c.paddingFrame(r.group.id, p.padding)
				add(head, zeros, nil)
			}
			add(r.headers[i*frameHead:(i+1)*frameHead], p.data, p.ext)
		}
	}
	h.length = uint32(at - base)
	h.encode(c.head[:], &c.sum, f.life, base)
	if pad := min(-at&(pageSize-1), f.size-at); pad > 0 {
		c.bufs = append(c.bufs, c.zeros[:pad])
	}
	began := time.Now()
	_, err = f.file.WriteVAt(c.bufs, base)
	clear(c.bufs)
	if err != nil {
		return 0, l.fail("write", err)
	}
	started := time.Now()
	if err := f.file.Sync(); err != nil {
		return 0, l.fail("fsync", err)
	}
	ended := time.Now()
	l.opts.Scheduler.Waited(began)
	l.commits.note(ended, ended.Sub(began))
	l.speed.note(at-base, ended.Sub(began))
	c.limit.wrote(at-base, len(c.batch), ended.Sub(began))
	l.metrics.fsyncSeconds.Observe(ended.Sub(started).Seconds())
	l.metrics.fsyncs.Inc()
	l.metrics.bytes.Add(float64(at - base))
	l.metrics.batchEntries.Observe(float64(c.count))
	c.noteUsage(started.Sub(began))
	return at, nil
}

// answer tells callers, and recycles what has no caller.
func answer(reqs []*request, err error) {
	for _, r := range reqs {
		switch r.op {
		case opAppend, opValue, opDrop:
			r.done <- err
		default:
			r.recycle()
		}
	}
}

// applyLocked brings a durable request into memory; its first frame is at off.
func (l *Log) applyLocked(r *request, seq uint64, off int64) (next int64) {
	g := r.group
	switch r.op {
	case opDrop:
		l.dropLocked(g)
	case opRemove:
		g.queued--
	}
	for _, u := range r.unpins {
		l.unpinLocked(u)
	}
	for i, part := range r.parts {
		off += part.padding
		p := place{seq: seq, off: uint32(off), size: uint32(frameHead + len(part.data) + len(part.ext))}
		off += int64(p.size)
		switch r.op {
		case opAppend:
			log := *r.logs[i]
			trimEmpty(&log)
			g.appendLocked(log.Index, log.Term, p)
			l.pinLocked(p)
			l.tail.push(g, &log, stored)
			g.pass = false
			l.noteEntryLocked(g, r.logs[i], seq)
		case opAhead:
			l.caughtUpLocked(g, r.logs[i].Index, p)
			l.noteEntryLocked(g, r.logs[i], seq)
		case opValue:
			head := r.headers[i*frameHead:]
			l.pinLocked(p)
			l.unpinPlaceLocked(g.setLocked(Kind(head[4]), le.Uint64(head[40:]), part.data, part.ext, p))
		case opForward:
			l.movedLocked(r.copies[i], part, p)
		}
	}
	return off
}

// dropLocked forgets all of a group.
func (l *Log) dropLocked(g *Group) {
	l.tail.dropFirst(g, len(g.slots))
	for _, s := range g.slots {
		l.unpinPlaceLocked(place{seq: s.seq, off: s.off, size: s.size})
	}
	for _, v := range g.stable {
		l.unpinPlaceLocked(v.place)
	}
	l.unpinPlaceLocked(g.vote.place)
	g.first, g.slots, g.recent, g.stable, g.vote, g.term = 0, nil, nil, nil, value{}, 0
}

// end closes the log in an orderly way with an empty batch, so that the batch
// before it can't be taken for a torn one. Its fsync covers the seal too.
func (c *committer) end() {
	c.seal(farSeal)
	if c.failed() || c.room() < 0 {
		return
	}
	c.batch = append(c.batch, newRequest(nil, opEnd))
	_ = c.flush() // fail has reported it
}

// awaitNextLocked waits for a next file. An error that wraps ENOSPC says that there is
// none and that r may not use the reserve.
func (l *Log) awaitNextLocked(r *request) error {
	for l.next == nil && l.fatal == nil {
		if l.noSpace == nil {
			l.work.Wait()
			continue
		}
		if time.Since(l.noSince) >= retryAfter {
			l.noSpace = nil
			l.prepare.Signal()
			continue
		}
		if l.reserve != nil && r.privileged() && r.size <= l.opts.reserveSize()-dataOffset-batchHead {
			break
		}
		l.refused = time.Now()
		return l.noSpace
	}
	return l.fatal
}

// Refuses says whether the disk is so full that appends fail: one did a moment ago, or
// a small one would. It has the preparer look for space again; until that finds some, the
// disk is as full as it was for the committer, which would else copy into what is kept for
// votes. Once the reserve is released, only entries without data count: they have room of their
// own, and one group's refused records must not keep all groups from electing leaders.
func (l *Log) Refuses() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.next != nil || l.down {
		return false
	}
	if l.noSpace != nil && time.Since(l.noSince) >= retryAfter {
		l.again = true
		l.prepare.Signal()
	}
	f := l.files[len(l.files)-1]
	if l.reserveReleased && l.reserve == nil {
		return f.size-f.end-l.keptLocked()/2 < l.opts.kept()/smallAppend
	}
	return time.Since(l.refused) < refusalCounts || f.size-f.end-l.keptLocked() < l.opts.kept()/smallAppend
}

// advance moves on to the next file, or to the reserve. If r has room and was kept from
// it for want of a next file, it is enough that there is one.
func (c *committer) advance(r *request) error {
	l := c.log
	l.mu.Lock()
	if err := l.awaitNextLocked(r); err != nil || c.room() >= r.size {
		l.mu.Unlock()
		return err
	}
	f, reserve := l.next, l.reserve
	if f != nil {
		l.next, l.noSpace, reserve = nil, nil, nil
		if f.size > l.opts.FileSize {
			l.extra = 0
		}
	} else {
		l.reserve = nil
		f = &logFile{file: reserve.file, size: l.opts.reserveSize(), path: l.path(c.file.seq + 1)}
		f.seq = c.file.seq + 1
	}
	f.end = dataOffset
	l.files = append(l.files, f)
	l.mu.Unlock()
	c.decideCloning() // before the preparer makes the next file

	if reserve != nil {
		l.opts.Logger.Warn("disk is full: the write-ahead log continues in its reserve", "file", f.path)
		born, err := l.name(reserve, f.seq)
		if err == nil {
			err = l.mustEnd(f.seq)
		}
		if err != nil {
			return l.fail("begin the reserve file", err)
		}
		f.salt = born.salt
	}
	c.durable = link{seq: c.file.seq, end: c.file.end} // no batch has said so of an empty file
	began := time.Now()
	_, err := f.file.WriteAt(encodeLink(f.life, c.durable), linkOffset)
	if err == nil {
		err = f.file.Sync()
	}
	if err != nil {
		return l.fail("begin the next file", err)
	}
	l.speed.small.NoteLoaded(time.Since(began)) // under heavy load, this is the only small write
	l.Resize()
	l.mu.Lock()
	f.begun = true
	l.prepare.Signal()
	half := l.usedLocked() > l.opts.SizeLimit/2
	l.mu.Unlock()
	if half {
		l.pressure()
	}
	c.file, c.forward = f, true
	return nil
}

// advanceOversized moves on to a file that is made for a request larger than a log file.
// A file that was prepared before is left empty.
func (c *committer) advanceOversized(r *request) error {
	l := c.log
	want := func(extra int64) {
		l.mu.Lock()
		defer l.mu.Unlock()
		l.extra = extra
	}
	defer want(0)
	for c.room() < r.size {
		want(roundToPage(r.size))
		if err := c.advance(r); err != nil {
			return err
		}
	}
	return nil
}

// keptLocked is what appends leave of the current file for votes and terms, which raft
// can't do without: its end is the reserve while there is no other, nor a next file.
func (l *Log) keptLocked() int64 {
	if l.next != nil || l.reserve != nil {
		return 0
	}
	return l.voteRoomLocked()
}

// voteRoomLocked shrinks to several elections of each group once the reserve is released.
func (l *Log) voteRoomLocked() int64 {
	if l.reserveReleased {
		return min(l.opts.kept(), l.opts.reserveSize()/6+int64(len(l.groups))*(3<<10))
	}
	return l.opts.kept()
}

// roomLocked says whether a truncation may go ahead: the append that follows it
// must not fail for want of space.
func (l *Log) roomLocked() error {
	f := l.files[len(l.files)-1]
	if l.next != nil || l.noSpace == nil || f.size-f.end >= min(lowRoom, l.opts.maxRequest()) {
		return nil
	}
	return l.noSpace
}
