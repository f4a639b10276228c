package peers

import (
	"encoding/json"
	"fmt"
	"log/slog"
	"maps"
	"runtime"
	"slices"
	"sync"

	"github.com/raftsman/raftsman/internal/cluster"
)

// Leaders is who leads what, as the nodes tell each other: with each change of
// a leadership, and whole when a connection comes up. The highest term wins.
// No etcd is needed for it, so a node without a replica answers Metadata truly
// while etcd is away.
type Leaders struct {
	self   int32
	peers  func() []int32
	send   func(node int32, msg []byte)
	log    *slog.Logger
	notify func([]PartitionID) // something changed

	mu      sync.Mutex
	known   map[PartitionID]Leader
	own     map[PartitionID]Leader // what this node leads
	shards  map[uint64]PartitionID // the shards among them, by replica
	news    []leaderRecord         // for all peers
	behind  []int32                // peers that are to be told everything
	telling bool                   // tell runs
	closed  bool
	wg      sync.WaitGroup
}

// PartitionID is a partition of one life of a topic, or a shard (cluster.ShardTopicID).
type PartitionID struct {
	TopicID string
	Index   int32
}

// Leader of a partition. Node is 0 when the last known one stepped down.
type Leader struct {
	Node   int32
	Term   uint64
	InSync []int32 // nodes
	// replica is the own one that leads; known in own only.
	replica uint64
}

// leaderMessage goes from node to node.
type leaderMessage struct {
	From  int32          `json:"from"`
	Leads []leaderRecord `json:"leads"`
}

type leaderRecord struct {
	TopicID string  `json:"topic_id"`
	Index   int32   `json:"partition"`
	Term    uint64  `json:"term"`
	Leading bool    `json:"leading"` // false: the sender stepped down
	InSync  []int32 `json:"in_sync,omitempty"`
}

const (
	// maxLeaderRecords in one message, so that it stays far below a frame's bound.
	maxLeaderRecords = 2000
)

func NewLeaders(self int32, peers func() []int32, send func(int32, []byte), notify func([]PartitionID), log *slog.Logger) *Leaders {
	return &Leaders{self: self, peers: peers, send: send, notify: notify, log: log,
		known: make(map[PartitionID]Leader), own: make(map[PartitionID]Leader), shards: make(map[uint64]PartitionID)}
}

// Of returns the last known leader of a partition.
func (l *Leaders) Of(id PartitionID) (Leader, bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	k, ok := l.known[id]
	return k, ok && k.Node != 0
}

// Count is the number of partitions that this node leads.
func (l *Leaders) Count() (n int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for id := range l.own {
		if !cluster.IsShardID(id.TopicID) {
			n++
		}
	}
	return n
}

// Led returns what this node leads.
func (l *Leaders) Led() map[PartitionID]Leader {
	l.mu.Lock()
	defer l.mu.Unlock()
	return maps.Clone(l.own)
}

// Set notes whether a replica here leads, and has the peers told. Those are in sync with
// a new leader that were with the one before: a change of the leader leaves nobody behind.
// A partition in a shard has the shard's replica, and its in-sync set.
func (l *Leaders) Set(id PartitionID, replica, term uint64, leading bool) {
	l.mu.Lock()
	before, led := l.own[id]
	if !leading && (!led || before.replica != replica) {
		l.mu.Unlock()
		return
	}
	rec := leaderRecord{TopicID: id.TopicID, Index: id.Index, Term: term, Leading: leading}
	if leading {
		rec.InSync = slices.Clone(l.known[id].InSync)
		if cluster.IsShardID(id.TopicID) {
			l.shards[replica] = id
		} else if shard, in := l.shards[replica]; in {
			rec.InSync = slices.Clone(l.own[shard].InSync)
		}
		if !slices.Contains(rec.InSync, l.self) {
			rec.InSync = append(rec.InSync, l.self)
			slices.Sort(rec.InSync)
		}
		l.own[id] = Leader{l.self, term, rec.InSync, replica}
	} else {
		if delete(l.own, id); l.shards[replica] == id {
			delete(l.shards, replica)
		}
		rec.Term = before.Term
	}
	l.announce(rec)
}

// SetInSync notes who is in sync with a replica that leads here, and with its partitions if it is
// a shard's, and has the peers told. If it does not lead any more in that term, nothing changes.
func (l *Leaders) SetInSync(id PartitionID, replica, term uint64, inSync []int32) {
	l.mu.Lock()
	k := l.own[id]
	if k.replica != replica || k.Term != term {
		l.mu.Unlock()
		return
	}
	ids := []PartitionID{id}
	if l.shards[replica] == id && !slices.Equal(k.InSync, inSync) {
		for member, k := range l.own {
			if member != id && k.replica == replica && k.Term == term {
				ids = append(ids, member)
			}
		}
	}
	records := make([]leaderRecord, len(ids))
	for i, id := range ids {
		l.own[id] = Leader{l.self, term, inSync, replica}
		records[i] = leaderRecord{TopicID: id.TopicID, Index: id.Index, Term: term, Leading: true, InSync: inSync}
	}
	l.announce(records...)
}

