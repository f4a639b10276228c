package raftnet

import (
	"testing"
	"time"

	"github.com/hashicorp/raft"
)

// Each node chooses its own number of connections, and a raft group's appends keep their order.
func TestManyDataConnections(t *testing.T) {
	const conns, groups, appends = 8, 32, 2
	_, a, b, _, _ := pair(t, func(o *Options) {
		if o.PingTimeout = time.Minute; o.Identity.NodeID == 1 {
			o.DataConns = conns
		}
	})
	p, _ := a.knownPeer(2)
	waitFor(t, "connections whose queues together equal those of two", func() bool {
		queues := 0
		for slot := range conns {
			c, _, err := p.ready(1 + slot)
			if err != nil {
				return false
			}
			queues += c.out.limit
		}
		return queues == 2*dataQueueBytes
	})
	used := make(map[int]bool)
	for group := 2; group < 2+groups; group++ {
		follower, seen := replica(group, 2), make(chan uint64, appends)
		used[p.dataSlot(follower)] = true
		respond(t, openGroup(t, b, follower), func(cmd any) { seen <- cmd.(*raft.AppendEntriesRequest).PrevLogEntry })
		pipe, err := openGroup(t, a, replica(group, 1)).AppendEntriesPipeline(serverOf(follower))
		if err != nil {
			t.Fatal(err)
		}
		for i, size := range [appends]int{256 << 10, 1} { // on another connection, the second would overtake
			if _, err := pipe.AppendEntries(entries(uint64(i), 1, size), new(raft.AppendEntriesResponse)); err != nil {
				t.Fatal(err)
			}
		}
		if first := <-seen; first != 0 {
			t.Errorf("raft group %d got append %d first", group, first)
		}
		pipe.Close()
	}
	if len(used) != conns {
		t.Errorf("the raft groups use %d of %d connections", len(used), conns)
	}
}
