package peers

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/raftsman/raftsman/internal/raftnet/peercall"
	"github.com/raftsman/raftsman/internal/testkit/peertest"
	"github.com/raftsman/raftsman/internal/testkit/testseed"
)

// leaderPair is node 1, which leads, and node 2, which receives its messages unless lose says so.
type leaderPair struct {
	leader, peer *Leaders
	nets         map[int32]*peertest.Loopback // by receiver
	lose         func() bool
	lists        int // messages with records that the leader has sent
}

func newLeaderPair(t *testing.T) *leaderPair {
	p := &leaderPair{lose: func() bool { return false }}
	p.nets = map[int32]*peertest.Loopback{1: {From: 2}, 2: {From: 1}}
	send := peertest.SendFunc(func(to int32, kind byte, msg []byte) {
		if kind == peercall.KindLeaders.Number {
			p.lists++
		}
		if p.lose() {
			return
		}
		if _, err := p.nets[to].Deliver(kind, msg); err != nil {
			t.Error(err)
		}
	})
	p.leader = NewLeaders(1, func() []int32 { return []int32{2} }, send, func([]PartitionID) {}, nil)
	p.peer = NewLeaders(2, nil, send, func([]PartitionID) {}, nil)
	p.leader.Listen(p.nets[1])
	p.peer.Listen(p.nets[2])
	return p
}

// digest sends a digest, and waits for all messages that it causes.
func (p *leaderPair) digest() {
	p.leader.SendDigest()
	p.leader.wg.Wait()
}

// checkSettled checks that the peer knows exactly what the leader leads, and requests no more lists.
func (p *leaderPair) checkSettled(t *testing.T, partitions int32) {
	t.Helper()
	for i := range partitions {
		want, leads := p.leader.Of(PartitionID{"t", i})
		got, known := p.peer.Of(PartitionID{"t", i})
		if known != leads || leads && (got.Term != want.Term || !slices.Equal(got.InSync, want.InSync)) {
			t.Fatalf("partition %d: the peer knows %+v, want %+v", i, got, want)
		}
	}
	p.lists = 0
	if p.digest(); p.lists > 0 || len(p.peer.unconfirmed) > 0 {
		t.Fatalf("a digest caused %d lists and left %v unconfirmed, although nothing differs", p.lists, p.peer.unconfirmed)
	}
}

func TestDigestRepairsLostMessages(t *testing.T) {
	const partitions = 8
	for seed := range testseed.Each(t, 200) {
		p, rnd := newLeaderPair(t), rand.New(rand.NewPCG(seed, 0))
		p.lose = func() bool { return rnd.IntN(3) == 0 }
		for term := range uint64(40) {
			id := PartitionID{"t", rnd.Int32N(partitions)}
			switch step := rnd.IntN(10); step {
			case 0:
				p.peer.Forget(func(other PartitionID) bool { return other.TopicID != id.TopicID })
			case 1, 2:
				p.digest()
			case 3, 4:
				p.leader.SetInSync(solo(id), 7, p.leader.Led()[id].Term, []int32{1, int32(step)})
			default:
				p.leader.Set(id, 7, term+1, step > 6)
			}
			p.leader.wg.Wait()
		}
		p.lose = func() bool { return false }
		p.digest()
		p.digest() // ends what the list has left unconfirmed
		p.checkSettled(t, partitions)
	}
}

func TestIncompleteListEndsNoLeadership(t *testing.T) {
	const partitions = maxLeaderRecords + 10
	p := newLeaderPair(t)
	for i := range int32(partitions) {
		p.leader.Set(PartitionID{"t", i}, 7, 1, true)
	}
	p.leader.wg.Wait()
	p.lose = func() bool { return true }
	p.leader.Set(PartitionID{"t", 0}, 7, 1, false)
	p.leader.wg.Wait()

	sent := 0
	p.lose = func() bool { sent++; return sent%4 == 0 } // of a digest, a request and two parts, the last
	p.digest()
	p.digest()
	for id := range p.leader.Led() {
		if _, known := p.peer.Of(id); !known {
			t.Fatalf("%v has lost its leader", id)
		}
	}
	p.lose = func() bool { return false }
	p.digest()
	p.digest()
	p.checkSettled(t, partitions)
}

func TestDigestFollowsQueuedChanges(t *testing.T) {
	p := newLeaderPair(t)
	p.leader.sending = true // so that both wait in the queue
	p.leader.SendDigest()
	p.leader.Set(PartitionID{"t", 0}, 7, 1, true)
	if p.leader.sendQueued(); p.lists != 1 {
		t.Errorf("%d messages with records for one change", p.lists)
	}
}

// Nodes of different versions must compute the same hash.
func TestLeaderHashIsStable(t *testing.T) {
	if got := (Leader{Term: 3, InSync: []int32{1, 2}}).hash(subject{"t", 7}); got != 0xafe01a5387a82732 {
		t.Errorf("hash %#x", got)
	}
}

func FuzzDigest(f *testing.F) {
	f.Add([]byte(`{"digest":0}`))
	f.Add([]byte(`{"digest":-1}`))
	f.Fuzz(func(t *testing.T, msg []byte) {
		p := newLeaderPair(t)
		p.leader.Set(PartitionID{"t", 0}, 7, 1, true)
		p.leader.wg.Wait()
		_, _ = p.nets[2].Deliver(peercall.KindLeaderDigest.Number, msg) // most inputs are invalid
		p.leader.wg.Wait()
		p.checkSettled(t, 1)
	})
}
