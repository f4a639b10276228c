package testcluster

import (
	"fmt"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/testkit/testwait"
)

func TestDrainedNodeIsCordoned(t *testing.T) {
	t.Parallel()
	c := Start(t, 3, nil)
	client := c.Client()
	if err := c.metadata(t).store.CreateOp(t.Context(), "drain", cluster.Op{Kind: cluster.OpDrain, Node: 3}); err != nil {
		t.Fatal(err)
	}
	for _, node := range []int{3, 2, 1} {
		testwait.For(t, "only node 3 to be cordoned", func() error {
			resp, err := kmsg.NewPtrDescribeLogDirsRequest().RequestWith(t.Context(), client.Broker(node))
			if err == nil && resp.Dirs[0].IsCordoned != (node == 3) {
				err = fmt.Errorf("node %d has %+v", node, resp.Dirs)
			}
			return err
		})
	}
}
