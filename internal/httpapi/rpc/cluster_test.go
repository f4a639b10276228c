package rpc

import (
	"testing"

	"github.com/raftsman/raftsman/internal/cluster"
)

func TestOperationNamesItsShard(t *testing.T) {
	got := operation("id", &cluster.Op{Kind: cluster.OpTransfer, Shard: 7, Node: 2})
	if got.Shard != 7 || got.Topic != "" || got.Node != 2 {
		t.Errorf("a transfer of shard 7 to node 2 is shown as %v", got)
	}
}
