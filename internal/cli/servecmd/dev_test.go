package servecmd

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/raftsman/raftsman/pkg/node"
)

// TestDevNodeEndsBeforeItsPeersKnowIt: a node that ends when all are ready already, and
// have not met yet, ends the command too.
func TestDevNodeEndsBeforeItsPeersKnowIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
		defer cancel()
		d := devFlags{nodes: 2}
		ended, full := make(chan error, d.nodes), errors.New("the disk is full")
		time.AfterFunc(time.Second, func() { ended <- full })
		nodes := []*node.Node{new(node.Node), new(node.Node)} // they never reach each other
		if ready, err := d.waitForPeers(ctx, nodes, ended); ready || !errors.Is(err, full) {
			t.Errorf("got %v, %v; want the node's end", ready, err)
		}
	})
}
