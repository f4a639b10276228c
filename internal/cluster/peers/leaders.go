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

// Leaders tracks the leaders of partitions and shards. Nodes send each other every change of their own
// leaderships, and all of them when a connection opens or a digest differs. The highest term wins.
// This needs no etcd, so any node can serve Metadata requests while etcd is down.
type Leaders struct {
	self   int32
	peers  func() []int32
	send   func(node int32, kind byte, msg []byte)
	log    *slog.Logger
	notify func([]PartitionID) // called after any change, with the partitions concerned

	mu                 sync.Mutex
	known              map[subject]Leader
	partitions, shards map[subject]Leader     // led by this node
	topics             map[string]*topicIndex // of known, by topic id
	version            uint64                 // counts the changes of what this node leads
	news               []leaderRecord         // for all peers
	behind             []int32                // peers that are to be told everything
	telling            bool                   // tell runs
	closed             bool
	wg                 sync.WaitGroup

	// See leaders_digest.go.
	digestDue   bool
	digests     map[int32]uint64               // of known, by leader
	unconfirmed map[int32]map[subject]struct{} // by leader: not received again since its digest differed
}

// PartitionID identifies a partition. A topic that is deleted and created again has another id.
type PartitionID struct {
	TopicID string
	Index   int32
}

// subject names a partition or a raft group in a message. A partition's own raft group has the same
// subject as the partition, so one record serves both.
type subject struct {
	TopicID string `json:"topic_id"`
	Index   int32  `json:"partition"`
}

func subjectOf(id cluster.RaftGroupID) subject {
	_, topicID, index := id.Encode()
	return subject{topicID, index}
}

// Leader of a partition or a raft group. Node is 0 when the last known one stepped down.
type Leader struct {
	Node   int32
	Term   uint64
	InSync []int32 // nodes
	// replica is set only for what this node leads.
	replica uint64
}

// leaderMessage goes from node to node.
type leaderMessage struct {
	From  int32          `json:"from"`
	Leads []leaderRecord `json:"leads"`
}

type leaderRecord struct {
	subject
	Term    uint64  `json:"term"`
	Leading bool    `json:"leading"` // false: the sender stepped down
	InSync  []int32 `json:"in_sync,omitempty"`
}

const (
	// maxLeaderRecords in one message, so that it stays far below a frame's bound.
	maxLeaderRecords = 2000
)

func NewLeaders(self int32, peers func() []int32, send func(int32, byte, []byte), notify func([]PartitionID), log *slog.Logger) *Leaders {
	return &Leaders{self: self, peers: peers, send: send, notify: notify, log: log, topics: make(map[string]*topicIndex),
		digests: make(map[int32]uint64), unconfirmed: make(map[int32]map[subject]struct{}),
		known: make(map[subject]Leader), partitions: make(map[subject]Leader), shards: make(map[subject]Leader)}
}

// Of returns the last known leader of a partition.
func (l *Leaders) Of(id PartitionID) (Leader, bool) { return l.of(subject(id)) }

// OfRaftGroup returns the last known leader of a raft group.
func (l *Leaders) OfRaftGroup(id cluster.RaftGroupID) (Leader, bool) { return l.of(subjectOf(id)) }

func (l *Leaders) of(s subject) (Leader, bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.known[s], l.known[s].Node != 0
}

// Count returns the number of partitions that this node leads.
func (l *Leaders) Count() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.partitions)
}

// LedShards returns the shards that this node leads, by number.
func (l *Leaders) LedShards() map[int32]Leader {
	l.mu.Lock()
	defer l.mu.Unlock()
	all := make(map[int32]Leader, len(l.shards))
	for s, leader := range l.shards {
		all[s.Index] = leader
	}
	return all
}

// Set records whether a local replica leads a partition, and notifies the peers. A new leader starts
// with the in-sync set of its shard, or else with that of the previous leader.
func (l *Leaders) Set(id PartitionID, replica, term uint64, leading bool) {
	l.set(l.partitions, subject(id), replica, term, leading)
}

// SetShard is Set for a shard.
func (l *Leaders) SetShard(id cluster.RaftGroupID, replica, term uint64, leading bool) {
	l.set(l.shards, subjectOf(id), replica, term, leading)
}

func (l *Leaders) set(led map[subject]Leader, s subject, replica, term uint64, leading bool) {
	l.mu.Lock()
	before, was := led[s]
	switch {
	case leading:
		inSync := l.known[s].InSync
		for other, shard := range l.shards {
			if shard.replica == replica && other != s {
				inSync = shard.InSync
			}
		}
		if inSync = slices.Clone(inSync); !slices.Contains(inSync, l.self) {
			inSync = append(inSync, l.self)
			slices.Sort(inSync)
		}
		led[s] = Leader{l.self, term, inSync, replica}
		l.touchLocked(s)
		l.mergeAndUnlock(l.self, led[s].record(s))
	case was && before.replica == replica:
		delete(led, s)
		l.touchLocked(s)
		l.mergeAndUnlock(l.self, leaderRecord{subject: s, Term: before.Term})
	default:
		l.mu.Unlock()
	}
}

