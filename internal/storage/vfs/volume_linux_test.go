package vfs

import (
	"fmt"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/raftsman/raftsman/internal/testkit/expect"
)

func TestVolume(t *testing.T) {
	var (
		system       unix.Utsname
		kind         unix.Statfs_t
		major, minor int
	)
	dir := t.TempDir()
	expect.NoError(t, unix.Uname(&system), unix.Statfs(dir, &kind))
	expect.That(fmt.Sscanf(string(system.Release[:]), "%d.%d", &major, &minor)).Is(t, 2, nil)
	expect.That(kernelAtLeast(major, minor), kernelAtLeast(major-1, minor+1), kernelAtLeast(major, minor+1), kernelAtLeast(major+1, 0)).Is(t, true, true, false, false)
	fsys := NewCounted(new(Cap).Wrap(NewFail(OS, new(Slow).Hook)), func(_, _ string) {})
	v, err := fsys.Volume(dir)
	if !kernelAtLeast(5, 8) || !wholeSync[int64(kind.Type)] {
		expect.That(err).Is(t, ErrNoVolume)
		return
	}
	f, createErr := fsys.Create(dir + "/f")
	expect.NoError(t, err, createErr)
	expect.That(v.Holds(f), v.Holds(&memFile{}), f.Close(), v.Sync(), v.Close(), v.Sync()).Is(t, true, false, nil, nil, nil, unix.EBADF)
}
