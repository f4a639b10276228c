package registration

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"net"
	"time"

	"github.com/raftsman/raftsman/internal/base/dial"
	"github.com/raftsman/raftsman/internal/bootstrap/datadir"
	"github.com/raftsman/raftsman/internal/client/adminclient"
	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/raftnet"
)

// A node id belongs to one process at a time. One with a copy of the other's data
// directory would even hold its replicas: they must not vote twice.

// newsTimeout is how long a start waits for etcd to say where the node was
// registered last; without it, what the data directory knows has to do.
const newsTimeout = 500 * time.Millisecond

// answerTimeout is how long a process may take to say who it is.
const answerTimeout = 2 * time.Second

// slowAnswerTimeout replaces it before a start at a new address, once the old address has
// accepted a connection. An overloaded process must not be taken for a dead one there.
const slowAnswerTimeout = 10 * time.Second

// GuardOptions configure a Guard.
type GuardOptions struct {
	IDAssigned         bool   // the node has no configured id
	PeerAddr, HTTPAddr string // as advertised
	// Dial reaches a peer port, and DialHTTP, which may be nil, an HTTP port.
	Dial, DialHTTP func(ctx context.Context, addr string) (net.Conn, error)

	Dir    *datadir.Dir
	Store  *cluster.Store
	Logger *slog.Logger
}

// Guard keeps two processes from running under one node id.
type Guard struct {
	GuardOptions
	net *raftnet.Net // nil until this process answers on its peer port
}

// NewGuard does nothing yet.
func NewGuard(opts GuardOptions) *Guard { return &Guard{GuardOptions: opts} }

// Attach tells the guard that this process now answers on its peer port.
func (d *Guard) Attach(net *raftnet.Net) { d.net = net }

// RefuseSecond refuses to open the replicas while the process that was registered
// last, at other addresses, answers. The registration comes later: it would be
// too late by then, and does not come at all while etcd is away.
func (d *Guard) RefuseSecond(ctx context.Context) error {
	wait, cancel := dial.WithTimeout(ctx, newsTimeout)
	defer cancel()
	v, err := d.Store.WaitFor(wait, func(v *cluster.View) bool { return v.Source == cluster.SourceEtcd })
	if err != nil {
		v = d.Store.View()
	}
	other, known := v.Nodes[d.Dir.ID.NodeID]
	if !known || d.inPlaceOf(other) || !d.answersWithin(other, slowAnswerTimeout) {
		return nil
	}
	return d.inUse(other)
}

// RefuseCopy is refuseSecond for a process that was registered at an address of this one:
// its former self, or the original of a machine that was copied with its settings. Only
// now that this node's network is up can it tell who answers there.
func (d *Guard) RefuseCopy() error {
	other, known := d.Store.View().Nodes[d.Dir.ID.NodeID]
	if !known || !d.inPlaceOf(other) || !d.Answers(other) {
		return nil
	}
	return d.inUse(other)
}

// inPlaceOf says whether this process tells others an address that the other one had.
func (d *Guard) inPlaceOf(other cluster.Node) bool {
	return other.Peer == d.PeerAddr || sameMachine(other, other.HTTP, d.HTTPAddr)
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

func (d *Guard) inUse(other cluster.Node) error {
	cause, remedy := "", "give this node another --node-id, or stop that one"
	switch assigned, copied := d.IDAssigned, other.Incarnation == d.Dir.ID.Incarnation; {
	case other.IDAssigned && !assigned && !copied:
		cause = ", which got that id from etcd because it runs without --node-id"
		remedy = fmt.Sprintf("give this node another --node-id (%d is free), or none to have one assigned", d.Store.View().NodeIDs.Next)
	case assigned && !other.IDAssigned && !copied:
		cause = ", which was configured with the id that etcd had assigned to this data directory"
		remedy = "stop that one and give it another --node-id and an empty data directory"
	}
	return fmt.Errorf("node id %d is in use by a live process at %s (pid %d, incarnation %s)%s: %s",
		other.Node, other.Peer, other.PID, other.Incarnation, cause, remedy)
}

// Answers asks at a node's HTTP address whether it is that node that serves
// there: another one may have its address by now.
func (d *Guard) Answers(other cluster.Node) bool { return d.answersWithin(other, answerTimeout) }

// answersWithin allows answerTimeout for the connection, and patience for the answer.
func (d *Guard) answersWithin(other cluster.Node, patience time.Duration) bool {
	// Once this node's own network is up it can tell an answer of its own: the address of
	// its former process may lead to it.
	if d.net != nil || loopback(other.HTTP) && !loopback(other.Peer) {
		return d.answersPeers(other, patience)
	}
	return d.answersHTTP(other, patience)
}

func (d *Guard) answersHTTP(other cluster.Node, patience time.Duration) bool {
	open := d.DialHTTP
	if open == nil {
		open = dial.TCP(0)
	}
	connect := func(ctx context.Context, addr string) (net.Conn, error) {
		ctx, cancel := dial.WithTimeout(ctx, answerTimeout)
		defer cancel()
		return open(ctx, addr)
	}
	ctx, cancel := dial.WithTimeout(context.Background(), patience)
	defer cancel()
	body, err := adminclient.Once(connect).Get(ctx, other.HTTP, "/cluster.json", 16<<20)
	if err != nil {
		return false
	}
	var found struct {
		Self struct {
			Incarnation string `json:"incarnation"`
		} `json:"self"`
	}
	err = json.Unmarshal(body, &found)
	return err == nil && found.Self.Incarnation == other.Incarnation
}

// answersPeers asks at a node's peer address. It may lead to this process, which has
// the incarnation of its former one. A node of another cluster, which was created in an emptied
// etcd, is no duplicate.
func (d *Guard) answersPeers(other cluster.Node, patience time.Duration) bool {
	ctx, cancel := dial.WithTimeout(context.Background(), answerTimeout)
	defer cancel()
	conn, err := d.Dial(ctx, other.Peer)
	if err != nil {
		return false
	}
	defer conn.Close()
	if err := conn.SetDeadline(time.Now().Add(patience)); err != nil {
		return false
	}
	found, life, err := raftnet.Ask(conn, d.Dir.ID)
	return err == nil && found.ClusterID == d.Dir.ID.ClusterID && found.Incarnation == other.Incarnation && (d.net == nil || life != d.net.Life())
}
