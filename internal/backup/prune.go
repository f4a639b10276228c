package backup

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/raftsman/raftsman/internal/base/pace"
	"github.com/raftsman/raftsman/internal/base/units"
)

const (
	// pruneBatchFiles is how many files are deleted between two checks for new backups.
	pruneBatchFiles = 256
	// maxIdleRounds is how often a prune may lose its lock without having removed anything. Then it
	// treats the lock as unwritable: a volume may have room for the lock, but not for its renewal.
	maxIdleRounds = 3
	// maxClockLead is how far this machine's clock may be ahead of a file server's. S3 has the same limit.
	maxClockLead = 15 * time.Minute
)

var (
	errNewBackup  = errors.New("a backup has begun or ended meanwhile")
	errLockLost   = errors.New("prune could not renew its lock in time")
	errOtherPrune = errors.New("another prune has taken a lock")
)

// Pruned is what Prune has done, or would do in a dry run.
type Pruned struct {
	DryRun  bool       `json:"dry_run"`
	Backups []Decision `json:"backups"`
	Files   int        `json:"removed_files"`
	Bytes   int64      `json:"removed_bytes"`
	// HeldBytes are in no kept manifest, but stay because a running or interrupted backup may use them.
	HeldBytes int64 `json:"held_bytes"`
}

// Prune removes the backups that opts do not keep, and the files that no kept backup needs. It reads
// no records and needs no free space. If it is interrupted, every listed backup is intact, and the
// next call removes the rest.
func Prune(ctx context.Context, place Place, opts PruneOptions) (Pruned, error) {
	if opts.Note == nil {
		opts.Note = func(string) {}
	}
	p := pruner{place: place, opts: opts, locks: lockWatch{place: place, note: opts.Note}, done: Pruned{DryRun: opts.DryRun}}
	p.opts.full = hasLessFree(place, opts.MinFree)
	for {
		before := p.done.Files
		err := p.round(ctx)
		p.lock.release(ctx)
		p.lock = nil
		switch {
		case errors.Is(err, errOtherPrune): // both may have yielded, so the pause is random
			if err := pace.Sleep(ctx, pace.Jitter(lockRenewal)); err != nil {
				return p.done, err
			}
		case !errors.Is(err, errLockLost):
			return p.done, err
		case p.done.Files == before:
			p.idle++
		}
	}
}

// pruner is one call of Prune.
type pruner struct {
	place  Place
	opts   PruneOptions
	locks  lockWatch
	lock   *lock
	done   Pruned
	idle   int  // rounds that have removed nothing
	warned bool // that the user may not delete the files of a dry run
}

func (p *pruner) takeLock(ctx context.Context) (err error) {
	if p.idle >= maxIdleRounds {
		return errLockLost
	}
	p.lock, err = takeLock(ctx, p.place, pruning)
	return err
}

// round surveys the place and acts on that, for as long as one lock lasts.
func (p *pruner) round(ctx context.Context) error {
	// Before the lock, which must not be written to a wrong location.
	if all, err := List(ctx, p.place); err != nil {
		return err
	} else if len(all) == 0 {
		return noBackup(p.place)
	}
	if err := p.begin(ctx); err != nil {
		return err
	}
	s, err := takeSurvey(ctx, p.place, p.opts)
	if errors.As(err, new(*DamageError)) && !p.opts.DryRun {
		_, _ = Describe(ctx, p.place) // it records the corruption, and err is what the user must see
	}
	if err != nil {
		return err
	}
	p.record(s)
	// Plans go first, since one without its manifest would look like an interrupted backup.
	for _, kind := range []fileKind{planFile, manifestFile, dataFile, partFile, findingFile, temporaryFile} {
		if err := p.remove(ctx, s.garbage[kind]); err != nil {
			return err
		}
	}
	return p.removeReusable(ctx, s)
}

// begin takes the lock if it can be written, and finds out which backups are in use.
func (p *pruner) begin(ctx context.Context) (err error) {
	if !p.opts.DryRun {
		if err := p.locks.awaitPrunes(ctx); err != nil {
			return err
		}
		if err := p.takeLock(ctx); err != nil {
			p.opts.Note(fmt.Sprintf("pruning without a lock until one can be written, so start no backup meanwhile: %v", err))
		} else if now, ok := modTime(p.place, locksPrefix); ok && p.opts.Now.Sub(now) > maxClockLead {
			p.opts.Note(fmt.Sprintf("this machine's clock is %v ahead of the file system's, which decides the age of backups instead", units.Span(p.opts.Now.Sub(now))))
			p.opts.Now = now
		}
	}
	if p.opts.inUse, err = p.locks.inUse(ctx); err == nil {
		err = p.checkOwnLock()
	}
	if errors.Is(err, errLockLost) || errors.Is(err, errOtherPrune) {
		return err
	}
	if err != nil {
		p.opts.inUse = nil
		p.opts.Note(fmt.Sprintf("cannot check which backups are in use, so incomplete ones count as running: %v", err))
	} else if !p.opts.DryRun {
		p.locks.removeExpired(ctx, func(sighting) bool { return true })
	}
	return ctx.Err()
}

