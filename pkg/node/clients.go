package node

import (
	"github.com/raftsman/raftsman/internal/cluster/clientlist"
)

// openClientList makes what shows this node's clients to operators, to peers and in the metrics.
func (n *Node) openClientList() error {
	own := clientlist.NewProcess(clientlist.Options{
		Table: n.clients, Node: n.ID(), RunsGateway: n.forwardLn != nil, Board: n.cfg.board, Logger: n.log,
	})
	n.clientList = &clientlist.Cluster{Own: own, Peers: n.peers.Peers, Net: n.host.Net()}
	n.clientList.Listen(n.host.Net())
	return n.metrics.Register(clientlist.Metrics{Table: n.clients})
}
