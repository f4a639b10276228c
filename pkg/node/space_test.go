package node

import (
	"syscall"
	"testing"

	"github.com/raftsman/raftsman/internal/bootstrap/datadir"
	"github.com/raftsman/raftsman/internal/storage/diskspace"
	"github.com/raftsman/raftsman/internal/storage/vfs"
	"github.com/raftsman/raftsman/internal/testkit/expect"
)

// freeByDir has a volume for each directory.
type freeByDir struct {
	vfs.FS
	bytes map[string]uint64
}

func (f freeByDir) Free(dir string) (uint64, error) { return f.bytes[dir], nil }

func TestFloorsOfTheVolumes(t *testing.T) {
	const mib = 1 << 20
	f := func(walDir string, dataFree, walFree uint64, wantSegment, wantLogFile error, wantWAL diskspace.Level) {
		t.Helper()
		n := &Node{dir: new(datadir.Dir), volume: 4 << 30, cfg: Config{
			DataDir: "/data", WALDir: walDir, MinFreeDisk: 512 * mib, WAL: WAL{FileSize: 2 * mib},
			FS: freeByDir{vfs.NewMem(), map[string]uint64{"/data": dataFree, "/wal": walFree}},
		}}
		expect.NoError(t, n.openDisks())
		n.disks.Data.Measure()
		level, write := n.disks.WAL.Measure().Level, func() error { return nil }
		expect.That(n.disks.Data.Spend(mib, write), n.disks.Spend(2*mib, write), level).Is(t, wantSegment, wantLogFile, wantWAL)
	}
	// A shared volume keeps half of a log file free.
	f("", 3*mib, 0, nil, nil, diskspace.Ample)
	f("", 2*mib, 0, nil, syscall.ENOSPC, diskspace.Ample)
	f("", 2*mib-1, 0, syscall.ENOSPC, syscall.ENOSPC, diskspace.Ample)
	// With --wal-dir, small log files do not lower the data volume's floor.
	f("/wal", 5*mib, 4*mib, nil, nil, diskspace.Ample)
	f("/wal", 5*mib-1, 4*mib, syscall.ENOSPC, nil, diskspace.Ample)
	// The log's volume is low with less than two files free, but the log may take all of it.
	f("/wal", 5*mib, 4*mib-1, nil, nil, diskspace.Low)
	f("/wal", 5*mib, 2*mib, nil, nil, diskspace.Low)
	f("/wal", 5*mib, 2*mib-1, nil, syscall.ENOSPC, diskspace.Low)
}
