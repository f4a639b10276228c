package localcluster

import (
	"context"
	"fmt"
	"strings"

	"github.com/raftsman/raftsman/pkg/node"
)

// Node is a member of a Cluster. It keeps its addresses and its data while it is stopped.
type Node struct {
	Kafka, HTTP Address

	cfg    node.Config
	failed chan<- struct{}
	node   *node.Node         // from open until Stop
	cancel context.CancelFunc // from run until Stop
	ended  chan error
}

func (n *Node) open() (err error) {
	switch n.node, err = node.New(n.cfg); {
	case err == nil:
	case strings.Contains(err.Error(), n.Kafka.Listen):
		return &PortError{"kafka", err}
	case strings.Contains(err.Error(), n.HTTP.Listen):
		return &PortError{"http", err}
	}
	return err
}

func (n *Node) run() {
	ctx, cancel := context.WithCancel(context.Background())
	n.cancel, n.ended = cancel, make(chan error, 1)
	go func() {
		err := n.node.Run(ctx)
		if err != nil {
			err = fmt.Errorf("node %d: %w", n.cfg.NodeID, err)
			select {
			case n.failed <- struct{}{}:
			default:
			}
		}
		n.ended <- err
	}()
}

// Running reports whether the node was started and has not been stopped since.
func (n *Node) Running() bool { return n.cancel != nil }

// Start runs a stopped node again, and waits until it is ready.
func (n *Node) Start(ctx context.Context) error {
	if err := n.open(); err != nil {
		return err
	}
	n.run()
	return n.node.WaitReady(ctx)
}

// Stop waits for the node's end, and returns its error if it has failed.
func (n *Node) Stop() (err error) {
	if n.Running() {
		n.cancel()
		err = <-n.ended
	} else if n.node != nil {
		err = n.node.Close()
	}
	n.node, n.cancel = nil, nil
	return err
}
