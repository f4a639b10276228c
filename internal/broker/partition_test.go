package broker

import (
	"errors"
	"log/slog"
	"net"
	"slices"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/raftsman/raftsman/internal/cluster/peers"
	"github.com/raftsman/raftsman/internal/kafka/backend"
	"github.com/raftsman/raftsman/internal/raftnet"
	"github.com/raftsman/raftsman/internal/replica/nodehealth"
	"github.com/raftsman/raftsman/internal/replica/partition"
	"github.com/raftsman/raftsman/internal/storage/identity"
	"github.com/raftsman/raftsman/internal/storage/seglog"
	"github.com/raftsman/raftsman/internal/storage/vfs"
	"github.com/raftsman/raftsman/internal/testkit/fixture"
	"github.com/raftsman/raftsman/internal/testkit/replicatest"
	"github.com/raftsman/raftsman/internal/testkit/testwait"
	"github.com/raftsman/raftsman/pkg/replication"
)

// couple are the listeners of nodes 1 and 2, which have the replicas of these numbers.
type couple [2]net.Listener

func (c couple) NodeOf(replica uint64) (int32, bool) { return int32(replica), true }

func (c couple) PeerAddr(node int32) (string, bool) { return c[node-1].Addr().String(), true }

func (c couple) Peers() []int32 { return []int32{1, 2} }

// follow answers for a replica that agrees to everything, but to the first batch: a later
// term has begun then.
func follow(t *testing.T, replica *raftnet.Transport) {
	for deposed := false; ; {
		select {
		case <-t.Context().Done():
			return
		case rpc := <-replica.Consumer():
			switch r := rpc.Command.(type) {
			case *raft.RequestPreVoteRequest:
				rpc.Respond(&raft.RequestPreVoteResponse{Term: r.Term, Granted: true}, nil)
			case *raft.RequestVoteRequest:
				rpc.Respond(&raft.RequestVoteResponse{Term: r.Term, Granted: true}, nil)
			case *raft.AppendEntriesRequest:
				resp := &raft.AppendEntriesResponse{Term: r.Term, LastLog: r.PrevLogEntry + uint64(len(r.Entries)), Success: true}
				if !deposed && slices.ContainsFunc(r.Entries, func(l *raft.Log) bool { return l.Type == raft.LogCommand && len(l.Data) > 0 }) {
					deposed, resp.Term, resp.Success = true, r.Term+1, false
				}
				rpc.Respond(resp, nil)
			}
		}
	}
}

