package node

import (
	"context"

	"github.com/raftsman/raftsman/internal/cluster/clientlist"
	"github.com/raftsman/raftsman/internal/cluster/peers"
	"github.com/raftsman/raftsman/internal/raftnet"
)

// openClientList makes what shows this node's clients to operators, to peers and in the metrics.
func (n *Node) openClientList() error {
	own := clientlist.NewProcess(clientlist.Options{
		Table: n.clients, Node: n.ID(), RunsGateway: n.forwardLn != nil, Board: n.cfg.board, Logger: n.log,
	})
	network := n.host.Net()
	n.clientList = &clientlist.Cluster{
		Own:   own,
		Peers: n.peers.Peers,
		Call: func(ctx context.Context, node int32, message []byte) ([]byte, error) {
			return network.Call(ctx, node, raftnet.Bulk, peers.KindClients, message)
		},
	}
	network.Handle(peers.KindClients, n.clientList.Handle)
	return n.metrics.Register(clientlist.Metrics{Table: n.clients})
}