// announce tells of those records that are changes. It unlocks mu.
func (l *Leaders) announce(records ...leaderRecord) {
	var changed []PartitionID
	for _, rec := range records {
		if l.mergeLocked(l.self, rec) {
			l.news, changed = append(l.news, rec), append(changed, PartitionID{rec.TopicID, rec.Index})
			l.tellLocked()
		}
	}
	l.mu.Unlock()
	if len(changed) > 0 {
		l.notify(changed)
	}
}

// SendAll has a peer that came up told of everything that this node leads.
func (l *Leaders) SendAll(peer int32) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !slices.Contains(l.behind, peer) {
		l.behind = append(l.behind, peer)
	}
	l.tellLocked()
}

func (l *Leaders) tellLocked() {
	if !l.telling && !l.closed {
		l.telling = true
		l.wg.Go(l.tell)
	}
}

// tell sends what there is to tell, and ends. Nobody else sends, so that what is older
// never comes last. When a node has died, hundreds of partitions get leaders at the same
// moment: what else is about to run goes first, so that one message has many of them.
func (l *Leaders) tell() {
	for {
		runtime.Gosched()
		records, to := l.next()
		if len(to) == 0 {
			return
		}
		for part := range slices.Chunk(records, maxLeaderRecords) {
			msg := l.encode(part)
			for _, peer := range to {
				l.send(peer, msg)
			}
		}
	}
}

// next returns what is to be told next, and whom. Nobody: there is nothing, and tell ends.
func (l *Leaders) next() (records []leaderRecord, to []int32) {
	peers := l.peers()
	l.mu.Lock()
	defer l.mu.Unlock()
	switch {
	case len(l.behind) > 0:
		to, l.behind = l.behind, nil
		for id, k := range l.own {
			records = append(records, leaderRecord{TopicID: id.TopicID, Index: id.Index, Term: k.Term, Leading: true, InSync: k.InSync})
		}
	case len(l.news) > 0 && len(peers) > 0:
		records, to, l.news = l.news, peers, nil
	default:
		l.news, l.telling = nil, false
	}
	return records, to
}

// Close returns when all was sent, and has nothing more sent.
func (l *Leaders) Close() error {
	l.mu.Lock()
	l.closed = true
	l.mu.Unlock()
	l.wg.Wait()
	return nil
}

func (l *Leaders) encode(records []leaderRecord) []byte {
	msg, err := json.Marshal(leaderMessage{From: l.self, Leads: records})
	if err != nil {
		panic(fmt.Sprintf("BUG: encode leaders: %v", err)) // plain numbers and strings
	}
	return msg
}

// Receive merges what a peer tells.
func (l *Leaders) Receive(from int32, msg []byte) ([]byte, error) {
	var m leaderMessage
	if err := json.Unmarshal(msg, &m); err != nil {
		return nil, fmt.Errorf("leaders from node %d: %w", from, err)
	}
	var changed []PartitionID
	l.mu.Lock()
	for _, rec := range m.Leads {
		if l.mergeLocked(from, rec) {
			changed = append(changed, PartitionID{rec.TopicID, rec.Index})
		}
	}
	l.mu.Unlock()
	if len(changed) > 0 {
		l.notify(changed)
	}
	return nil, nil
}

func (l *Leaders) mergeLocked(from int32, rec leaderRecord) (changed bool) {
	id := PartitionID{rec.TopicID, rec.Index}
	old := l.known[id]
	if rec.Term < old.Term {
		return false
	}
	if !rec.Leading {
		if old.Node != from {
			return false
		}
		l.known[id] = Leader{Term: rec.Term, InSync: old.InSync}
		return true
	}
	if old.Node == from && old.Term == rec.Term && slices.Equal(old.InSync, rec.InSync) {
		return false
	}
	l.known[id] = Leader{Node: from, Term: rec.Term, InSync: rec.InSync}
	return true
}

// Forget drops partitions that no longer exist.
func (l *Leaders) Forget(exists func(PartitionID) bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for id := range l.known {
		if !exists(id) {
			delete(l.known, id)
		}
	}
	for id := range l.own {
		if !exists(id) {
			delete(l.own, id)
		}
	}
}

// Survivors says of a partition whether its topic was not deleted between two views. last may be nil.
func Survivors(last, v *cluster.View) func(PartitionID) bool {
	gone := make(map[string]bool)
	for id := range v.Deleted {
		gone[id] = true
	}
	if last != nil {
		for _, t := range last.Topics {
			gone[t.ID] = true
		}
	}
	for _, t := range v.Topics {
		delete(gone, t.ID)
	}
	return func(id PartitionID) bool { return !gone[id.TopicID] }
}
