package vfs

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// TestOpenWaitsForDescriptors: a process that may open nothing more just now has a file
// opened, and a directory listed or removed, once something else was closed.
func TestOpenWaitsForDescriptors(t *testing.T) {
	dir := t.TempDir()
	name := filepath.Join(dir, "file")
	if err := errors.Join(os.WriteFile(name, []byte("here"), 0o600), os.MkdirAll(filepath.Join(dir, "tree", "sub"), 0o700)); err != nil {
		t.Fatal(err)
	}
	var limit unix.Rlimit
	if err := unix.Getrlimit(unix.RLIMIT_NOFILE, &limit); err != nil {
		t.Fatal(err)
	}
	few := limit
	few.Cur = 64
	if err := unix.Setrlimit(unix.RLIMIT_NOFILE, &few); err != nil {
		t.Fatal(err)
	}
	defer unix.Setrlimit(unix.RLIMIT_NOFILE, &limit)
	var taken []*os.File
	defer func() {
		for _, f := range taken {
			f.Close()
		}
	}()
	for {
		f, err := os.Open(name)
		if errors.Is(err, unix.EMFILE) {
			break
		}
		if err != nil {
			t.Fatal(err)
		}
		taken = append(taken, f)
	}
	done := make(chan error)
	fsys := NewCounted(OS, func(_, _ string) {})
	tries := []func() error{
		func() error {
			f, err := fsys.Open(name)
			if err == nil {
				err = f.Close()
			}
			return err
		},
		func() error { _, err := fsys.List(dir); return err },
		func() error { return fsys.SyncDir(dir) },
		func() error { return fsys.RemoveAll(filepath.Join(dir, "tree")) },
	}
	for _, try := range tries {
		go func() { done <- try() }()
	}
	select {
	case err := <-done:
		t.Fatalf("it did not wait: %v", err)
	case <-time.After(2 * shortagePause):
	}
	for _, f := range taken {
		f.Close()
	}
	taken = nil
	for range tries {
		if err := <-done; err != nil {
			t.Error(err)
		}
	}
}

func TestUsedUpQuotaIsAFullDisk(t *testing.T) {
	if err := asFull(&os.PathError{Op: "write", Err: unix.EDQUOT}); !errors.Is(err, unix.ENOSPC) || !errors.Is(err, unix.EDQUOT) {
		t.Errorf("got %v", err)
	}
	if err := asFull(unix.EIO); err != unix.EIO {
		t.Errorf("got %v", err)
	}
}
