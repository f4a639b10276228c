package datadir

import (
	"errors"
	"testing"

	"github.com/raftsman/raftsman/internal/storage/vfs"
)

func TestMakeRoomForEtcd(t *testing.T) {
	for _, c := range []struct {
		file     string
		free     int64
		released bool
	}{{"membership.json", 0, true}, {"membership.json", EtcdFree, false}, {"view.json", 0, false}} {
		mem := vfs.NewMem()
		err := errors.Join(mem.MkdirAll("d/wal"), WriteMark(mem, "d/wal/reserve.tmp", "reserve"), WriteMark(mem, "d/"+c.file, "{}"))
		mem.SetCapacity(mem.Used() + c.free)
		if err := errors.Join(err, MakeRoomForEtcd(mem, "d")); err != nil {
			t.Fatal(err)
		}
		if _, err := mem.Stat("d/wal/reserve.tmp"); (err != nil) != c.released {
			t.Errorf("%+v: looking for the reserve: %v", c, err)
		}
	}
}

func TestEtcdsLargeSpareFileIsRemoved(t *testing.T) {
	const spare = "d/etcd/member/wal/1.tmp"
	for size, removed := range map[int]bool{1 << 20: false, 9 << 20: true} {
		mem := vfs.NewMem()
		must(t, mem.MkdirAll("d/etcd/member/wal"), WriteMark(mem, "d/membership.json", "{}"), vfs.WriteFileAtomic(mem, spare, make([]byte, size)), MakeRoomForEtcd(mem, "d"))
		if _, err := mem.Stat(spare); (err != nil) != removed {
			t.Errorf("%d bytes: %v", size, err)
		}
	}
}
