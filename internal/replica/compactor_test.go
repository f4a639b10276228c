package replica

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/raftsman/raftsman/internal/cluster/peers"
)

func TestCompactionWorkersNeverShareAReplica(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, err := NewCompactor(CompactorOptions{Registerer: prometheus.NewRegistry()})
		if err != nil {
			t.Fatal(err)
		}
		started, finish := make(chan uint64, 16), make(chan struct{})
		expect := func(want ...uint64) {
			t.Helper()
			synctest.Wait()
			var got []uint64
			for len(started) > 0 {
				got = append(got, <-started)
			}
			if slices.Sort(got); !slices.Equal(got, want) {
				t.Errorf("started %v, want %v", got, want)
			}
		}
		for replica := range uint64(3) {
			c.Add(peers.PartitionID{}, replica)
		}
		for range 8 {
			go c.work(t.Context(), nil, func(_ context.Context, key compactionKey, _ compactionJob) {
				c.settle(key, nil, false)
				started <- key.replica
				<-finish
			})
		}
		expect(0, 1, 2)
		c.Add(peers.PartitionID{}, 1)
		expect()
		close(finish)
		expect(1)
	})
}

func TestCompactionsShareTheirMemory(t *testing.T) {
	for _, c := range []struct {
		workers      int
		lowSpace     bool
		wanted, want int64
	}{{1, false, 10, 100}, {8, false, 10, 10}, {8, false, 500, 100}, {8, true, 10, 100}} {
		compactor := Compactor{CompactorOptions: CompactorOptions{Workers: c.workers, CompactionMemory: 100, LowSpace: func() bool { return c.lowSpace }}}
		if got := compactor.memoryFor(c.wanted); got != c.want {
			t.Errorf("%+v: got %d", c, got)
		}
	}
}