// SetInSync records the in-sync nodes of a raft group and of its partitions, and notifies the peers.
// It does nothing unless the replica still leads in that term.
func (l *Leaders) SetInSync(id cluster.RaftGroupID, replica, term uint64, inSync []int32) {
	var records []leaderRecord
	update := func(led map[subject]Leader, s subject) (changed bool) {
		before := led[s]
		if before.replica != replica || before.Term != term {
			return false
		}
		led[s] = Leader{l.self, term, inSync, replica}
		records = append(records, led[s].record(s))
		if changed = !slices.Equal(before.InSync, inSync); changed {
			l.touchLocked(s)
		}
		return changed
	}
	l.mu.Lock()
	update(l.partitions, subjectOf(id))
	if update(l.shards, subjectOf(id)) {
		for s := range l.partitions {
			update(l.partitions, s)
		}
	}
	l.mergeAndUnlock(l.self, records...)
}

func (k Leader) record(s subject) leaderRecord {
	return leaderRecord{subject: s, Term: k.Term, Leading: true, InSync: k.InSync}
}

// ledLocked returns everything that this node leads.
func (l *Leaders) ledLocked() map[subject]Leader {
	all := maps.Clone(l.partitions)
	maps.Copy(all, l.shards)
	return all
}

// mergeAndUnlock merges a node's records, unlocks mu, and calls notify if anything has changed. This
// node's own changes are also queued for the peers.
func (l *Leaders) mergeAndUnlock(from int32, records ...leaderRecord) {
	records = slices.DeleteFunc(records, func(rec leaderRecord) bool { return !l.mergeLocked(from, rec) })
	if len(records) > 0 && from == l.self {
		l.news = append(l.news, records...)
		l.tellLocked()
	}
	l.mu.Unlock()
	var partitions []PartitionID
	for _, rec := range records {
		if rec.subject != subjectOf(cluster.ShardID(rec.Index)) {
			partitions = append(partitions, PartitionID(rec.subject))
		}
	}
	if len(records) > 0 {
		l.notify(partitions)
	}
}

// SendAll queues everything that this node leads for a peer.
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

// tell sends the queued records, and returns when none is left. It is the only sender, which keeps
// them in order. It yields before each message, so that the many elections after a node's failure
// share one.
func (l *Leaders) tell() {
	for {
		runtime.Gosched()
		records, digest, to := l.next()
		if len(to) == 0 {
			return
		}
		for part := range slices.Chunk(records, maxLeaderRecords) {
			msg := l.encode(part)
			for _, peer := range to {
				l.send(peer, kindLeaders, msg)
			}
		}
		if digest != nil {
			for _, peer := range to {
				l.send(peer, kindLeaderDigest, digest)
			}
		}
	}
}

// next takes the next records and their recipients from the queue, with the digest that follows them
// if one is due. Without recipients, tell must return.
func (l *Leaders) next() (records []leaderRecord, digest []byte, to []int32) {
	peers := l.peers()
	l.mu.Lock()
	defer l.mu.Unlock()
	switch {
	case len(l.behind) > 0:
		to, l.behind = l.behind, nil
		for id, k := range l.ledLocked() {
			records = append(records, k.record(id))
		}
	case (len(l.news) > 0 || l.digestDue) && len(peers) > 0:
		records, to, l.news = l.news, peers, nil
		if l.digestDue {
			digest, l.digestDue = l.encodeDigestLocked(), false
		}
	default:
		l.news, l.telling = nil, false
	}
	return records, digest, to
}

// Close waits until the queued records are sent. Later changes are not sent.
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

// Receive merges a peer's message.
func (l *Leaders) Receive(from int32, msg []byte) ([]byte, error) {
	m, err := decodeLeaders(msg)
	if err != nil {
		return nil, fmt.Errorf("leaders from node %d: %w", from, err)
	}
	l.mu.Lock()
	l.mergeAndUnlock(from, m.Leads...)
	return nil, nil
}

func (l *Leaders) mergeLocked(from int32, rec leaderRecord) (changed bool) {
	id := rec.subject
	old := l.known[id]
	if rec.Term < old.Term {
		return false
	}
	if !rec.Leading {
		if old.Node != from {
			return false
		}
		l.storeLocked(id, Leader{Term: rec.Term, InSync: old.InSync})
		return true
	}
	if old.Node == from && old.Term == rec.Term && slices.Equal(old.InSync, rec.InSync) {
		delete(l.unconfirmed[from], id)
		return false
	}
	l.storeLocked(id, Leader{Node: from, Term: rec.Term, InSync: rec.InSync})
	return true
}
