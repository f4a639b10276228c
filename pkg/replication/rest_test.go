package replication

import (
	"testing"

	"github.com/raftsman/raftsman/internal/storage/vfs"
)

// TestEitherFollowerStalls proposes one entry after the other, so that one follower comes
// to be sent several at a time. Whichever stalls, the other one does for both.
func TestEitherFollowerStalls(t *testing.T) {
	t.Parallel()
	h := startHosts(t, StoreWAL, 0)
	disks := make(map[int32]*vfs.Freezer)
	h.fs = func(id int32) vfs.FS {
		disks[id] = new(vfs.Freezer)
		return vfs.NewFail(vfs.OS, disks[id].Hook)
	}
	for id := int32(1); id <= 3; id++ {
		h.start(id)
	}
	h.openAll(3)
	sent := 0
	propose := func(n int) {
		h.propose(numbers(sent, sent+n)...)
		sent += n
	}
	for id, disk := range disks {
		if propose(100); id == h.leader() {
			continue
		}
		disk.Freeze()
		t.Cleanup(disk.Thaw)
		propose(30)
		disk.Thaw()
	}
	propose(100)
	h.wantAll(numbers(0, sent))
}
