package raftnet

import (
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

func TestWaitingHandlersDoNotDelayEachOther(t *testing.T) {
	const calls = 5 * bulkHandlers
	var handled atomic.Int32
	var wg sync.WaitGroup
	defer wg.Wait()
	d, release := newDirectory(t), make(chan struct{})
	defer close(release)
	slowDials := func(o *Options) { o.PingTimeout = time.Minute }
	a, b := startNode(t, d, 1, slowDials), openNode(t, d, 2, slowDials)
	b.HandleWaiting(kindSlow, func(int32, []byte) ([]byte, error) {
		handled.Add(1)
		<-release
		return nil, nil
	})
	if err := b.Start(); err != nil {
		t.Fatal(err)
	}
	a.Refresh()
	waitUp(t, a, 2)
	for range calls {
		wg.Go(func() {
			if _, err := a.Call(t.Context(), 2, Bulk, kindSlow, nil); err != nil {
				t.Error(err)
			}
		})
	}
	waitFor(t, "all handlers", func() bool { return handled.Load() == calls })
}
