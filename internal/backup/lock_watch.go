package backup

import (
	"context"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"time"

	"github.com/raftsman/raftsman/internal/base/pace"
)

// lockPoll is the pause between two listings of the locks.
const lockPoll = time.Second

var lockName = regexp.MustCompile(`^` + locksPrefix + `(` + pruning + `|\d{8}T\d{6}\.\d{3}Z)-[a-z2-7]+$`)

// sighting is what a lockWatch knows about one lock.
type sighting struct {
	subject string
	bytes   int64
	since   time.Time // when it was first seen with this length
	renewed bool      // its length has changed
	expired bool      // or released
}

// lockWatch follows the locks of other commands. It is for one goroutine.
type lockWatch struct {
	place  Place
	note   func(string)
	seen   map[string]sighting // by name, as of the last listing
	failed error               // why the last awaitPrunes could not list them
}

// look lists the locks.
func (w *lockWatch) look(ctx context.Context) error {
	began, now := time.Now(), make(map[string]sighting)
	err := w.place.List(ctx, locksPrefix, func(name string, bytes int64) error {
		if match := lockName.FindStringSubmatch(name); match != nil {
			s, known := w.seen[name]
			if !known || s.bytes != bytes {
				s = sighting{subject: match[1], bytes: bytes, since: time.Now(), renewed: known}
			}
			s.expired = bytes == 0 || began.Sub(s.since) >= lockExpiry
			now[name] = s
		}
		return nil
	})
	if err == nil {
		w.seen = now
	}
	return err
}

// has reports whether a lock that has not expired meets a condition.
func (w *lockWatch) has(condition func(sighting) bool) bool {
	for _, s := range w.seen {
		if !s.expired && condition(s) {
			return true
		}
	}
	return false
}

func (w *lockWatch) hasOtherPrune(own string) bool {
	for name, s := range w.seen {
		if name != own && !s.expired && s.subject == pruning {
			return true
		}
	}
	return false
}

// waitWhile lists the locks until none meets the condition.
func (w *lockWatch) waitWhile(ctx context.Context, why string, condition func(sighting) bool) error {
	for first := true; ; first = false {
		if err := w.look(ctx); err != nil || !w.has(condition) {
			return err
		}
		if first {
			w.note(fmt.Sprintf("%s; the lock of a killed command expires in %v", why, lockExpiry))
		}
		if err := pace.Sleep(ctx, lockPoll); err != nil {
			return err
		}
	}
}

// awaitPrunes returns when no prune is known to run. It fails only if ctx ends.
func (w *lockWatch) awaitPrunes(ctx context.Context) error {
	isPrune := func(s sighting) bool { return s.subject == pruning }
	w.failed = w.waitWhile(ctx, "waiting for backup prune to finish", isPrune)
	w.removeExpired(ctx, isPrune)
	return ctx.Err()
}

// inUse returns the ids of the backups that a running command writes or reads.
func (w *lockWatch) inUse(ctx context.Context) (map[string]bool, error) {
	err := w.waitWhile(ctx, "checking whether another command still uses a backup", func(s sighting) bool { return s.subject != pruning && !s.renewed })
	if err != nil {
		return nil, err
	}
	ids := make(map[string]bool)
	for _, s := range w.seen {
		if !s.expired && s.subject != pruning {
			ids[s.subject] = true
		}
	}
	return ids, nil
}

// removeExpired spares later commands the wait, where deletions are allowed. A holder that was only
// stalled writes its lock again.
func (w *lockWatch) removeExpired(ctx context.Context, which func(sighting) bool) {
	for _, name := range slices.Sorted(maps.Keys(w.seen)) {
		if s := w.seen[name]; s.expired && which(s) && w.place.Delete(ctx, name) != nil {
			return
		}
	}
}
