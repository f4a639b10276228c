package peers

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"slices"

	"github.com/raftsman/raftsman/internal/base/jobs"
	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/raftnet/peercall"
	"github.com/raftsman/raftsman/internal/storage/vfs"
)

// Nodes find each other without etcd: each keeps the last known registrations
// on disk, and tells its own to a peer that it has reached. One known address is
// enough for two nodes to meet, whichever of them was started first, and a node
// that came back under another address is known as soon as it has dialled.

const (
	peersFile    = "peers.json"
	maxPeersFile = 64 << 20
)

// learn takes in what a node says of itself.
func (p *Directory) learn(n cluster.Node) (changed bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	old, known := p.nodes[n.Node]
	same := known && old.Peer == n.Peer && old.Kafka == n.Kafka && old.HTTP == n.HTTP && old.Incarnation == n.Incarnation &&
		old.State == n.State && old.EtcdMember == n.EtcdMember && old.Started.Equal(n.Started) && maps.Equal(old.Listeners, n.Listeners) && maps.Equal(old.Flags, n.Flags)
	if n.Lease, n.ModRevision = 0, 0; same {
		n.Lease, n.ModRevision = old.Lease, old.ModRevision
	}
	p.nodes[n.Node] = n // without etcd, health has no other source for the rest
	return !same
}

var addressNotice = peercall.JSONNotice[cluster.Node](peercall.KindAddress)

// SendAddress sends this node's registration to a peer.
func (p *Directory) SendAddress(peer int32) {
	addressNotice.Send(p.net, p.Registration(), peer)
}

// handleAddress stores a peer's registration, unless it is incomplete or describes another node.
func (p *Directory) handleAddress(from int32, node cluster.Node) {
	complete := node.Peer != "" && node.Incarnation != ""
	if !complete || node.Node != from {
		return
	}
	changed := p.learn(node)
	if changed {
		p.net.Refresh()
		p.Changed()
	}
}

// Load takes up the addresses of the node's former life, and returns the time that was saved with them.
func (p *Directory) Load() SavedTime {
	file, err := readPeers(p.FS, p.DataDir)
	if err != nil {
		p.Logger.Warn("cannot read the saved peer addresses; waiting for etcd or the peers", "err", err)
	}
	for _, node := range file.Nodes {
		if node.Node > 0 && node.Node != p.Self {
			p.learn(node)
		}
	}
	return file.Time
}

// Saved returns the other nodes as the node of a data directory last knew them, or nothing if that is unreadable.
func Saved(fsys vfs.FS, dir string) []cluster.Node {
	file, _ := readPeers(fsys, dir) // Load reports the error
	return file.Nodes
}

// peerList is peersFile.
type peerList struct {
	Nodes []cluster.Node `json:"nodes"`
	Time  SavedTime      `json:"time,omitzero"`
}

// SavedTime is what a node has learned from its peers' clocks. Times are Unix ms.
type SavedTime struct {
	Reached int64 `json:"reached"` // by the cluster
	// Before BehindUntil, the node's clock was behind by up to BehindBy.
	BehindUntil int64 `json:"behind_until,omitempty"`
	BehindBy    int64 `json:"behind_by_ms,omitempty"`
}

func readPeers(fsys vfs.FS, dir string) (file peerList, err error) {
	buf, err := vfs.ReadSealed(fsys, vfs.Join(dir, peersFile), maxPeersFile)
	if errors.Is(err, fs.ErrNotExist) {
		return file, nil
	}
	if err != nil {
		return file, err
	}
	if bytes.HasPrefix(buf, []byte("[")) { // of an earlier version
		err = json.Unmarshal(buf, &file.Nodes)
	} else {
		err = json.Unmarshal(buf, &file)
	}
	if err != nil {
		return peerList{}, fmt.Errorf("%s: %w", peersFile, err)
	}
	return file, nil
}

// Save writes the addresses and the time if they have changed. Loads and counts change all the time and are
// left out. It is for one goroutine.
func (p *Directory) Save(at SavedTime) {
	all := p.All()
	all = slices.DeleteFunc(all, func(o cluster.Node) bool { return o.Node == p.Self })
	for i := range all {
		all[i].Leads, all[i].Replicas, all[i].Load, all[i].Room, all[i].State = 0, 0, 0, 0, cluster.StateReady
		all[i].Capacity, all[i].Staged = 0, 0
		all[i].WALGrowth = 0
	}
	addresses, err := json.Marshal(all)
	if err != nil || string(addresses) == p.written && at == p.saved {
		jobs.StateFile.Note(p.Board, p, nil)
		return
	}
	p.saved = at // on a full disk, the time alone is not retried every second
	buf, err := json.Marshal(peerList{all, at})
	if err == nil {
		err = vfs.WriteSealed(p.FS, vfs.Join(p.DataDir, peersFile), buf)
	}
	jobs.StateFile.Note(p.Board, p, err)
	if err != nil {
		p.Logger.Warn("cannot save the peer addresses", "err", err)
		return
	}
	p.written = string(addresses)
}
