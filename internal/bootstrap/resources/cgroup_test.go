package resources

import (
	"math"
	"testing"
	"testing/fstest"
)

func TestMemoryHigh(t *testing.T) {
	root := fstest.MapFS{
		"sys/fs/cgroup/memory.high":                      {Data: []byte("4000\n")},
		"sys/fs/cgroup/a.slice/memory.high":              {Data: []byte("2000\n")},
		"sys/fs/cgroup/a.slice/low.service/memory.high":  {Data: []byte("1000\n")},
		"sys/fs/cgroup/a.slice/high.service/memory.high": {Data: []byte("3000\n")},
		"sys/fs/cgroup/a.slice/none.service/memory.high": {Data: []byte("max\n")},
	}
	for groups, want := range map[string]Memory{
		"0::/a.slice/low.service\n":           1000,
		"0::/a.slice/high.service\n":          2000,
		"1:cpu:/\n0::/a.slice/none.service\n": 2000,
		"0::/\n":                              4000, // in a container
		"4:memory:/a.slice\n":                 math.MaxInt64,
	} {
		root["proc/self/cgroup"] = &fstest.MapFile{Data: []byte(groups)}
		if got := memoryHigh(root); got != want {
			t.Errorf("%q: %d, want %d", groups, got, want)
		}
	}
}
