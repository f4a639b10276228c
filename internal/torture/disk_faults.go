package torture

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/raftsman/raftsman/internal/replica/integrity"
	"github.com/raftsman/raftsman/internal/storage/vfs"
	"github.com/raftsman/raftsman/internal/torture/history"
)

// Disk is what a node has stored, while the node is down.
type Disk struct {
	FS  vfs.FS
	Dir string
}

// shutter is a target that can end a node in order, so that its disk can be harmed; up
// starts the node again.
type shutter interface {
	shut(rnd *rand.Rand) (d Disk, what string, up func() error, err error)
}

// diskFaults harm what a node has stored. A record may then be on a bare majority less
// one, so that they wait until everything is in sync, and for each other.
func (r *run) diskFaults(t shutter) (all []fault) {
	for _, harm := range []struct {
		name string
		do   func(Disk, *rand.Rand) (string, error)
	}{
		{"wipe", func(d Disk, _ *rand.Rand) (string, error) { return "the directory", d.FS.RemoveAll(d.Dir) }},
		{"bit-flip", func(d Disk, rnd *rand.Rand) (string, error) { return flip(d, rnd, func(string) bool { return true }) }},
		{"segment-flip", func(d Disk, rnd *rand.Rand) (string, error) { return flip(d, rnd, isSegment) }},
		{"truncate", truncate},
	} {
		all = append(all, fault{name: harm.name, alone: true, begin: func(ctx context.Context, rnd *rand.Rand) (string, func() error, error) {
			return r.harm(ctx, t, rnd, harm.do)
		}})
	}
	return all
}

// harm ends a node in order, harms its directory, and starts it again.
func (r *run) harm(ctx context.Context, t shutter, rnd *rand.Rand, do func(Disk, *rand.Rand) (string, error)) (string, func() error, error) {
	if r.target.size() < 3 || r.whole(ctx) != nil {
		return "", nil, ErrNotNow
	}
	disk, what, up, err := t.shut(rnd)
	if err != nil {
		return "", nil, err
	}
	harmed, err := do(disk, rnd)
	if err != nil {
		return "", nil, errors.Join(err, up())
	}
	return fmt.Sprintf("%s of %s", harmed, what), func() error {
		if err := up(); err != nil {
			return err
		}
		// What a checksum proves damaged is mended as an operator would have it done.
		var found []integrity.Difference
		_ = r.until(ctx, 20*time.Second, func() error {
			differences, err := r.compare(ctx, true)
			if err != nil {
				return err
			}
			if found = differences; len(found) > 0 {
				return errors.New("corrupt still")
			}
			return nil
		})
		// Nobody can mend a divergence, and the records may be deleted before the last comparison.
		found = slices.DeleteFunc(found, func(d integrity.Difference) bool { return d.Kind != integrity.KindDivergence })
		if len(found) > 0 {
			r.hist.End(r.hist.Begin(history.Event{Op: history.Verify}), differ(found))
		}
		return nil
	}, nil
}

// whole says what is not in sync.
func (r *run) whole(ctx context.Context) error {
	placed, err := r.placed(ctx)
	if err != nil {
		return err
	}
	for _, p := range placed {
		if p.Leader <= 0 || p.Moving || len(p.InSync) < len(p.Replicas) {
			return fmt.Errorf("%s: leader %d, replicas %v, in sync %v, moving %t", p.TP(), p.Leader, p.Replicas, p.InSync, p.Moving)
		}
	}
	return nil
}

// file chooses a file that holds something: first its kind, since there are many
// segments and few others, then one of them.
func file(d Disk, rnd *rand.Rand, wanted func(kind string) bool) (path string, size int64, err error) {
	type found struct {
		path string
		size int64
	}
	kinds := make(map[string][]found)
	var walk func(dir string) error
	walk = func(dir string) error {
		names, err := d.FS.List(dir)
		if err != nil {
			return err
		}
		for _, name := range names {
			at := vfs.Join(dir, name)
			info, err := d.FS.Stat(at)
			switch {
			case err != nil:
				return err
			case info.IsDir() && (strings.HasPrefix(name, "damaged") || name == "staged"):
				// kept for people, or not in use yet
			case dir == d.Dir && (name == "security" || strings.HasPrefix(name, "wal-dir.") || strings.HasPrefix(name, "audit.log")):
				// files that an operator has to replace, and a log that no node reads
			case info.IsDir():
				if err := walk(at); err != nil {
					return err
				}
			case info.Size() > 0:
				kind := filepath.Ext(name)
				if kind == ".json" || kind == "" {
					kind = name
				}
				if kind != "LOCK" && kind != ".tmp" && wanted(kind) {
					kinds[kind] = append(kinds[kind], found{at, info.Size()})
				}
			}
		}
		return nil
	}
	if err := walk(d.Dir); err != nil {
		return "", 0, err
	}
	if len(kinds) == 0 {
		return "", 0, ErrNotNow
	}
	names := slices.Sorted(maps.Keys(kinds))
	all := kinds[names[rnd.IntN(len(names))]]
	f := all[rnd.IntN(len(all))]
	return f.path, f.size, nil
}

func isSegment(kind string) bool { return kind == ".log" }

// flip flips a bit in a file.
func flip(d Disk, rnd *rand.Rand, wanted func(kind string) bool) (what string, err error) {
	path, size, err := file(d, rnd, wanted)
	if err != nil {
		return "", err
	}
	f, err := d.FS.OpenWrite(path)
	if err != nil {
		return "", err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	at, b := rnd.Int64N(size), make([]byte, 1)
	if _, err := f.ReadAt(b, at); err != nil {
		return "", err
	}
	b[0] ^= 1 << rnd.IntN(8)
	_, err = f.WriteAt(b, at)
	return fmt.Sprintf("byte %d of %s", at, path), errors.Join(err, f.Sync())
}

// truncate cuts the end of a segment off.
func truncate(d Disk, rnd *rand.Rand) (what string, err error) {
	path, size, err := file(d, rnd, isSegment)
	if err != nil {
		return "", err
	}
	f, err := d.FS.OpenWrite(path)
	if err != nil {
		return "", err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	to := rnd.Int64N(size)
	return fmt.Sprintf("%d of %d bytes of %s", size-to, size, path), errors.Join(f.Truncate(to), f.Sync())
}
