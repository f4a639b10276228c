package replicatest

import (
	"errors"
	"log/slog"
	"testing"
	"time"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/cluster/peers"
	"github.com/raftsman/raftsman/internal/replica"
	"github.com/raftsman/raftsman/internal/replica/partition"
	"github.com/raftsman/raftsman/internal/storage/seglog"
	"github.com/raftsman/raftsman/internal/storage/vfs"
	"github.com/raftsman/raftsman/internal/testkit/fixture"
	"github.com/raftsman/raftsman/internal/testkit/testwait"
	"github.com/raftsman/raftsman/pkg/replication"
)

// LeadingManager returns a Manager on a disk in memory, and its only replica: number 71, the
// leader of partition 0 of the topic with the id T. Segments have 4 KiB.
func LeadingManager(t *testing.T) (*replica.Manager, *partition.Partition) {
	t.Helper()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	mem, log := vfs.NewMem(), slog.New(slog.DiscardHandler)
	v := &cluster.View{
		Source: cluster.SourceDisk, Topics: cluster.TopicMapOf(map[string]cluster.Topic{"t": {ID: "T", Partitions: 1, ReplicationFactor: 1}}),
		Assignments: cluster.AssignmentMapOf(map[cluster.TopicPartition]cluster.Assignment{
			{Topic: "t"}: {TopicID: "T", Placement: cluster.Placement{Epoch: 1, Generation: 1, Replicas: []cluster.Replica{{Node: 1, ID: 71, Incarnation: "i1"}}}},
		}),
	}
	r, err := replica.NewManager(replica.Options{
		FS: mem, Dir: "/data/partitions", Self: 1, Incarnation: "i1", Logger: log, Now: time.Now, View: func() *cluster.View { return v },
		Static: map[string]string{"log.segment.bytes": "4096"}, MaxBatch: 512 << 10,
		OnStatus: func(peers.PartitionID, uint64, replication.Status) {}, OnOpened: func() {}, OnStep: func() {}, Rescan: func() {},
	})
	must(err)
	host, err := replication.Open(replication.Config{
		Dir: "/data", ClusterID: "test", NodeID: 1, Incarnation: "i1", Store: replication.StoreWAL, FS: mem, WALFileSize: 1 << 20,
		Resolver: fixture.SingleNode{}, Listener: fixture.IdleListener(), Logger: log,
	})
	must(err)
	writer := seglog.NewWriter(seglog.WriterOptions{FS: mem, Dir: "/data", Logger: log})
	t.Cleanup(func() { must(errors.Join(r.Close(), host.Close(), writer.Close())) })
	must(host.Start())
	r.Attach(replica.Services{Host: host, Segments: seglog.Options{FS: mem, Logger: log, Writer: writer}})
	r.Reconcile(t.Context(), v)
	p, open := r.Get(peers.PartitionID{TopicID: "T", Index: 0})
	if !open {
		t.Fatal("the replica is not open")
	}
	testwait.True(t, "the replica to lead", func() bool { _, leads := p.Offsets(); return leads })
	return r, p
}

// FillPartition appends several segments of records.
func FillPartition(t *testing.T, p *partition.Partition) {
	t.Helper()
	answers := make(chan partition.AppendResult, 1)
	for range 40 {
		p.Append(partition.Write{Batch: fixture.PlainBatch(300)}, func(r partition.AppendResult) { answers <- r })
		if r := <-answers; r.Err != nil {
			t.Fatal(r.Err)
		}
	}
}
