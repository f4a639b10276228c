package datadir

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/raftsman/raftsman/internal/storage/vfs"
)

// counterFile is a little-endian uint64 and its CRC32C, in both the data directory and the WAL directory.
// It is overwritten in place, which needs no free space.
const counterFile = "wal-dir.counter"

// counters show when one of the two directories was replaced by an older copy. The data directory's
// counter is raised first, so it equals the other or is one ahead.
type counters struct {
	fs        vfs.FS
	data, wal string // file names
	value     uint64 // durable in both
	failed    bool   // a failed fsync is never retried

	writingSince atomic.Pointer[time.Time] // set during a write to the data directory
}

func encodeCounter(n uint64) []byte {
	b := binary.LittleEndian.AppendUint64(nil, n)
	return binary.LittleEndian.AppendUint32(b, crc32.Checksum(b, crc32.MakeTable(crc32.Castagnoli)))
}

// readCounter reports whether the file is there and valid.
func readCounter(fsys vfs.FS, dir string) (n uint64, ok bool) {
	b, err := vfs.ReadFile(fsys, vfs.Join(dir, counterFile), 12)
	if err != nil || len(b) < 8 {
		return 0, false
	}
	n = binary.LittleEndian.Uint64(b)
	return n, bytes.Equal(b, encodeCounter(n))
}

// compareCounters refuses directories of different ages. A torn counter proves nothing.
func (d *Dir) compareCounters(walDir string) error {
	data, dataOK := readCounter(d.fs, d.dir)
	log, logOK := readCounter(d.fs, walDir)
	logOK = logOK || !d.exists(vfs.Join(walDir, counterFile)) // copied before its first use
	switch {
	case !dataOK || !logOK:
	case data > log+1:
		return fmt.Errorf("WAL directory %s is an older copy than data directory %s, and may lack votes and records: mount the current one, or %s", walDir, d.dir, rebuildRemedy)
	case data < log:
		return d.olderThan(walDir)
	}
	return nil
}

// checkUnusedSince refuses a copy of the data directory from the middle of a move that was completed
// since. Repeating the move would delete the newer log in walDir.
func (d *Dir) checkUnusedSince(own *link, walDir string) error {
	found, _ := readLink(d.fs, walDir) // a directory that is not available is not changed
	if own.matches(found) && d.exists(vfs.Join(walDir, counterFile)) && !own.Returning {
		return d.olderThan(walDir)
	}
	return nil
}

func (d *Dir) olderThan(walDir string) error {
	return fmt.Errorf("data directory %s is an older copy than WAL directory %s, and may lack records: mount the current one, or %s", d.dir, walDir, rebuildRemedy)
}

func openCounters(fsys vfs.FS, dir, walDir string) (*counters, error) {
	c := &counters{fs: fsys, data: vfs.Join(dir, counterFile), wal: vfs.Join(walDir, counterFile)}
	for _, from := range []string{walDir, dir} {
		if n, ok := readCounter(fsys, from); ok {
			c.value = n
			break
		}
	}
	// What was read may be in the page cache only, and the other counter must not get two ahead.
	if err := c.write(c.wal, c.value); err != nil && !errors.Is(err, errNoSpace) {
		return nil, err
	}
	return c, c.outdateCopies()
}

// outdateCopies makes compareCounters refuse every earlier copy of either directory.
func (c *counters) outdateCopies() error { return errors.Join(c.raise(), c.raise()) }

// raise adds one to both counters, unless a file system has no space for that.
func (c *counters) raise() error {
	if c.failed {
		return nil
	}
	now := time.Now()
	c.writingSince.Store(&now)
	err := c.write(c.data, c.value+1)
	c.writingSince.Store(nil)
	if err == nil {
		err = c.write(c.wal, c.value+1)
	}
	if err == nil {
		c.value++
	} else if !errors.Is(err, errNoSpace) {
		c.failed = true
		return err
	}
	return nil
}

// errNoSpace is a full disk that has left a counter unchanged.
var errNoSpace = errors.New("no space for the counter")

func (c *counters) write(name string, n uint64) error {
	f, err := c.fs.OpenWrite(name)
	if errors.Is(err, fs.ErrNotExist) {
		err = vfs.WriteFileAtomic(c.fs, name, encodeCounter(n))
	} else if err == nil {
		defer f.Close()
		if _, err = f.WriteAt(encodeCounter(n), 0); err == nil {
			return f.Sync()
		}
	}
	if errors.Is(err, syscall.ENOSPC) {
		return errNoSpace
	}
	return err
}
