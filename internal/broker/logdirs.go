package broker

import (
	"cmp"
	"math"
	"net"
	"slices"
	"strconv"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/cluster/peers"
	"github.com/raftsman/raftsman/internal/kafka/backend"
	"github.com/raftsman/raftsman/internal/replica"
	"github.com/raftsman/raftsman/internal/storage/vfs"
)

// LogDirs implements backend.Administration.
func (b *Broker) LogDirs() []backend.LogDir {
	d := backend.LogDir{Path: b.DataDir, Total: -1, Usable: b.Monitor.FreeBytes()}
	if total, err := vfs.Total(b.FS, b.DataDir); err == nil {
		d.Total = int64(min(total, 1<<62))
	}
	_, d.Cordoned = b.Store.View().Wishes[b.Self]                 // drained or decommissioned
	newest := make(map[peers.PartitionID]*replica.LocalPartition) // another one may be on its way out
	for _, o := range b.Replicas.Partitions() {
		if was := newest[o.ID]; was == nil || o.ReplicaID > was.ReplicaID {
			newest[o.ID] = o
		}
	}
	for _, o := range newest {
		d.Replicas = append(d.Replicas, backend.LogDirReplica{
			TopicPartition: backend.TopicPartition{Topic: o.Topic, Index: o.ID.Index}, Size: o.Partition.Size(),
		})
	}
	slices.SortFunc(d.Replicas, func(x, y backend.LogDirReplica) int {
		return cmp.Or(cmp.Compare(x.Topic, y.Topic), cmp.Compare(x.Index, y.Index))
	})
	return []backend.LogDir{d}
}

// Absent implements backend.Administration.
func (b *Broker) Absent(listener string) []backend.Broker {
	live := make(map[int32]bool)
	for _, l := range b.Brokers(listener) {
		live[l.ID] = true
	}
	var absent []backend.Broker
	for _, node := range b.Peers.All() {
		if !live[node.Node] {
			absent = append(absent, brokerOn(node, listener))
		}
	}
	return absent
}

// Quorum implements backend.Administration.
func (b *Broker) Quorum() backend.Quorum {
	v, q := b.Store.View(), backend.Quorum{Leader: -1}
	q.Revision = v.Revision
	for _, c := range v.Candidates {
		q.Voters = append(q.Voters, c.Node)
	}
	slices.Sort(q.Voters)
	q.Voters = slices.Compact(q.Voters) // one that has started again may have two
	if w := v.Winner; w != nil && b.Monitor.Serving(w.Node) {
		q.Leader, q.Epoch = w.Node, int32(min(w.CreateRevision, math.MaxInt32))
	}
	return q
}

// brokerOn is a node as clients of a listener see it; without a port if it has
// said none.
func brokerOn(node cluster.Node, listener string) backend.Broker {
	addr, ok := node.Listeners[listener]
	if !ok {
		addr = node.Kafka
	}
	out := backend.Broker{ID: node.Node, Rack: node.Rack}
	host, port, err := net.SplitHostPort(addr)
	if p, perr := strconv.ParseUint(port, 10, 16); err == nil && perr == nil {
		out.Host, out.Port = host, int32(p)
	}
	return out
}
