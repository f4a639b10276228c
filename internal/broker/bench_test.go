package broker

import (
	"fmt"
	"testing"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/cluster/peers"
)

// wideView is a settled cluster of 100 nodes and 10,000 partitions in so many topics.
func wideView(topics int32) *cluster.View {
	const nodes, partitions = 100, 10_000
	v := &cluster.View{
		Source: cluster.SourceEtcd, Topics: cluster.TopicMap{}, Nodes: map[int32]cluster.Node{},
		Assignments: cluster.AssignmentMap{}, Status: map[int32]cluster.NodeStatus{},
	}
	for id := range int32(nodes) {
		v.Nodes[id+1] = cluster.Node{Node: id + 1, MaxBatch: 1 << 20}
		v.Status[id+1] = cluster.NodeStatus{Node: id + 1, Leads: map[string]map[int32]uint64{}}
	}
	for i := range topics {
		name, id := fmt.Sprint("t", i), fmt.Sprintf("00000000-0000-0000-0000-%012d", i)
		v.Topics.Set(name, cluster.Topic{ID: id, Partitions: partitions / topics, ReplicationFactor: 3})
		for p := range partitions / topics {
			at := i*(partitions/topics) + p
			a := cluster.Assignment{TopicID: id, Placement: cluster.Placement{Epoch: 1, Generation: 1}}
			for r := range int32(3) {
				a.Replicas = append(a.Replicas, cluster.Replica{Node: (at+r)%nodes + 1, ID: uint64(3*at + r + 1), Incarnation: "i"})
			}
			v.Assignments.Set(cluster.TopicPartition{Topic: name, Partition: p}, a)
			leads := v.Status[a.Replicas[0].Node].Leads
			if leads[name] == nil {
				leads[name] = map[int32]uint64{}
			}
			leads[name][p] = 2
		}
	}
	return v
}

// BenchmarkTopics makes all topics anew, as clients have a node do after each change of
// the view.
func BenchmarkTopics(b *testing.B) {
	store, err := cluster.New(cluster.Options{Client: &clientv3.Client{}, Cluster: "test"})
	if err != nil {
		b.Fatal(err)
	}
	broker := bareBroker(store)
	for _, topics := range []int32{10, 1000} {
		b.Run(fmt.Sprintf("topics=%d", topics), func(b *testing.B) {
			v := wideView(topics)
			for tp, a := range v.Assignments.All() {
				hearLeader(b, broker, a.Replicas[0].Node, peers.PartitionID{TopicID: a.TopicID, Index: tp.Partition}, 2, true)
			}
			b.ReportAllocs()
			for b.Loop() {
				for name, t := range v.Topics.All() {
					broker.build(v, name, t)
				}
			}
		})
	}
}
