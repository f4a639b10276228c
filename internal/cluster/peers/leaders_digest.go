package peers

import (
	"crypto/sha256"
	"encoding/binary"

	"github.com/raftsman/raftsman/internal/raftnet/peercall"
)

// A message about leaders can be lost. So each node regularly sends a digest of what it leads: the sum
// of its records' hashes. A peer keeps the same sum over the records that it attributes to the node,
// and requests the whole list if the two differ.
//
// The list cannot correct a record that it does not contain, as after a lost step-down. The peer
// therefore notes which records the list leaves unconfirmed, and ends those leaderships once a digest
// matches without them.

var (
	digestNotice = peercall.JSONNotice[digestMessage](peercall.KindLeaderDigest)
	resendNotice = peercall.NewNotice(peercall.KindResendLeaders, peercall.Empty())
)

type digestMessage struct {
	Digest uint64 `json:"digest"`
}

// hash is a leadership's part of a digest. It is part of the protocol.
func (k Leader) hash(s subject) uint64 {
	b := append(make([]byte, 0, 128), s.TopicID...)
	b = binary.BigEndian.AppendUint32(b, uint32(s.Index))
	b = binary.BigEndian.AppendUint64(b, k.Term)
	for _, node := range k.InSync {
		b = binary.BigEndian.AppendUint32(b, uint32(node))
	}
	sum := sha256.Sum256(b) // with a weaker hash, opposite changes of two records can cancel out
	return binary.BigEndian.Uint64(sum[:])
}

// storeLocked and dropLocked make all changes to known, so that digests and unconfirmed follow it.
func (l *Leaders) storeLocked(s subject, k Leader) {
	if _, known := l.known[s]; !known {
		t := l.topicLocked(s.TopicID)
		t.indexes = append(t.indexes, s.Index)
	}
	l.dropLocked(s)
	l.known[s] = k
	l.topics[s.TopicID].led[k.Node]++
	l.digests[k.Node] += k.hash(s)
}

func (l *Leaders) dropLocked(s subject) {
	if k, ok := l.known[s]; ok {
		l.digests[k.Node] -= k.hash(s)
		delete(l.unconfirmed[k.Node], s)
		delete(l.known, s)
		l.topics[s.TopicID].led[k.Node]--
	}
}

// SendDigest queues a digest for all peers. It needs featurelevel.Merges: earlier nodes ignore it.
func (l *Leaders) SendDigest() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.digestDue = true
	l.startSendingLocked()
}

// ownDigestLocked returns the digest of what this node leads.
func (l *Leaders) ownDigestLocked() uint64 {
	var digest uint64
	for _, led := range []map[subject]Leader{l.partitions, l.shards} {
		for s, leader := range led {
			digest += leader.hash(s)
		}
	}
	return digest
}

// handleDigest compares a peer's digest with the leaderships that this node attributes to the peer.
// If they differ, it marks those as unconfirmed, and requests the peer's full list.
func (l *Leaders) handleDigest(from int32, message digestMessage) {
	l.mu.Lock()
	ended, matches := l.matchLocked(from, message.Digest)
	if matches {
		delete(l.unconfirmed, from)
		l.mergeAndUnlock(from, ended...)
		return
	}
	unconfirmed := make(map[subject]struct{})
	for s, leader := range l.known {
		if leader.Node == from {
			unconfirmed[s] = struct{}{}
		}
	}
	l.unconfirmed[from] = unconfirmed
	l.mu.Unlock()
	resendNotice.Send(l.net, peercall.None{}, from)
}

// matchLocked reports whether a peer's digest matches its known records, either all of them or only
// the confirmed ones. In the second case it returns step-downs for the others.
func (l *Leaders) matchLocked(peer int32, digest uint64) (ended []leaderRecord, ok bool) {
	sum := l.digests[peer]
	if sum == digest {
		return nil, true
	}
	for s := range l.unconfirmed[peer] {
		sum -= l.known[s].hash(s)
		ended = append(ended, leaderRecord{subject: s, Term: l.known[s].Term})
	}
	return ended, sum == digest
}

// handleResend queues the full list for a peer at which this node's digest did not match.
func (l *Leaders) handleResend(from int32, _ peercall.None) { l.SendAll(from) }
