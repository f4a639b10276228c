package registration

import (
	"slices"
	"testing"

	"github.com/raftsman/raftsman/internal/cluster"
)

func TestDeniedMembers(t *testing.T) {
	self := cluster.Node{Node: 1, EtcdMember: "a"}
	met := []cluster.Node{self, {Node: 2, EtcdMember: "b"}, {Node: 3, EtcdMember: "c"}, {Node: 4}, {Node: 5, EtcdMember: "b"}}
	if got := DeniedMembers(met, self, func(node int32) bool { return node != 2 }); !slices.Equal(got, []string{"c"}) {
		t.Errorf("got %v", got)
	}
}
