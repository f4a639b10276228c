package node

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/raftnet"
	"github.com/raftsman/raftsman/pkg/election"
)

// A node id belongs to one process at a time. One with a copy of the other's data
// directory would even hold its replicas: they must not vote twice.

// newsTimeout is how long a start waits for etcd to say where the node was
// registered last; without it, what the data directory knows has to do.
const newsTimeout = 500 * time.Millisecond

// answerTimeout is how long a process may take to say who it is.
const answerTimeout = 2 * time.Second

// refuseSecond refuses to open the replicas while the process that was registered
// last, at other addresses, answers. The registration comes later: it would be
// too late by then, and does not come at all while etcd is away.
func (n *Node) refuseSecond(ctx context.Context) error {
	wait, cancel := context.WithTimeout(ctx, newsTimeout)
	defer cancel()
	v, err := n.store.WaitFor(wait, func(v *cluster.View) bool { return v.Source == cluster.SourceEtcd })
	if err != nil {
		v = n.store.View()
	}
	other, known := v.Nodes[n.dir.id.NodeID]
	if !known || n.inPlaceOf(other) || !n.answers(other) {
		return nil
	}
	return n.inUse(other)
}

// refuseCopy is refuseSecond for a process that was registered at an address of this one:
// its former self, or the original of a machine that was copied with its settings. Only
// now that this node's network is up can it tell who answers there.
func (n *Node) refuseCopy() error {
	other, known := n.store.View().Nodes[n.dir.id.NodeID]
	if !known || !n.inPlaceOf(other) || !n.answers(other) {
		return nil
	}
	return n.inUse(other)
}

// inPlaceOf says whether this process tells others an address that the other one had.
func (n *Node) inPlaceOf(other cluster.Node) bool {
	httpAddr, _ := advertised(n.cfg.HTTPAdvertise, n.httpLn.Addr())
	peer, _ := advertised(n.cfg.PeerAdvertise, n.peerLn.Addr())
	return other.Peer == peer || sameMachine(other, other.HTTP, httpAddr)
}

// onHeld decides when another lease holds this node's key. Who holds it is asked: at the
// address of its own former process the original of a copied machine may live. If nobody
// answers there, that process is dead. A key without a lease is nobody's.
func (n *Node) onHeld(held *election.HeldError) (takeOver bool, err error) {
	if held.Lease == clientv3.NoLease {
		return true, nil // no node writes that: somebody has edited the key by hand
	}
	var other cluster.Node
	if json.Unmarshal(held.Value, &other) != nil {
		return false, nil // nonsense under a lease: wait until it expires
	}
	if n.answers(other) {
		return false, n.inUse(other)
	}
	me := n.self()
	// If not, it is probably dead: wait until its lease expires.
	return other.Incarnation == me.Incarnation && (other.Peer == me.Peer || sameMachine(other, other.Kafka, me.Kafka) || sameMachine(other, other.HTTP, me.HTTP)), nil
}

// sameMachine says whether an address of the other process proves that it ran where
// this one has mine now. Every machine has the same loopback addresses: they prove it
// only of a node that no other machine reaches.
func sameMachine(other cluster.Node, addr, mine string) bool {
	return addr == mine && (!loopback(addr) || loopback(other.Peer))
}

func loopback(addr string) bool {
	host, _, _ := net.SplitHostPort(addr)
	ip := net.ParseIP(host)
	return host == "localhost" || ip != nil && ip.IsLoopback()
}

func (n *Node) inUse(other cluster.Node) error {
	cause, remedy := "", "give this node another --node-id, or stop that one"
	switch assigned, copied := n.cfg.NodeID == 0, other.Incarnation == n.dir.id.Incarnation; {
	case other.IDAssigned && !assigned && !copied:
		cause = ", which got that id from etcd because it runs without --node-id"
		remedy = fmt.Sprintf("give this node another --node-id (%d is free), or none to have one assigned", n.store.View().NodeIDs.Next)
	case assigned && !other.IDAssigned && !copied:
		cause = ", which was configured with the id that etcd had assigned to this data directory"
		remedy = "stop that one and give it another --node-id and an empty data directory"
	}
	return fmt.Errorf("node id %d is in use by a live process at %s (pid %d, incarnation %s)%s: %s",
		other.Node, other.Peer, other.PID, other.Incarnation, cause, remedy)
}

// answers asks at a node's HTTP address whether it is that node that serves
// there: another one may have its address by now.
func (n *Node) answers(other cluster.Node) bool {
	// Once this node's own network is up it can tell an answer of its own: the address of
	// its former process may lead to it.
	if n.host != nil || loopback(other.HTTP) && !loopback(other.Peer) {
		return n.answersPeers(other)
	}
	return n.answersHTTP(other)
}

func (n *Node) answersHTTP(other cluster.Node) bool {
	client := http.Client{Timeout: answerTimeout}
	if dial := n.cfg.DialHTTP; dial != nil {
		client.Transport = &http.Transport{DisableKeepAlives: true, DialContext: func(ctx context.Context, _, addr string) (net.Conn, error) { return dial(ctx, addr) }}
	}
	resp, err := client.Get("http://" + other.HTTP + "/cluster.json")
	if err != nil {
		return false
	}
	defer resp.Body.Close()
	var found struct {
		Self struct {
			Incarnation string `json:"incarnation"`
		} `json:"self"`
	}
	err = json.NewDecoder(io.LimitReader(resp.Body, 16<<20)).Decode(&found)
	return err == nil && found.Self.Incarnation == other.Incarnation
}

// answersPeers asks at a node's peer address. It may lead to this process, which has
// the incarnation of its former one.
func (n *Node) answersPeers(other cluster.Node) bool {
	ctx, cancel := context.WithTimeout(context.Background(), answerTimeout)
	defer cancel()
	conn, err := n.cfg.Dial(ctx, other.Peer)
	if err != nil {
		return false
	}
	defer conn.Close()
	if err := conn.SetDeadline(time.Now().Add(answerTimeout)); err != nil {
		return false
	}
	found, life, err := raftnet.Ask(conn, n.dir.id)
	return err == nil && found.Incarnation == other.Incarnation && (n.host == nil || life != n.host.Net().Life())
}
