package replica

import (
	"errors"
	"testing"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/cluster/peers"
)

// A replica that would bootstrap beside data of its partition is refused; one
// that was begun before, one that joins, and one of another partition are not.
func TestNothingIsBegunBesideData(t *testing.T) {
	id := peers.PartitionID{TopicID: "T", Index: 0}
	r := &Manager{onDisk: map[uint64]replicaFile{7: {TopicID: "T"}, 8: {TopicID: "T", Index: 1}}}
	for _, tt := range []struct {
		name    string
		id      peers.PartitionID
		replica uint64
		initial []uint64
		givenUp []uint64
		refused bool
	}{
		{"beside data", id, 90, []uint64{90, 91}, nil, true},
		{"beside data that is given up", id, 90, []uint64{90, 91}, []uint64{7}, false},
		{"begun before", id, 7, []uint64{7, 9}, nil, false},
		{"moved away and back", id, 90, []uint64{7, 9}, nil, false},
		{"another partition", peers.PartitionID{TopicID: "T", Index: 2}, 90, []uint64{90}, nil, false},
		{"a topic of the same name", peers.PartitionID{TopicID: "U", Index: 0}, 90, []uint64{90}, nil, false},
	} {
		a := cluster.Assignment{Recovered: &cluster.Recovery{GivenUp: tt.givenUp}}
		for i, replica := range tt.initial {
			a.Initial = append(a.Initial, cluster.Replica{Node: int32(i + 1), ID: replica})
		}
		if err := r.begunAnew(tt.id, tt.replica, a); (err != nil) != tt.refused {
			t.Errorf("%s: %v", tt.name, err)
		}
	}
}

// TestNothingIsWrittenBesideData: a replica that is refused leaves nothing behind that would
// let it begin at the next try.
func TestNothingIsWrittenBesideData(t *testing.T) {
	l, mem, p := newLeader(t)
	appendBatches(t, p, 1)
	anew := before
	anew.Replicas = []cluster.Replica{{Node: 1, ID: 90, Incarnation: "i1"}}
	refused := l.r.Reconcile(t.Context(), viewOf(anew))
	names, err := mem.List("/data/partitions")
	if !refused || err != nil || len(names) != 1 || names[0] != "71" || l.r.Count() != 1 {
		t.Errorf("refused %t; partitions %v, %v; %d open", refused, names, err, l.r.Count())
	}
}

func TestFailureIsSaidOnce(t *testing.T) {
	r, id := &Manager{}, peers.PartitionID{TopicID: "T", Index: 0}
	for i, tt := range []struct {
		err  error
		want bool
	}{{errors.New("a"), true}, {errors.New("a"), false}, {errors.New("b"), true}, {nil, false}, {errors.New("b"), true}} {
		if got := r.sayOnce(id, tt.err); got != tt.want {
			t.Errorf("%d: %v is said: %v", i, tt.err, got)
		}
	}
}
