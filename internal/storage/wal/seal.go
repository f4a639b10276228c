package wal

import (
	"errors"
	"syscall"
	"time"
)

// Only a later batch header proves that a bad batch is corrupt and not torn. A seal is such a header
// for the last batch: an empty batch beyond the log's end, where only source.later looks. It is not
// part of the log, so the next batches overwrite it. It stays true if they do not, and it needs no
// fsync, because a log without it is valid too.

// sealAfter is how long the log is idle before it is sealed. It is no round number, so that periodic
// appends do not keep waiting for that write.
const sealAfter = 700 * time.Millisecond

// The least distances between the log's end and a seal.
const (
	// nearSeal prefers the last batch's page, which the next direct write would otherwise have to read.
	nearSeal = 1
	// farSeal lets the seal survive the loss of that page.
	farSeal = pageSize
)

// noteIdle is called by the committer's timer.
func (c *committer) noteIdle() {
	c.log.mu.Lock()
	defer c.log.mu.Unlock()
	c.sealDue = true
	c.log.work.Signal()
}

// awaitWorkLocked returns when there is work or the log is closed. It seals an idle log meanwhile.
func (c *committer) awaitWorkLocked() {
	for l := c.log; !l.closed && !l.workLocked(); {
		if !c.sealDue {
			l.work.Wait()
			continue
		}
		c.sealDue, l.syncing = false, true
		l.progressed()
		l.mu.Unlock()
		c.seal(nearSeal)
		l.mu.Lock()
		l.syncing = false
	}
}

// seal writes a seal at the end of a page. If the file has no room for that, it begins the next file,
// whose link proves the same. It does not wait for space.
func (c *committer) seal(distance int64) {
	l, f := c.log, c.file
	l.mu.Lock()
	hasNext := l.next != nil
	l.mu.Unlock()
	switch to := roundToPage(f.end + distance + batchHead); {
	case f.end == dataOffset || c.failed():
	case to <= f.size:
		b := make([]byte, to-f.end)
		batchHeader{length: batchHead, durable: c.durable}.encode(b[len(b)-batchHead:], &c.sum, f.life, to-batchHead)
		if _, err := f.file.(patientFile).File.WriteVAt([][]byte{b}, f.end); err != nil && !errors.Is(err, syscall.ENOSPC) {
			_ = l.fail("write", err) // later calls return it
		}
	case hasNext:
		_ = c.advance(&request{size: c.room() + 1}) // with a next file, any error is fatal and was reported
	}
}
