package peers

import (
	"log/slog"
	"maps"
	"runtime"
	"slices"
	"sync"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/raftnet/peercall"
)

// Leaders tracks the leaders of partitions and shards. Nodes send each other every change of their own
// leaderships, and all of them when a connection opens or a digest differs. The highest term wins.
// This needs no etcd, so any node can serve Metadata requests while etcd is down.
type Leaders struct {
	self   int32
	peers  func() []int32
	net    peercall.Sender
	log    *slog.Logger
	notify func([]PartitionID) // called after any change, with the partitions concerned

	mu                 sync.Mutex
	known              map[subject]Leader
	partitions, shards map[subject]Leader     // led by this node
	topics             map[string]*topicIndex // of known, by topic id
	version            uint64                 // counts the changes of what this node leads
	queued             []leaderRecord         // for all peers
	needFullList       []int32                // peers that are to be sent all that this node leads
	sending            bool                   // sendQueued runs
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

var leadersNotice = peercall.NewNotice(peercall.KindLeaders, leadersCodec)

// A leaderMessage lists leaderships that its sender has, or has given up.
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

// NewLeaders returns a tracker that knows no leader. notify is called after each change, with the partitions concerned.
func NewLeaders(self int32, peers func() []int32, net peercall.Sender, notify func([]PartitionID), log *slog.Logger) *Leaders {
	return &Leaders{
		self:        self,
		peers:       peers,
		net:         net,
		log:         log,
		notify:      notify,
		known:       make(map[subject]Leader),
		partitions:  make(map[subject]Leader),
		shards:      make(map[subject]Leader),
		topics:      make(map[string]*topicIndex),
		digests:     make(map[int32]uint64),
		unconfirmed: make(map[int32]map[subject]struct{}),
	}
}

// Listen handles the messages about leaders. It is called before the network starts.
func (l *Leaders) Listen(net peercall.Receiver) {
	leadersNotice.Handle(net, l.handleLeaders)
	digestNotice.Handle(net, l.handleDigest)
	resendNotice.Handle(net, l.handleResend)
	whoLeadsCall.Handle(net, l.handleQuery)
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
		l.queued = append(l.queued, records...)
		l.startSendingLocked()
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
	if !slices.Contains(l.needFullList, peer) {
		l.needFullList = append(l.needFullList, peer)
	}
	l.startSendingLocked()
}

// startSendingLocked starts sendQueued, unless it runs or the tracker is closed.
func (l *Leaders) startSendingLocked() {
	if !l.sending && !l.closed {
		l.sending = true
		l.wg.Go(l.sendQueued)
	}
}

// sendQueued sends the queued records, and returns when none is left. It is the only sender, which keeps
// them in order. It yields before each message, so that the many elections after a node's failure
// share one.
func (l *Leaders) sendQueued() {
	for {
		runtime.Gosched()
		records, digest, recipients := l.dequeue()
		if len(recipients) == 0 {
			return
		}
		for part := range slices.Chunk(records, maxLeaderRecords) {
			leadersNotice.Send(l.net, leaderMessage{From: l.self, Leads: part}, recipients...)
		}
		if digest != nil {
			digestNotice.Send(l.net, *digest, recipients...)
		}
	}
}

// dequeue takes the next records and their recipients from the queue, with the digest that follows them
// if one is due. Full lists go first. If it returns no recipients, sendQueued must return.
func (l *Leaders) dequeue() (records []leaderRecord, digest *digestMessage, recipients []int32) {
	peers := l.peers()
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.needFullList) > 0 {
		recipients = l.needFullList
		l.needFullList = nil
		for s, leader := range l.ledLocked() {
			records = append(records, leader.record(s))
		}
		return records, nil, recipients
	}

	records = l.queued
	l.queued = nil
	nothingToSend := len(records) == 0 && !l.digestDue
	if nothingToSend || len(peers) == 0 {
		l.sending = false
		return nil, nil, nil
	}
	if l.digestDue {
		l.digestDue = false
		digest = &digestMessage{Digest: l.ownDigestLocked()}
	}
	return records, digest, peers
}

// Close waits until the queued records are sent. Later changes are not sent.
func (l *Leaders) Close() error {
	l.mu.Lock()
	l.closed = true
	l.mu.Unlock()
	l.wg.Wait()
	return nil
}

// handleLeaders merges a peer's records into the known leaders.
func (l *Leaders) handleLeaders(from int32, message leaderMessage) {
	l.mu.Lock()
	l.mergeAndUnlock(from, message.Leads...)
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
