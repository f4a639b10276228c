package replication

import (
	"context"
	"errors"
	"io"
	"testing"
	"testing/synctest"

	"github.com/hashicorp/raft"
)

// The bubble fails if a goroutine still waits for a future.
func TestAwaitLeavesNoGoroutine(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cfg, store := raft.DefaultConfig(), raft.NewInmemStore()
		cfg.LocalID, cfg.BatchApplyCh, cfg.LogOutput = "1", true, io.Discard
		_, transport := raft.NewInmemTransport("")
		r, err := raft.NewRaft(cfg, &raft.MockFSM{}, store, store, raft.NewInmemSnapshotStore(), transport)
		if err != nil || r.Shutdown().Error() != nil {
			t.Fatal(err)
		}
		life, end := context.WithCancel(t.Context())
		end()
		g := &Group{life: life}
		for range 30 { // raft queues about half of them
			if err := g.await(r.Barrier(0)); !errors.Is(err, raft.ErrRaftShutdown) {
				t.Error(err)
			}
		}
	})
}