// checkOwnLock fails if the last listing of the locks is evidently incomplete, or shows another prune.
func (p *pruner) checkOwnLock() error {
	switch {
	case p.lock.lost():
		return errLockLost
	case p.lock != nil && p.locks.seen[p.lock.name].subject == "":
		return notListed(p.place, p.lock.name)
	case p.lock != nil && p.locks.hasOtherPrune(p.lock.name):
		return errOtherPrune
	}
	return nil
}

// record reports a survey's decisions, after those about backups that earlier rounds have removed.
func (p *pruner) record(s *survey) {
	gone := slices.DeleteFunc(p.done.Backups, func(d Decision) bool {
		return slices.ContainsFunc(s.decisions, func(now Decision) bool { return now.ID == d.ID })
	})
	p.done.Backups, p.done.HeldBytes = append(gone, s.decisions...), s.heldBytes
}

// remove deletes and counts files. It starts no deletion after the lock is lost.
func (p *pruner) remove(ctx context.Context, files []file) error {
	if p.opts.DryRun && !p.warned {
		if err := checkRemovable(p.place, files); err != nil {
			p.warned = true
			p.opts.Note(fmt.Sprintf("warning: prune would fail: %v; run it as a user who may write there", err))
		}
	}
	var mu sync.Mutex
	return inParallel(files, func(_ int, f file) (err error) {
		switch {
		case p.opts.DryRun:
		case p.lock.lost():
			err = errLockLost
		case f.kind == temporaryFile:
			err = storeOf(p.place).Delete(ctx, f.name)
		default:
			err = p.place.Delete(ctx, f.name)
		}
		mu.Lock()
		defer mu.Unlock()
		if err == nil {
			p.done.Files++
			p.done.Bytes += f.bytes
		}
		return err
	})
}

// removeReusable deletes the files that a backup could adopt, until one begins. Older releases take
// no lock, but all of them store a plan before they list objects.
func (p *pruner) removeReusable(ctx context.Context, s *survey) error {
	var batches [][]file
	for _, kind := range []fileKind{temporaryFile, partFile, dataFile} { // no part may outlast its data
		batches = slices.AppendSeq(batches, slices.Chunk(s.reusable[kind], pruneBatchFiles))
	}
	if p.opts.DryRun {
		return p.remove(ctx, slices.Concat(batches...))
	}
	var err error
	before := p.done.Files
	for len(batches) > 0 && err == nil {
		if p.lock == nil {
			_ = p.takeLock(ctx) // there may be room now
		}
		// No backup waits for a prune without a lock, so each deletion must directly follow a check.
		if next := batches[0]; p.lock == nil && len(next) > parallelCalls {
			batches = slices.Replace(batches, 0, 1, next[:parallelCalls], next[parallelCalls:])
		}
		if err = p.checkUnchanged(ctx, s); err == nil {
			err, batches = p.remove(ctx, batches[0]), batches[1:]
		}
	}
	if errors.Is(err, errNewBackup) {
		err = nil
		for _, f := range slices.Concat(batches...) {
			p.done.HeldBytes += f.bytes
		}
	}
	if p.done.Files > before {
		if failed := p.checkNewBackups(ctx, s); failed != nil {
			return failed
		}
	}
	return err
}

// checkUnchanged returns errNewBackup if a backup has begun, resumed or ended since the survey.
func (p *pruner) checkUnchanged(ctx context.Context, s *survey) error {
	if p.opts.inUse != nil {
		if err := errors.Join(p.locks.look(ctx), p.checkOwnLock()); err != nil {
			return err
		}
		if p.locks.has(func(l sighting) bool { return s.stopped[l.subject] }) {
			return errNewBackup
		}
	}
	added, err := s.addedDocuments(ctx)
	for _, f := range added {
		if f.describesBackup() || s.stopped[f.owner] {
			return errNewBackup
		}
	}
	return err
}

// checkNewBackups reports the backups that did not wait for the lock, and may have adopted a deleted object.
func (p *pruner) checkNewBackups(ctx context.Context, s *survey) error {
	added, err := s.addedDocuments(ctx)
	if err != nil {
		return err
	}
	all, err := readBackups(ctx, p.place, added)
	if err != nil {
		return err
	}
	for _, m := range all {
		if !m.Complete() {
			if !m.Locked {
				p.opts.Note(fmt.Sprintf("backup %s began without a lock while objects were deleted: run raftsman backup verify when it is complete", m.ID))
			}
			continue
		}
		stored, err := readContents(ctx, p.place, &m)
		if err == nil {
			err = stored.check(ctx, p.place)
		}
		if err != nil {
			return fmt.Errorf("check backup %s, which was made during this prune: %w; back up again, and run raftsman backup verify --id %s", m.ID, err, m.ID)
		}
	}
	return nil
}
