package resources

import "testing"

func TestCores(t *testing.T) {
	for _, c := range []struct {
		cores  Cores
		memory Memory
		files  int
		want   [3]int
	}{
		{1, 8 << 30, 1 << 19, [3]int{2, 1, 2}},
		{2, 8 << 30, 1 << 19, [3]int{2, 1, 2}},
		{16, 8 << 30, 1 << 19, [3]int{8, 4, 4}},
		{192, 1 << 40, 1 << 19, [3]int{16, 8, 8}},
		{192, 512 << 20, 1 << 19, [3]int{2, 1, 2}},
		{192, 1 << 40, 256, [3]int{2, 1, 2}},
	} {
		n := c.cores.within(c.memory, c.files)
		if got := [3]int{n.SegmentWriters(), n.Compactors(), n.PeerConnections()}; got != c.want {
			t.Errorf("%+v: got %v", c, got)
		}
	}
}
