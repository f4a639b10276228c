package partition

import (
	"errors"
	"syscall"
	"testing"

	"github.com/raftsman/raftsman/internal/storage/diskspace"
	"github.com/raftsman/raftsman/internal/storage/seglog"
	"github.com/raftsman/raftsman/internal/storage/vfs"
)

// A new replica pauses when the producers' share is in danger, and gives its files back only when they are in that
// share. A voter takes the same room.
func TestOnlyNewReplicasPause(t *testing.T) {
	const share = 1 << 20
	ledger := &diskspace.Ledger{Stored: func() int64 { return 8 * share }}
	w := seglog.NewWriter(seglog.WriterOptions{Ledger: ledger})
	defer w.Close()
	leader, follower := openMachine(t, w), openMachine(t, w)
	applyTo(t, command{kind: kindSegmentBytes, arg: [2]int64{32 << 10}}, nil, leader)
	for range 600 {
		applyTo(t, command{kind: kindBatches}, batchOf(t, 50), leader)
	}
	manifest := persist(t, leader)
	source, err := solo(leader).Source(manifest)
	if err != nil {
		t.Fatal(err)
	}
	defer source.Close()
	disk := follower.cfg.Segments.FS.(*vfs.Mem)
	disk.SetCapacity(2 * share)
	ledger.FS = disk
	arriving, fetched := true, 0
	solo(follower).stager.arriving = func() bool { return arriving }
	stage := func() error {
		return solo(follower).Stage(t.Context(), manifest, func(file int64, b []byte, off int64) (int, error) {
			if fetched++; fetched == 3 {
				disk.SetCapacity(disk.Used() + share + 100<<10)
			}
			return source.ReadAt(file, b, off)
		}, noProgress)
	}

	for range 2 {
		err := stage()
		if staged := solo(follower).Transfer().Staged; !errors.Is(err, diskspace.ErrPromised) || fetched != 3 || staged < 64<<10 || disk.Used() < staged {
			t.Fatalf("after %d fetches, %d bytes are staged and %d used: %v", fetched, staged, disk.Used(), err)
		}
	}
	disk.SetCapacity(disk.Used() + share/2)
	if err := stage(); !errors.Is(err, syscall.ENOSPC) || disk.Used() > 0 || solo(follower).Transfer().Staged > 0 {
		t.Fatalf("%d bytes are left: %v", disk.Used(), err)
	}
	if solo(follower).stager.state.pausedSince.Load() == nil {
		t.Error("it is not paused")
	}
	arriving = false
	if err := stage(); err != nil || solo(follower).stager.state.pausedSince.Load() != nil {
		t.Fatalf("a voter is paused: %v", err)
	}
}
