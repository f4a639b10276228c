package torture

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"strings"
	"sync"
	"time"

	"github.com/raftsman/raftsman/internal/storage/objstore"
	"github.com/raftsman/raftsman/internal/storage/objstore/faulty"
	"github.com/raftsman/raftsman/internal/storage/vfs"
)

// Store is the tiered storage of a Site. It has one fault at a time, which outlasts the nemesis's
// turn, so that other faults and the operator's steps meet it.
type Store struct {
	Objects objstore.Store // no fault affects it

	kinds []storeFault
	set   func(faulty.Faults) error
	end   func() error // of the current fault, or nil; belongs to the nemesis
}

type storeFault struct {
	name   string
	faults faulty.Faults
}

var storeFaults = []storeFault{
	{"store-down", faulty.Faults{Down: true}},
	{"store-slow", faulty.Faults{Delay: 2 * time.Second}},
	{"store-hang", faulty.Faults{Hang: true}},
	{"store-lost-reply", faulty.Faults{FailAfter: true}},
	{"store-late", faulty.Faults{Late: true}},
	{"store-truncate", faulty.Faults{Truncate: true}},
	{"store-bit-flip", faulty.Faults{Flip: true}},
}

// NewStore creates a store in a directory. It also returns what nodes in this process must use.
func NewStore(fsys vfs.FS, dir string) (*Store, objstore.Store, error) {
	objects := objstore.Dir(fsys, dir)
	wrapped := faulty.Wrap(objects)
	return &Store{Objects: objects, kinds: storeFaults, set: func(f faulty.Faults) error {
		wrapped.Set(f)
		return wrapped.Land(context.Background())
	}}, wrapped, fsys.MkdirAll(dir)
}

// newLinkedStore creates a store for other processes, which use the path link. Its only fault points
// the link at itself, so that every access fails.
func newLinkedStore(link string) (*Store, error) {
	dir := link + "-objects"
	s := &Store{Objects: objstore.Dir(vfs.OS, dir), kinds: storeFaults[:1], set: func(f faulty.Faults) error {
		target := dir
		if f.Down {
			target = link
		}
		return errors.Join(os.Symlink(target, link+".new"), os.Rename(link+".new", link))
	}}
	return s, errors.Join(vfs.OS.MkdirAll(dir), s.set(faulty.Faults{}))
}

// Heal ends the current fault, and lets late requests take effect. s may be nil.
func (s *Store) Heal() error {
	if s == nil || s.end == nil {
		return nil
	}
	return s.end()
}

// faults returns the store's faults, which last up to longest.
func (s *Store) faults(longest time.Duration) (all []fault) {
	for _, kind := range s.kinds {
		all = append(all, fault{name: kind.name, begin: func(_ context.Context, rnd *rand.Rand) (string, func() error, error) {
			f, d := kind.faults, time.Duration(rnd.Int64N(int64(longest))).Round(time.Millisecond)
			if len(s.kinds) > 1 {
				f.Suffix = []string{"", ".log", ".index"}[rnd.IntN(3)]
			}
			if err := errors.Join(s.Heal(), s.set(f)); err != nil {
				return "", nil, err
			}
			end := sync.OnceValue(func() error { return s.set(faulty.Faults{}) })
			timer := time.AfterFunc(d, func() { _ = end() }) // Heal returns the error
			s.end = func() error {
				timer.Stop()
				return end()
			}
			return fmt.Sprintf("of *%s for up to %s", f.Suffix, d), nil, nil
		}})
	}
	return all
}

// countSegments lists the store at an interval until stop is called. It misses a segment that is
// deleted within that time.
func (s *Store) countSegments(ctx context.Context, every time.Duration) (stop func() (uploaded, deleted int)) {
	var uploaded int
	var present map[string]bool
	list := func() {
		now, added := make(map[string]bool, len(present)), 0
		err := s.Objects.List(ctx, "", func(name string, _ int64) error {
			if strings.HasSuffix(name, ".log") {
				if now[name] = true; !present[name] {
					added++
				}
			}
			return nil
		})
		if err == nil {
			uploaded, present = uploaded+added, now
		}
	}
	counting, cancel := context.WithCancel(ctx)
	var wg sync.WaitGroup
	wg.Go(func() {
		for wait(counting, every) {
			list()
		}
		list()
	})
	return func() (int, int) {
		cancel()
		wg.Wait()
		return uploaded, uploaded - len(present)
	}
}
