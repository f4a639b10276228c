// Package testdisk is an in-memory disk that counts operations and open files, and fails on demand.
package testdisk

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/raftsman/raftsman/internal/storage/vfs"
)

// ErrInjected is the error of the operation that a Sweep fails.
var ErrInjected = errors.New("injected disk failure")

// Disk is a vfs.FS. Its patterns are regular expressions for an operation and a name, such as "sync dir/file".
type Disk struct {
	*vfs.Fail
	Mem *vfs.Mem // the same files, without faults or counts

	open, read atomic.Int64

	mu      sync.Mutex
	ops     []string
	pattern *regexp.Regexp
	err     error
	nth     int // the operation of Try that fails
	left    int // operations until then
	failed  string
}

// New returns an empty disk.
func New() *Disk {
	d := &Disk{Mem: vfs.NewMem()}
	d.Fail = vfs.NewFail(d.Mem, d.hook)
	return d
}

func (d *Disk) hook(op vfs.Op, name string) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	text := string(op) + " " + name
	d.ops = append(d.ops, text)
	if d.left--; d.left == 0 {
		d.failed = text
		return ErrInjected
	}
	if d.err != nil && d.pattern.MatchString(text) {
		return d.err
	}
	return nil
}

// Break replaces the lasting fault: operations that match fail with err, unless that is nil.
func (d *Disk) Break(pattern string, err error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.pattern, d.err = regexp.MustCompile(pattern), err
}

// Count returns how many operations since its last call match.
func (d *Disk) Count(pattern string) int {
	d.mu.Lock()
	defer d.mu.Unlock()
	ops := d.ops
	d.ops = nil
	return len(ops) - len(slices.DeleteFunc(ops, regexp.MustCompile(pattern).MatchString))
}

// OpenFiles returns how many files are open.
func (d *Disk) OpenFiles() int64 { return d.open.Load() }

// BytesRead returns how much was read since its last call.
func (d *Disk) BytesRead() int64 { return d.read.Swap(0) }

// Sweep runs test on a new disk for each operation of its call of Try, and once without a failure.
// The test must close all files.
func Sweep(t *testing.T, test func(*testing.T, *Disk)) {
	for n := 1; ; n++ {
		d := New()
		d.nth = n
		if !t.Run(fmt.Sprint(n), func(t *testing.T) { test(t, d) }) || d.OpenFiles() != 0 {
			t.Fatalf("%q failed, and %d files are open", d.failed, d.OpenFiles())
		}
		if d.failed == "" {
			return
		}
	}
}

// Try fails one operation of action, which must report that unless the operation matches the pattern
// harmless. The empty pattern matches nothing. Try returns whether action succeeded.
func (d *Disk) Try(t *testing.T, harmless string, action func() error) bool {
	t.Helper()
	d.mu.Lock()
	d.left = d.nth
	d.mu.Unlock()
	err := action()
	d.mu.Lock()
	defer d.mu.Unlock()
	d.left = 0
	ignored := err == nil && (d.failed == "" || harmless != "" && regexp.MustCompile(harmless).MatchString(d.failed))
	if !ignored && !errors.Is(err, ErrInjected) {
		t.Errorf("%q failed, and the result is %v", d.failed, err)
	}
	return err == nil
}

// Open implements vfs.FS.
func (d *Disk) Open(name string) (vfs.File, error) { return d.track(d.Fail.Open(name)) }

// OpenWrite implements vfs.FS.
func (d *Disk) OpenWrite(name string) (vfs.File, error) { return d.track(d.Fail.OpenWrite(name)) }

// Create implements vfs.FS.
func (d *Disk) Create(name string) (vfs.File, error) { return d.track(d.Fail.Create(name)) }

func (d *Disk) track(f vfs.File, err error) (vfs.File, error) {
	if err != nil {
		return nil, err
	}
	d.open.Add(1)
	return file{f, d}, nil
}

type file struct {
	vfs.File
	disk *Disk
}

func (f file) ReadAt(p []byte, off int64) (int, error) {
	f.disk.read.Add(int64(len(p)))
	return f.File.ReadAt(p, off)
}

func (f file) Close() error {
	f.disk.open.Add(-1)
	return f.File.Close()
}
