package localcluster

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/raftsman/raftsman/pkg/node"
)

// TestNodeEndsBeforeItsPeersKnowIt: a node that ends when all are ready already, and
// have not met yet, ends the start too.
func TestNodeEndsBeforeItsPeersKnowIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
		defer cancel()
		c := Cluster{failed: make(chan struct{}, 1)}
		c.Nodes = []*Node{{node: new(node.Node)}, {node: new(node.Node)}} // they never reach each other
		time.AfterFunc(time.Second, func() { c.failed <- struct{}{} })
		if err := c.awaitPeers(ctx); !errors.Is(err, ErrNodeFailed) {
			t.Errorf("got %v; want the node's end", err)
		}
	})
}
