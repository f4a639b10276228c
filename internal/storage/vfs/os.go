package vfs

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sys/unix"
)

// ErrLocked says that another process or handle holds a lock.
var ErrLocked = errors.New("locked by another process")

// OS is the operating system's file system.
var OS FS = osFS{}

type osFS struct{}

func (osFS) open(name string, flag int) (File, error) {
	f, err := openFile(name, flag)
	if err != nil {
		return nil, asFull(err)
	}
	return &osFile{File: f}, nil
}

// openFile is os.OpenFile without the five system calls with which that tries to poll a file.
// A node with more partitions than descriptors opens a segment for each write.
func openFile(name string, flag int) (*os.File, error) {
	for {
		fd, err := unix.Open(name, flag|unix.O_CLOEXEC, 0o640)
		if err == nil {
			return os.NewFile(uintptr(fd), name), nil
		}
		if !errors.Is(err, unix.EINTR) {
			return nil, &fs.PathError{Op: "open", Path: name, Err: err}
		}
	}
}

// asFull has a quota that is used up count as a full disk: nothing is broken.
func asFull(err error) error {
	if errors.Is(err, unix.EDQUOT) {
		return fmt.Errorf("%w: %w", unix.ENOSPC, err)
	}
	return err
}

func (o osFS) Open(name string) (File, error)      { return o.open(name, os.O_RDONLY) }
func (o osFS) OpenWrite(name string) (File, error) { return o.open(name, os.O_RDWR) }
func (o osFS) Create(name string) (File, error) {
	return o.open(name, os.O_RDWR|os.O_CREATE|os.O_EXCL)
}
func (osFS) RemoveAll(name string) error           { return os.RemoveAll(name) }
func (osFS) Remove(name string) error              { return os.Remove(name) }
func (osFS) Rename(oldName, newName string) error  { return asFull(os.Rename(oldName, newName)) }
func (osFS) MkdirAll(name string) error            { return asFull(os.MkdirAll(name, 0o750)) }
func (osFS) Stat(name string) (fs.FileInfo, error) { return os.Stat(name) }
func (osFS) List(dir string) (names []string, err error) {
	entries, err := os.ReadDir(dir) // sorted by name
	for _, e := range entries {
		if !foreign(e.Name()) {
			names = append(names, e.Name())
		}
	}
	return names, err
}

// Lstat is Stat, except that on OS it describes a symbolic link itself.
func Lstat(fsys FS, name string) (fs.FileInfo, error) {
	if _, ok := fsys.(osFS); ok {
		return os.Lstat(name)
	}
	return fsys.Stat(name)
}

// foreign tells the names that file systems and platforms put into directories.
func foreign(name string) bool {
	return strings.HasPrefix(name, ".") || slices.Contains([]string{"lost+found", "@eaDir", "#recycle", "#snapshot", "~snapshot", "System Volume Information", "$RECYCLE.BIN"}, name)
}

func (osFS) SyncDir(dir string) error {
	d, err := openFile(dir, os.O_RDONLY)
	if err != nil {
		return err
	}
	return errors.Join(d.Sync(), d.Close())
}

func (osFS) Lock(name string) (io.Closer, error) {
	f, err := os.OpenFile(name, os.O_RDWR|os.O_CREATE, 0o640)
	if err != nil {
		return nil, err
	}
	if err := unix.Flock(int(f.Fd()), unix.LOCK_EX|unix.LOCK_NB); err != nil {
		f.Close()
		if errors.Is(err, unix.EWOULDBLOCK) {
			return nil, fmt.Errorf("%s: %w", name, ErrLocked)
		}
		return nil, fmt.Errorf("lock %s: %w", name, err)
	}
	return f, nil
}

func (osFS) Free(dir string) (uint64, error) {
	var st unix.Statfs_t
	if err := unix.Statfs(dir, &st); err != nil {
		return 0, fmt.Errorf("statfs %s: %w", dir, err)
	}
	return st.Bavail * blockSize(&st), nil
}

// Total is the size of the file system beneath a directory, in bytes.
func (osFS) Total(dir string) (uint64, error) {
	var st unix.Statfs_t
	if err := unix.Statfs(dir, &st); err != nil {
		return 0, fmt.Errorf("statfs %s: %w", dir, err)
	}
	return st.Blocks * blockSize(&st), nil
}

// Inodes returns the free and the total inodes of the file system beneath a directory.
func (osFS) Inodes(dir string) (free, total uint64) {
	var st unix.Statfs_t
	if unix.Statfs(dir, &st) != nil {
		return 0, 0
	}
	return st.Ffree, st.Files
}

type osFile struct {
	*os.File
	uncached *uncached // nil: all goes through the page cache
}

func (f *osFile) Close() error { return errors.Join(f.uncached.close(), f.File.Close()) }

func (f *osFile) Truncate(size int64) error {
	f.uncached.forget()
	return f.File.Truncate(size)
}

// maxIOV is the kernel's limit on buffers in one vectored call (IOV_MAX).
const maxIOV = 1024

func (f *osFile) WriteAt(b []byte, off int64) (int, error) {
	f.uncached.forget()
	n, err := f.File.WriteAt(b, off)
	return n, asFull(err)
}

func (f *osFile) WriteVAt(bufs [][]byte, off int64) (int64, error) {
	if done, err := f.uncached.write(f, bufs, off); err != nil {
		return 0, err
	} else if done {
		return length(bufs), nil
	}
	f.uncached.forget()
	if len(bufs) == 1 {
		n, err := f.WriteAt(bufs[0], off)
		return int64(n), err
	}
	var done int64
	for len(bufs) > 0 {
		part := bufs[:min(len(bufs), maxIOV)]
		want := 0
		for _, b := range part {
			want += len(b)
		}
		n, err := unix.Pwritev(int(f.Fd()), part, off+done)
		if errors.Is(err, unix.EINTR) {
			continue
		}
		if err != nil {
			return done, asFull(&fs.PathError{Op: "pwritev", Path: f.Name(), Err: err})
		}
		done += int64(n)
		bufs = bufs[len(part):]
		if n == want {
			continue
		}
		// A short write: finish this part buffer by buffer.
		for _, b := range part {
			if n >= len(b) {
				n -= len(b)
				continue
			}
			m, err := f.WriteAt(b[n:], off+done)
			done += int64(m)
			n = 0
			if err != nil {
				return done, err
			}
		}
	}
	return done, nil
}

func (f *osFile) Sync() error {
	for {
		err := syncData(int(f.Fd()))
		if errors.Is(err, unix.EINTR) {
			continue
		}
		if err != nil {
			return asFull(&fs.PathError{Op: syncCall, Path: f.Name(), Err: err})
		}
		return nil
	}
}

// zeros is written rather than fallocated: a write into an allocated but
// unwritten extent still changes metadata, and so costs its fdatasync a
// journal commit.
var zeros = make([]byte, 1<<20)

func (f *osFile) Preallocate(size int64) error {
	have, err := f.Size()
	if err != nil {
		return err
	}
	for have < size {
		n, err := f.WriteVAt([][]byte{zeros[:min(int64(len(zeros)), size-have)]}, have)
		have += n
		if err != nil {
			return err
		}
	}
	return nil
}

func (f *osFile) Size() (int64, error) {
	st, err := f.Stat()
	if err != nil {
		return 0, err
	}
	return st.Size(), nil
}

// Join is filepath.Join, so that the stores need no second import.
func Join(parts ...string) string { return filepath.Join(parts...) }
