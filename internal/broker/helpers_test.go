package broker

import (
	"fmt"
	"testing"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/cluster/peers"
	"github.com/raftsman/raftsman/internal/raftnet/peercall"
	"github.com/raftsman/raftsman/internal/replica"
	"github.com/raftsman/raftsman/internal/replica/nodehealth"
	"github.com/raftsman/raftsman/internal/testkit/peertest"
)

// bareBroker is that of node 1, which has no replicas and reaches no other node.
func bareBroker(store *cluster.Store) *Broker {
	return New(Options{
		Self: 1, Store: store, Peers: peers.NewDirectory(peers.Options{Self: 1}), Changes: new(peers.Notifier), Replicas: new(replica.Manager), Monitor: &nodehealth.Monitor{Options: nodehealth.Options{Disks: new(nodehealth.Disks)}},
		Leaders: peers.NewLeaders(1, nil, nil, func([]peers.PartitionID) {}, nil),
	})
}

// hearLeader tells a broker what a node says of a partition.
func hearLeader(tb testing.TB, b *Broker, node int32, id peers.PartitionID, term uint64, leading bool) {
	msg := fmt.Appendf(nil, `{"leads":[{"topic_id":%q,"partition":%d,"term":%d,"leading":%t}]}`, id.TopicID, id.Index, term, leading)
	net := &peertest.Loopback{From: node}
	b.Leaders.Listen(net)
	if _, err := net.Deliver(peercall.KindLeaders.Number, msg); err != nil {
		tb.Fatal(err)
	}
}
