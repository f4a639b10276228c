package cluster_test

import (
	"fmt"
	"runtime"
	"slices"
	"testing"
	"weak"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/testkit/testetcd"
	"github.com/raftsman/raftsman/internal/testkit/testwait"
)

// TestOldViewsAreFreed replaces views by changes and by a reload.
func TestOldViewsAreFreed(t *testing.T) {
	t.Parallel()
	etcd := testetcd.Start(t)
	c := etcd.Client(t)
	s := made(t, c, t.TempDir())
	var old []weak.Pointer[cluster.View]
	for i := range 10 {
		old = append(old, weak.Make(s.View()))
		put(t, c, fmt.Sprint("config/nodes/", i+1), `{"state":"drained"}`)
		s.sees(t, "the change", func(v *cluster.View) bool { return len(v.Wishes) == i+1 })
	}
	old = append(old, weak.Make(s.View()))
	etcd.Cut()
	testwait.True(t, "the store to lose etcd", func() bool { return !s.Connected() })
	etcd.Mend(t)
	s.sees(t, "the reload", func(v *cluster.View) bool { return v.Loaded == v.Revision })

	testwait.True(t, "all earlier views to be collected", func() bool {
		runtime.GC()
		return !slices.ContainsFunc(old, func(v weak.Pointer[cluster.View]) bool { return v.Value() != nil })
	})
}
