package backup

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"strings"
	"time"

	"github.com/raftsman/raftsman/internal/storage/objstore"
)

// A batch of reusable objects ends at either limit. It is held in memory.
const pruneBatchBytes, pruneBatchFiles = 128 << 20, 256

var errNewBackup = errors.New("a backup has begun or ended meanwhile")

// Pruned is what Prune has done, or would do in a dry run.
type Pruned struct {
	DryRun  bool       `json:"dry_run"`
	Backups []Decision `json:"backups"`
	Files   int        `json:"removed_files"`
	Bytes   int64      `json:"removed_bytes"`
	// HeldBytes are in no kept manifest, but stay because a running or interrupted backup may use them.
	HeldBytes int64 `json:"held_bytes"`
}

func (p *Pruned) count(files []file) {
	p.Files += len(files)
	p.Bytes += totalBytes(files)
}

func totalBytes(files []file) (n int64) {
	for _, f := range files {
		n += f.bytes
	}
	return n
}

// Prune removes the backups that opts do not keep, and the files that no kept backup needs. If it
// is interrupted, every listed backup is whole, and the next call removes the rest.
func Prune(ctx context.Context, place Place, opts PruneOptions) (Pruned, error) {
	s, err := takeSurvey(ctx, place, opts)
	if err != nil {
		return Pruned{}, err
	}
	// Listed first, so that those count too that go with their objects.
	temporary, err := halfWritten(ctx, storeOf(place), opts.Now.Add(-opts.AbandonedAfter))
	if err != nil {
		return Pruned{}, err
	}
	done := Pruned{DryRun: opts.DryRun, Backups: s.decisions, HeldBytes: s.heldBytes}
	remove := func(from Place, files []file) error {
		done.count(files)
		if opts.DryRun {
			return nil
		}
		return deleteFiles(ctx, from, files)
	}
	// Plans go first, since one without its manifest would look like an interrupted backup.
	for _, kind := range []fileKind{planFile, manifestFile, dataFile, partFile} {
		if err := remove(place, s.garbage[kind]); err != nil {
			return done, err
		}
	}
	var left []file
	if !opts.DryRun {
		if left, err = s.deleteReusable(ctx); err != nil && !errors.Is(err, errNewBackup) {
			return done, err
		}
	}
	done.count(s.reusable[:len(s.reusable)-len(left)])
	done.HeldBytes += totalBytes(left)
	err = remove(storeOf(place), temporary)
	return done, err
}

// halfWritten returns the temporary files that backups left behind before a time.
func halfWritten(ctx context.Context, store objstore.Store, before time.Time) (all []file, err error) {
	collect := func(name, object string, info fs.FileInfo) {
		if info.ModTime().Before(before) && parseFile(strings.TrimSuffix(object, encryptedSuffix), 0).kind != foreignFile {
			all = append(all, file{name: name, bytes: info.Size()})
		}
	}
	err = errors.Join(objstore.ListUnfinished(ctx, store, "backups/", collect), objstore.ListUnfinished(ctx, store, "data/", collect))
	return all, err
}

func deleteFiles(ctx context.Context, place Place, files []file) error {
	return inParallel(files, func(_ int, f file) error { return place.Delete(ctx, f.name) })
}

// deleteReusable returns the tail of s.reusable that it has not deleted.
func (s *survey) deleteReusable(ctx context.Context) (left []file, err error) {
	for left = s.reusable; len(left) > 0; {
		n := 0
		for size := int64(0); n < min(len(left), pruneBatchFiles) && size < pruneBatchBytes; n++ {
			size += left[n].bytes
		}
		if err := s.deleteBatch(ctx, left[:n]); err != nil {
			return left, err
		}
		left = left[n:]
	}
	return nil, nil
}

// deleteBatch deletes objects that a new backup could adopt. Every release stores its plan before it
// lists objects. So if there is no new plan after the deletion, no backup has seen them. Otherwise
// they are put back.
func (s *survey) deleteBatch(ctx context.Context, batch []file) error {
	saved := make([][]byte, len(batch))
	err := inParallel(batch, func(i int, f file) error {
		data, err := s.place.Get(ctx, f.name, maxObject)
		if errors.Is(err, fs.ErrNotExist) || errors.Is(err, objstore.ErrTooLong) || errors.As(err, new(*DamageError)) {
			return nil // of no use to any backup
		}
		saved[i] = data
		return err
	})
	if err == nil {
		err = s.checkNoNewBackup(ctx)
	}
	if err != nil {
		return err
	}
	ctx = context.WithoutCancel(ctx)
	failed := deleteFiles(ctx, s.place, batch)
	if err = s.checkNoNewBackup(ctx); err == nil {
		return failed
	}
	for i, f := range batch {
		if saved[i] == nil {
			continue
		}
		if err := s.place.Put(ctx, f.name, saved[i]); err != nil {
			return fmt.Errorf("put back an object that a new backup may use: %w; run raftsman backup verify", err)
		}
	}
	return err
}

func (s *survey) checkNoNewBackup(ctx context.Context) error {
	now, err := listFiles(ctx, s.place, "backups/")
	for name, f := range now {
		if _, known := s.documents[name]; !known && f.describesBackup() {
			return errNewBackup
		}
	}
	return err
}
