package vfs

import (
	"errors"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/raftsman/raftsman/internal/testkit/expect"
)

// failingFor returns a file system whose operation op fails for an hour.
func failingFor(op Op, cause error) *Counted {
	end := time.Now().Add(time.Hour)
	return NewCounted(NewFail(NewMem(), func(called Op, _ string) error {
		if called == op && time.Now().Before(end) {
			return cause
		}
		return nil
	}), func(_, _ string) {})
}

func TestShortageIsWaitedOut(t *testing.T) {
	for _, tc := range []struct {
		op    Op
		cause syscall.Errno
		waits bool
	}{
		{OpCreate, syscall.EMFILE, true},
		{OpCreate, syscall.ENFILE, true},
		{OpCreate, syscall.ENOMEM, true},
		{OpWrite, syscall.ENOMEM, true},
		{OpRename, syscall.ENOMEM, true},
		{OpSyncDir, syscall.EMFILE, true},
		{OpSyncDir, syscall.ENOMEM, false},
		{OpSync, syscall.ENOMEM, false},
		{OpCreate, syscall.EIO, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			fsys := failingFor(tc.op, tc.cause)
			fsys.WaitWhile(func() bool { return true })
			done := make(chan error, 1)
			go func() { done <- WriteFileAtomic(fsys, "file", []byte("data")) }()
			time.Sleep(time.Minute)
			reported := errors.Is(fsys.Shortage(), tc.cause)
			err := <-done
			if reported != tc.waits || (err == nil) != tc.waits || fsys.Shortage() != nil {
				t.Errorf("%s with %v: reported %t, and ended with %v", tc.op, tc.cause, reported, err)
			}
		})
	}
}

func TestUnwantedWaitEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		_, err := failingFor(OpCreate, syscall.EMFILE).Create("file")
		expect.That(err, time.Since(began)).Is(t, syscall.EMFILE, shortageTimeout)
	})
}

func TestRemedyBlamesNoSoundDisk(t *testing.T) {
	for cause, want := range map[syscall.Errno]string{
		syscall.EMFILE: "LimitNOFILE", syscall.ENFILE: "fs.file-max", syscall.ENOMEM: "memory", syscall.EDQUOT: "quota", syscall.ENOSPC: "full",
		syscall.EFBIG: "LimitFSIZE", syscall.EROFS: "read-only", syscall.EACCES: "permissions", syscall.EPERM: "permissions",
	} {
		if got := Remedy(asFull(cause)); !strings.Contains(got, want) {
			t.Errorf("%v: %q", cause, got)
		}
	}
	expect.That(Remedy(syscall.EIO)).Is(t, "")
}
