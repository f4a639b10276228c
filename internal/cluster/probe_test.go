package cluster_test

import (
	"sync/atomic"
	"testing"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/testkit/testetcd"
	"github.com/raftsman/raftsman/internal/testkit/testwait"
)

// TestLateProbeReportsNothing: a probe reads an invalid meta key, and the watch delivers
// the repair before the probe's response is handled. The key is not reported again.
func TestLateProbeReportsNothing(t *testing.T) {
	t.Parallel()
	etcd := testetcd.Start(t)
	operator, c := etcd.Client(t), etcd.Client(t)
	var probes, holdAt atomic.Int64
	held, release := make(chan struct{}), make(chan struct{})
	c.KV = told{c.KV, func(read clientv3.Op) {
		if read.IsTxn() && probes.Add(1) == holdAt.Load() {
			close(held)
			select {
			case <-release:
			case <-t.Context().Done():
			}
		}
	}}
	s := made(t, c, t.TempDir())
	valid, err := operator.Get(t.Context(), base+"meta")
	if err != nil {
		t.Fatal(err)
	}

	put(t, operator, "meta", "{invalid")
	s.sees(t, "the invalid key", func(v *cluster.View) bool { return len(v.Broken) == 1 })
	holdAt.Store(probes.Load() + 3) // a probe that starts after now
	<-held
	put(t, operator, "meta", string(valid.Kvs[0].Value))
	s.sees(t, "the repaired key", func(v *cluster.View) bool { return len(v.Broken) == 0 })
	close(release)
	testwait.True(t, "the next probe", func() bool { return probes.Load() > holdAt.Load() })
	if n := s.logs.count("invalid value in etcd"); n != 1 {
		t.Errorf("the invalid key was reported %d times, want once", n)
	}
}
