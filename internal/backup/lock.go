package backup

import (
	"context"
	"crypto/rand"
	"strings"
	"sync"
	"time"

	"github.com/raftsman/raftsman/internal/base/pace"
)

const (
	locksPrefix = "locks/"
	// pruning is the subject of a prune's lock. Any other subject is the id of a backup in use.
	pruning = "prune"

	// A holder renews its lock after lockRenewal, and relies on it for lockValidity from the start of
	// the write. Others ignore it once they have seen no change for lockExpiry.
	lockRenewal, lockValidity, lockExpiry = 3 * time.Second, 10 * time.Second, 15 * time.Second
	// maxLockBytes is the length after which that of a lock returns to 1.
	maxLockBytes = 256
)

// lock announces a running command. Each renewal changes the object's length, so a listing shows
// that the holder is alive, and no clocks are compared. An empty object is a released lock.
// A nil *lock is one that could not be written.
type lock struct {
	place    Place
	name     string
	writes   int // only the renewing goroutine uses it
	stop     context.CancelFunc
	renewing sync.WaitGroup

	mu      sync.Mutex
	renewed time.Time // when the last successful write began
	lapsed  bool      // others may have ignored the lock at some time
}

// takeLock writes a lock and renews it until release. It does not look at other locks. It waits
// for a slow store as long as any other write does, so the lock may count as lost from the start.
func takeLock(ctx context.Context, place Place, subject string) (*lock, error) {
	makeLocksDirectory(place)
	return startLock(ctx, place, subject, (*lock).write)
}

func startLock(ctx context.Context, place Place, subject string, firstWrite func(*lock, context.Context) error) (*lock, error) {
	l := &lock{place: place, name: locksPrefix + subject + "-" + strings.ToLower(rand.Text()), renewed: time.Now()}
	if err := firstWrite(l, ctx); err != nil {
		return nil, err
	}
	ctx, l.stop = context.WithCancel(ctx)
	l.renewing.Go(func() {
		for pace.Sleep(ctx, lockRenewal) == nil {
			_ = l.writeInTime(ctx) // lost reports the consequence
		}
	})
	return l, nil
}

func (l *lock) writeInTime(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, lockValidity)
	defer cancel()
	return l.write(ctx)
}

func (l *lock) write(ctx context.Context) error {
	began, content := time.Now(), make([]byte, 1+l.writes%maxLockBytes)
	l.writes++
	if err := l.place.Put(ctx, l.name, content); err != nil {
		return err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.lapsed, l.renewed = l.lostLocked(), began
	return nil
}

// lost reports whether the lock was taken and has not been held without a break since.
func (l *lock) lost() bool {
	if l == nil {
		return false
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.lostLocked()
}

func (l *lock) lostLocked() bool {
	// The monotonic clock stands still while the machine is suspended.
	return l.lapsed || max(time.Since(l.renewed), time.Since(l.renewed.Round(0))) > lockValidity
}

// release removes the lock, even if ctx has ended. If that fails, the lock expires.
func (l *lock) release(ctx context.Context) {
	if l == nil {
		return
	}
	l.stop()
	l.renewing.Wait()
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), lockRenewal)
	defer cancel()
	if l.place.Delete(ctx, l.name) != nil { // the credentials may only allow writes
		_ = l.place.Put(ctx, l.name, nil)
	}
}

// lockForReading protects a backup from prunes that begin later, if the place can be written.
func lockForReading(ctx context.Context, place Place, id string) *lock {
	// A verification leaves no directory behind.
	if _, ok := modTime(place, locksPrefix); !ok && directoryOf(place) != "" {
		return nil
	}
	l, _ := startLock(ctx, place, id, (*lock).writeInTime) // a restore must not wait for a store that only reads
	return l
}
