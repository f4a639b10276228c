package peers

import (
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/raftsman/raftsman/internal/base/jobs"
	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/raftnet/peercall"
	"github.com/raftsman/raftsman/internal/storage/vfs"
)

// Directory tells the network where nodes and replicas are. A node whose
// registration vanished keeps its last address: its lease may have expired
// while it is well.
type Directory struct {
	Options
	net     Transport // nil until attach
	written string    // to the file, by save
	saved   SavedTime // as of the last attempt to write it

	mu       sync.Mutex
	nodes    map[int32]cluster.Node // the last registration of each node
	replicas locations
	retired  map[int32]bool // see cluster.View.Retired; they are not dialled
	last     *cluster.View
}

// Transport carries messages to other nodes. *raftnet.Net is one.
type Transport interface {
	peercall.Caller
	peercall.Sender
	peercall.Receiver
	Alive(node int32) bool
	Refresh()
}

// Options configure a Directory.
type Options struct {
	Self    int32
	FS      vfs.FS
	DataDir string
	Logger  *slog.Logger
	Board   *jobs.Board
	// Registration is what this node says of itself.
	Registration func() cluster.Node
	// Changed is called when a peer has sent a new registration.
	Changed func()
}

// NewDirectory returns a directory that knows no node.
func NewDirectory(opts Options) *Directory {
	return &Directory{Options: opts, nodes: make(map[int32]cluster.Node), replicas: locations{byID: make(map[uint64]location)}}
}

// Attach connects the directory to the network that resolves addresses through it. It is called
// before the network starts.
func (p *Directory) Attach(net Transport) {
	p.net = net
	addressNotice.Handle(net, p.handleAddress)
}

// Alive says whether a node can be reached; this one can.
func (p *Directory) Alive(node int32) bool {
	return node == p.Self || p.net != nil && p.net.Alive(node)
}

// Reached counts the nodes that are alive, this one included.
func (p *Directory) Reached() int {
	n := 1
	for _, peer := range p.Peers() {
		if p.Alive(peer) {
			n++
		}
	}
	return n
}

// Update takes in a view. Replicas that are gone from it stay known while they are used: a group
// may still be on its way from one assignment to the next.
func (p *Directory) Update(v *cluster.View) {
	p.mu.Lock()
	defer p.mu.Unlock()
	// What etcd has just said counts; an old view tells only of nodes that have
	// not told more themselves since.
	fresh := v.Source == cluster.SourceEtcd && v.Frozen == "" && v != p.last
	last := p.last
	if p.last = v; v == last || v.Differs(last, cluster.Layout|cluster.Reports) {
		p.retired = v.Retired()
	}
	for id, n := range v.Nodes {
		if _, known := p.nodes[id]; fresh || !known {
			p.nodes[id] = n
		}
	}
	if v != last && !v.Differs(last, cluster.Layout) {
		return
	}
	for a := range v.RaftGroups() {
		for _, r := range a.Replicas {
			p.replicas.set(r.ID, r.Node)
		}
		for _, r := range a.Initial {
			p.replicas.set(r.ID, r.Node)
		}
		for _, r := range a.Former {
			p.replicas.set(r.ID, r.Node)
		}
	}
	p.replicas.sweep(time.Now())
}

// NoteHolds takes in which replicas a node says it has, unless more is known.
func (p *Directory) NoteHolds(node int32, replicas []uint64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, id := range replicas {
		if _, known := p.replicas.get(id); !known {
			p.replicas.set(id, node)
		}
	}
}

// Locate takes in where replicas are that the view does not name.
func (p *Directory) Locate(replicas []cluster.Replica) {
	for _, r := range replicas {
		p.NoteHolds(r.Node, []uint64{r.ID})
	}
}

// NodeOf implements replication.Resolver.
func (p *Directory) NodeOf(replica uint64) (int32, bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.replicas.get(replica)
}

// PeerAddr implements replication.Resolver.
func (p *Directory) PeerAddr(node int32) (string, bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	n, ok := p.nodes[node]
	return n.Peer, ok && n.Peer != ""
}

// State is what a node said of itself last, to etcd or to this node.
func (p *Directory) State(node int32) string {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.nodes[node].State
}

// Node is the last registration of a node.
func (p *Directory) Node(id int32) (cluster.Node, bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	n, ok := p.nodes[id]
	return n, ok
}

// Peers implements replication.Resolver.
func (p *Directory) Peers() []int32 {
	p.mu.Lock()
	defer p.mu.Unlock()
	ids := make([]int32, 0, len(p.nodes))
	for id := range p.nodes {
		if id != p.Self && !p.retired[id] {
			ids = append(ids, id)
		}
	}
	slices.Sort(ids)
	return ids
}

func (p *Directory) IsRetired(node int32) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.retired[node]
}

// All returns the last registrations of all nodes, by id.
func (p *Directory) All() []cluster.Node {
	p.mu.Lock()
	defer p.mu.Unlock()
	all := make([]cluster.Node, 0, len(p.nodes))
	for _, n := range p.nodes {
		all = append(all, n)
	}
	slices.SortFunc(all, func(a, b cluster.Node) int { return int(a.Node) - int(b.Node) })
	return all
}
