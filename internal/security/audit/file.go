package audit

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"time"

	"gopkg.in/natefinch/lumberjack.v2"
)

const (
	maxFileMiB = 32
	oldFiles   = 4
	// archiveSuffix is added to the log's name for the file that keeps the changes of deleted files.
	archiveSuffix = ".changes"
	// applicationSuffix is the same for the changes that an ordinary application may make without limit.
	applicationSuffix = ".application-changes"
	// rotatedAt is the time in the name that lumberjack gives a rotated file.
	rotatedAt = "2006-01-02T15-04-05.000"
)

// file is a log that is rotated by size. Before an old file is deleted, its successful changes
// move to an archive, where only other changes can displace them.
type file struct {
	current, archive, applications lumberjack.Logger
	unusable                       error // why current could not be opened
}

// File returns a destination for New that is rotated at fileBytes, 1 to 32 MiB. Only its owner can read it.
func File(name string, fileBytes int64) io.WriteCloser {
	fileMiB := min(int(fileBytes>>20), maxFileMiB)
	return &file{
		current:      lumberjack.Logger{Filename: name, MaxSize: fileMiB},
		archive:      lumberjack.Logger{Filename: name + archiveSuffix, MaxSize: fileMiB, MaxBackups: oldFiles},
		applications: lumberjack.Logger{Filename: name + applicationSuffix, MaxSize: fileMiB, MaxBackups: oldFiles},
	}
}

func (f *file) Write(p []byte) (int, error) {
	if f.unusable != nil {
		return 0, f.unusable
	}
	return f.current.Write(p)
}

func (f *file) Close() error { return f.current.Close() }

// maintain checks that the log can be opened, and removes old files.
func (f *file) maintain() error {
	if f.unusable = f.reopen(); f.unusable != nil {
		return f.unusable
	}
	rotated := f.rotated()
	for _, name := range rotated[:max(len(rotated)-oldFiles, 0)] {
		if err := f.archiveChanges(name); err != nil {
			return fmt.Errorf("archive the changes in %s: %w", name, err)
		}
		if err := os.Remove(name); err != nil {
			return err
		}
	}
	return nil
}

// reopen keeps events from going to a file that was deleted or moved. A pipe or a device stays open.
func (f *file) reopen() error {
	switch info, err := os.Stat(f.current.Filename); {
	case err != nil || info.Mode().IsRegular():
		if err := f.current.Close(); err != nil {
			return err
		}
		// lumberjack would rename a file that it cannot open, at each attempt.
		if probe, err := os.OpenFile(f.current.Filename, os.O_WRONLY|os.O_APPEND, 0); err == nil {
			_ = probe.Close() // nothing was written
		} else if !errors.Is(err, os.ErrNotExist) {
			return err
		}
	case info.IsDir(): // lumberjack would rename it
		return fmt.Errorf("%s is a directory", f.current.Filename)
	}
	_, err := f.current.Write(nil)
	return err
}

// rotated lists the log's earlier files, the oldest first.
func (f *file) rotated() (names []string) {
	dir, base, ext := filepath.Dir(f.current.Filename), filepath.Base(f.current.Filename), filepath.Ext(f.current.Filename)
	entries, _ := os.ReadDir(dir) // the node may have access to the file alone
	for _, e := range entries {
		rest, hasPrefix := strings.CutPrefix(e.Name(), strings.TrimSuffix(base, ext)+"-")
		stamp, hasExt := strings.CutSuffix(rest, ext)
		if _, err := time.Parse(rotatedAt, stamp); hasPrefix && hasExt && err == nil {
			names = append(names, filepath.Join(dir, e.Name()))
		}
	}
	return names
}

// archiveChanges returns once a file's successful changes are durable in the archive.
func (f *file) archiveChanges(name string) error {
	changes, ofApplications, err := readChanges(name)
	if err == nil {
		err = appendDurably(&f.applications, ofApplications)
	}
	if err != nil {
		return err
	}
	return appendDurably(&f.archive, changes)
}

func appendDurably(archive *lumberjack.Logger, changes []byte) error {
	if len(changes) == 0 {
		return nil
	}
	n, err := archive.Write(changes)
	if err = errors.Join(err, archive.Close()); err != nil {
		if info, statErr := os.Stat(archive.Filename); statErr == nil && n > 0 { // the next attempt writes all again
			err = errors.Join(err, os.Truncate(archive.Filename, info.Size()-int64(n)))
		}
		return err
	}
	written, err := os.OpenFile(archive.Filename, os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	return errors.Join(written.Sync(), written.Close())
}

var byApplication = regexp.MustCompile(`"resource":"(group|transactional-id):|"request":"DeleteRecords"`)

// readChanges needs no JSON decoder: quotes in values are escaped, so no value can imitate a field.
func readChanges(name string) (changes, ofApplications []byte, err error) {
	in, err := os.Open(name)
	if err != nil {
		return nil, nil, err
	}
	defer in.Close()
	lines := bufio.NewScanner(in)
	lines.Buffer(make([]byte, 64<<10), maxFileMiB<<20)
	for lines.Scan() {
		if text := lines.Bytes(); bytes.Contains(text, []byte(`"event":"change","result":"ok"`)) && !bytes.Contains(text, []byte(`"routine":true`)) {
			into := &changes
			if byApplication.Match(text) {
				into = &ofApplications
			}
			*into = append(append(*into, text...), '\n')
		}
	}
	return changes, ofApplications, lines.Err()
}