// TestUnsureBatchIsStoredOnce: a leader that is elected again has what was in flight when its
// last term ended. Its producer is told to ask again, and nothing is appended for it.
func TestUnsureBatchIsStoredOnce(t *testing.T) {
	t.Parallel()
	var nodes couple
	for i := range nodes {
		ln, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		nodes[i] = ln
	}
	other, err := raftnet.New(raftnet.Options{Identity: identity.Identity{ClusterID: "c", NodeID: 2, Incarnation: "i"}, Listener: nodes[1], Resolver: nodes})
	if err != nil {
		t.Fatal(err)
	}
	defer other.Close()
	replica, err := other.Group(2)
	if err == nil {
		err = other.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	go follow(t, replica)

	mem, quiet := vfs.NewMem(), slog.New(slog.DiscardHandler)
	host, err := replication.Open(replication.Config{
		Dir: "data", FS: mem, ClusterID: "c", NodeID: 1, Incarnation: "i", Store: replication.StoreWAL, Listener: nodes[0], Resolver: nodes,
		WALFileSize: 1 << 20, WALSizeLimit: 8 << 20, HeartbeatTimeout: time.Second,
	})
	if err != nil {
		t.Fatal(err)
	}
	defer host.Close()
	if err := host.Start(); err != nil {
		t.Fatal(err)
	}
	writer := seglog.NewWriter(seglog.WriterOptions{})
	defer writer.Close()
	elected := make(chan struct{}, 100)
	opened, err := partition.OpenSolo(partition.Config{
		Topic: "t", Replica: 1, Initial: []uint64{1, 2}, Dir: "data/p", Host: host, Logger: quiet, Now: time.Now,
		Segments: seglog.Options{FS: mem, Writer: writer, Logger: quiet}, Settings: partition.Settings{SegmentBytes: 1 << 20, MaxMessageBytes: 1 << 16},
		OnStatus: func(s replication.Status) {
			if s.Leading {
				elected <- struct{}{}
			}
		},
	})
	if err != nil {
		t.Fatal(err)
	}
	defer opened.Close()
	p := opened.Partition()

	<-elected
	testwait.True(t, "the replica to lead", func() bool { _, leads := p.Offsets(); return leads })
	for len(elected) > 0 {
		<-elected
	}
	again := func(peers.PartitionID) (here, elsewhere bool) { <-elected; return true, false }
	answer := make(chan error, 1)
	localPartition{p: p, disk: &nodehealth.Monitor{Options: nodehealth.Options{Disks: new(nodehealth.Disks)}}, redirects: &redirects{known: again}}.Append(backend.Write{Batch: fuzzBatch(1, 10), Acks: backend.AcksAll}, func(r backend.AppendResult) { answer <- r.Err })
	if err := <-answer; !errors.Is(err, kerr.NotLeaderForPartition) {
		t.Errorf("the producer is told: %v", err)
	}
	var o partition.Offsets
	testwait.True(t, "the replica to lead", func() (leads bool) { o, leads = p.Offsets(); return leads })
	if o.HighWatermark != 1 {
		t.Errorf("the record is there %d times", o.HighWatermark)
	}
}

// TestBatchesKeepTheirOrder: while one waits to hear who leads, as those do that came when
// the replica was still being opened, later ones go behind it, though the replica would
// take them by now.
func TestBatchesKeepTheirOrder(t *testing.T) {
	r, p := replicatest.LeadingManager(t)
	who, id := new(led), peers.PartitionID{TopicID: "T", Index: 0}
	n := bareBroker(nil)
	n.Replicas = r
	n.redirects.known, n.redirects.changed = who.known, who.Wait
	first, second := make(chan int64, 1), make(chan int64, 1)
	openingPartition{b: n, id: id}.Append(backend.Write{Batch: fuzzBatch(1, 10), Acks: backend.AcksAll}, func(r backend.AppendResult) { first <- r.BaseOffset })
	n.local(p, id).Append(backend.Write{Batch: fuzzBatch(1, 10), Acks: backend.AcksAll}, func(r backend.AppendResult) { second <- r.BaseOffset })
	who.set(true, false)
	if a, b := <-first, <-second; a != 0 || b != 1 {
		t.Errorf("the first batch is at offset %d, the second at %d", a, b)
	}
}

// A write that has waited for the leader comes after its request has flushed the shard's queue.
func TestResumedWriteNeedsNoFlush(t *testing.T) {
	t.Parallel()
	mem, quiet := vfs.NewMem(), slog.New(slog.DiscardHandler)
	host, err := replication.Open(replication.Config{
		Dir: "/data", FS: mem, ClusterID: "c", NodeID: 1, Incarnation: "i", Store: replication.StoreWAL, WALFileSize: 1 << 20,
		Resolver: fixture.SingleNode{}, Listener: fixture.IdleListener(), Logger: quiet,
	})
	if err != nil {
		t.Fatal(err)
	}
	defer host.Close()
	if err := host.Start(); err != nil {
		t.Fatal(err)
	}
	writer := seglog.NewWriter(seglog.WriterOptions{})
	defer writer.Close()
	shard, err := partition.OpenShard(partition.ShardConfig{
		Config: partition.Config{
			Index: 1, Replica: 1, Initial: []uint64{1}, Dir: "/data/s", OnChange: func() {}, Host: host, Logger: quiet, Now: time.Now,
			Segments: seglog.Options{FS: mem, Writer: writer, Logger: quiet},
		},
		Configure: func(partition.Identity, *partition.Config) {}, Deleted: func(string) bool { return false }, Released: func(partition.Identity) bool { return false },
	})
	if err != nil {
		t.Fatal(err)
	}
	defer shard.Close()
	shard.Want([]partition.Addition{{Identity: partition.Identity{Slot: 1, TopicID: "T", Topic: "t"}, SegmentBytes: 1 << 20}})
	testwait.True(t, "the partition to be added", func() bool { return len(shard.Partitions()) == 1 })
	p := shard.Partitions()[0]
	p.SetSettings(partition.Settings{SegmentBytes: 1 << 20, MaxMessageBytes: 1 << 16})

	result := make(chan error, 1)
	localPartition{p: p}.resume(backend.Write{Batch: fuzzBatch(1, 10)}, func(r backend.AppendResult) { result <- r.Err })
	testwait.True(t, "the write's result", func() bool { return len(result) == 1 })
	if err := <-result; err != nil {
		t.Error(err)
	}
	if err := (localPartition{p: p}).Confirm(); err != nil {
		t.Errorf("the leader does not confirm its term: %v", err)
	}
}
