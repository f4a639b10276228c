package replication_test

import (
	"errors"
	"fmt"
	"io"
	"log"
	"net"
	"os"
	"time"

	"github.com/hashicorp/raft"

	"github.com/raftsman/raftsman/pkg/replication"
)

// nodes is the Resolver of a fixed cluster, in which replica N is on node N.
type nodes map[int32]net.Listener

func (n nodes) NodeOf(replica uint64) (int32, bool) { return int32(replica), n[int32(replica)] != nil }
func (n nodes) PeerAddr(node int32) (string, bool)  { return n[node].Addr().String(), true }
func (n nodes) Peers() []int32                      { return []int32{1, 2, 3} }

// printer is a state machine that passes on what was committed. A real one keeps state, and
// writes and restores snapshots of it.
type printer chan<- string

func (p printer) ApplyBatch(entries []*raft.Log) []any {
	for _, e := range entries {
		if e.Type == raft.LogCommand {
			p <- string(e.Data)
		}
	}
	return make([]any, len(entries))
}

func (printer) Snapshot() (raft.FSMSnapshot, error) { return nil, errors.ErrUnsupported }
func (printer) Restore(io.ReadCloser) error         { return errors.ErrUnsupported }

// Three nodes in one process replicate one group. A host can hold thousands, on one log.
func Example() {
	check := func(err error) {
		if err != nil {
			log.Fatal(err)
		}
	}
	dir, err := os.MkdirTemp("", "replication")
	check(err)
	defer os.RemoveAll(dir)
	cluster := nodes{}
	for _, id := range cluster.Peers() {
		cluster[id], err = net.Listen("tcp", "127.0.0.1:0")
		check(err)
	}

	applied, groups := make(chan string, 3), []*replication.Group{}
	for id, listener := range cluster {
		host, err := replication.Open(replication.Config{
			Dir: fmt.Sprint(dir, "/", id), ClusterID: "example", NodeID: id, Incarnation: fmt.Sprint("disk-", id),
			Store: replication.StoreWAL, WALFileSize: 1 << 20, Listener: listener, Resolver: cluster,
		})
		check(err)
		defer host.Close()
		check(host.Start())
		group, err := host.OpenGroup(replication.GroupConfig{
			Replica: uint64(id), Name: "greetings", Initial: []uint64{1, 2, 3}, StateMachine: printer(applied),
		})
		check(err)
		groups = append(groups, group)
	}

	// Only the leader takes a proposal.
	for i := 0; errors.Is(groups[i%3].Propose([]byte("hello"), nil).Error(), raft.ErrNotLeader); i++ {
		time.Sleep(10 * time.Millisecond)
	}
	fmt.Println(<-applied, <-applied, <-applied)
	// Output: hello hello hello
}
