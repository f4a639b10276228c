package seglog

import (
	"testing"

	"github.com/raftsman/raftsman/internal/storage/vfs"
)

func countSyncs(t *testing.T) (fsys vfs.FS, syncs *int) {
	syncs = new(int)
	return vfs.NewFail(dirs(t), func(op vfs.Op, _ string) error {
		if op == vfs.OpSync || op == vfs.OpSyncDir {
			*syncs++
		}
		return nil
	}), syncs
}

func TestSmallStageSyncsLittle(t *testing.T) {
	w := tinyWriter(t)
	src, _ := source(t, w)
	pin := src.Pin()
	defer pin.Close()
	fsys, syncs := countSyncs(t)
	if err := w.Stage(fsys, "p/staged", pin.State(), nil, pin.ReadAt, nil, StageBytes); err != nil {
		t.Fatal(err)
	}
	if extra := *syncs - len(pin.State().Segments); extra > 4 {
		t.Errorf("%d syncs besides those of the segments", extra)
	}
}

func TestSteadyFileSyncsAsItGrows(t *testing.T) {
	fsys, syncs := countSyncs(t)
	file, err := fsys.Create("p/segment")
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	f, half := &steadyFile{File: file}, make([]byte, maxUnsynced/2)
	for i := range 5 {
		if _, err := f.WriteAt(half, int64(i*len(half))); err != nil || *syncs != i/2 {
			t.Fatalf("write %d: %d syncs, error %v", i, *syncs, err)
		}
	}
}
