package wal

import (
	"strings"
	"testing"
)

func TestOptions(t *testing.T) {
	m := newMem(t)
	o := Options{FS: m, Dir: "/data"}
	must(t, o.validate())
	equal(t, []int64{o.FileSize, o.SizeLimit, o.TailBytes}, []int64{64 << 20, 1 << 30, 32 << 20})
	for size, ok := range map[int64]bool{minFile: true, maxFile: true, minFile - pageSize: false, maxFile + pageSize: false, minFile + 1: false} {
		o.FileSize = size
		equal(t, o.validate() == nil, ok)
	}
	long := small(m)
	long.Identity.ClusterID = strings.Repeat("x", pageSize)
	for _, o := range []Options{{FS: m}, {Dir: "/data"}, long} {
		equal(t, errOf(Open(o)) != nil, true)
	}
	equal(t, Stats{}.WriteAmplification(), 1)
	equal(t, Stats{WrittenBytes: 3, CopiedBytes: 1}.WriteAmplification(), 1.5)
}
