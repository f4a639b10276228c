package delivery

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"github.com/raftsman/raftsman/internal/model/share"
	"github.com/raftsman/raftsman/internal/raftnet"
	"github.com/raftsman/raftsman/internal/replica/partition"
	"github.com/raftsman/raftsman/internal/testkit/peertest"
	"github.com/raftsman/raftsman/internal/testkit/testwait"
)

// link leads from one rig to another.
type link struct {
	from, to *Service
	cut      *atomic.Bool
}

func (l link) Up() []int32 { return []int32{l.to.claims.self} }

func (l link) Call(_ context.Context, _ int32, _ raftnet.Class, kind byte, msg []byte) ([]byte, error) {
	if l.cut.Load() {
		return nil, errors.New("the link is cut")
	}
	net := &peertest.Loopback{From: l.from.claims.self}
	l.to.Listen(net)
	return net.Deliver(kind, msg)
}

// newPair returns nodes 1 and 2, with three records each. The given numbers of them have one delivery left.
func newPair(t *testing.T, suspects ...int64) (a, b *rig, cut *atomic.Bool) {
	t.Parallel()
	rigs, cut := []*rig{newRig(t, nil), newRig(t, nil)}, new(atomic.Bool)
	for i, r := range rigs {
		r.service.claims.self, r.service.opts.Peers = int32(i+1), link{r.service, rigs[1-i].service, cut}
		if r.write(partition.Write{Batch: batchOf(3, 1)}); suspects[i] > 0 {
			w, err := r.service.window(r.p, "g")
			r.must(err)
			r.must(<-w.commit(share.Ranges{{End: suspects[i], Deliveries: r.settings.DeliveryLimit - 1}}))
		}
		go r.service.Run(t.Context())
	}
	return rigs[0], rigs[1], cut
}

// waitFor fetches whenever the bell rings, until it gets records.
func (r *rig) waitFor(first, end int64) {
	r.Helper()
	got := r.fetch()
	for ; got.Records == 0; got = r.fetch() {
		r.await(r.bell)
	}
	if got.Ranges[0].First != first || got.Records != end-first {
		r.Fatalf("acquired %v, want the offsets from %d up to %d", got.Ranges, first, end)
	}
}

func TestLastDeliveryIsAloneInItsMember(t *testing.T) {
	a, b, _ := newPair(t, 0, 2)
	a.expect(0, 1, 2)
	b.expect()
	a.write(partition.Write{Batch: batchOf(1, 1)})
	for offset := range int64(3) {
		b.expect()
		a.must(a.acknowledge(offset, share.Accept))
	}
	for offset := range int64(2) {
		b.waitFor(offset, offset+1)
		a.expect()
		b.expect()
		b.must(b.acknowledge(offset, share.Accept))
	}
	b.expect(2)
	a.waitFor(3, 4)
	testwait.True(t, "the claims to end", func() bool { return !a.service.claims.exist.Load() && !b.service.claims.exist.Load() })
}

func TestLowerNodeTakesAMemberOver(t *testing.T) {
	a, b, _ := newPair(t, 1, 2)
	b.waitFor(0, 1)
	a.expect()
	b.must(b.acknowledge(0, share.Accept))
	b.expect()
	a.waitFor(0, 1)
	a.must(a.acknowledge(0, share.Accept))
	a.expect()
	b.waitFor(1, 2)
	b.service.Release("g", "m")
	a.waitFor(1, 3)
}

func TestFetchesGoToTheClaimingNode(t *testing.T) {
	a, b, _ := newPair(t, 2, 0)
	for offset := range int64(2) {
		a.waitFor(offset, offset+1)
		testwait.True(t, "b to turn fetches away", func() bool { return b.fetch().Elsewhere })
		testwait.True(t, "b to let them wait during a long job", func() bool { return !b.fetch().Elsewhere })
		a.must(a.acknowledge(offset, share.Accept))
	}
}

func TestClosingMemberGetsNoLastDelivery(t *testing.T) {
	a, b, _ := newPair(t, 0, 1)
	a.expect(0, 1, 2)
	b.expect()
	closed := time.Now()
	a.service.Release("g", "m")
	if b.waitFor(0, 1); time.Since(closed) < closingTime {
		t.Error("the end of a session has granted the claim")
	}
}

// expireLocks ends the deliveries as if their time had run out.
func (r *rig) expireLocks() {
	w, err := r.service.window(r.p, "g")
	r.must(err)
	w.mu.Lock()
	changes := w.locks.Expire(r.settings, time.Now().Add(r.settings.LockDuration))
	w.mu.Unlock()
	r.must(<-w.commit(changes))
}

func TestOverdueMemberPassesOverLastDeliveries(t *testing.T) {
	a, b, _ := newPair(t, 2, 0)
	a.waitFor(0, 1)
	a.expireLocks()
	a.expect(2)
	b.waitFor(0, 3)
	b.service.Release("g", "m")
	a.must(a.acknowledge(2, share.Accept))
	a.waitFor(1, 2)
}

func TestClaimDoesNotStopAnOverdueMember(t *testing.T) {
	a, b, _ := newPair(t, 0, 3) // only last deliveries: others would pass if b happened to see the member overdue
	a.expect(0, 1, 2)
	b.expect()
	a.expireLocks()
	a.expect(0, 1, 2)
	for offset := range int64(3) {
		b.expect()
		a.must(a.acknowledge(offset, share.Accept))
	}
	b.waitFor(0, 1)
}

// loseResponse has the member fetch records from a and lose them, and then expects the fresh records of b to
// pass its last delivery.
func loseResponse(a, b *rig) {
	a.expect(0, 1, 2)
	b.expect()
	a.expireLocks()
	b.waitFor(1, 3)
	for offset := range int64(2) {
		b.must(b.acknowledge(1+offset, share.Accept))
	}
	b.expect()
	a.waitFor(0, 3)
	for offset := range int64(3) {
		a.must(a.acknowledge(offset, share.Accept))
	}
	b.waitFor(0, 1)
	a.write(partition.Write{Batch: batchOf(1, 1)})
	a.expect()
}

func TestMemberThatIsOverdueAtAPeerGetsOtherRecords(t *testing.T) {
	a, b, _ := newPair(t, 0, 1)
	loseResponse(a, b)
}

func TestMemberThatIsOverdueInAnotherPartitionGetsOtherRecords(t *testing.T) {
	t.Parallel()
	a, b := newRig(t, nil), newRig(t, nil)
	b.service = a.service
	a.write(partition.Write{Batch: batchOf(3, 1)})
	b.write(partition.Write{Batch: batchOf(3, 1)})
	w, err := b.service.window(b.p, "g")
	b.must(err)
	b.must(<-w.commit(share.Ranges{{End: 1, Deliveries: b.settings.DeliveryLimit - 1}}))
	go a.service.Run(t.Context())
	loseResponse(a, b)
}

func TestPassedOverRecordDoesNotFillTheWindow(t *testing.T) {
	t.Parallel()
	r := newRig(t, nil)
	r.settings.Window = 3
	r.write(partition.Write{Batch: batchOf(1, 1)})
	w, err := r.service.window(r.p, "g")
	r.must(err)
	r.must(<-w.commit(share.Ranges{{End: 1, Deliveries: r.settings.DeliveryLimit - 1}}))
	suspended := &claim{member: member{"g", "m"}, w: w, usedAt: time.Now().Add(time.Hour), progressAt: time.Now()}
	suspended.suspended.Store(true)
	r.service.claims.add(suspended)
	for offset := range int64(10) {
		r.write(partition.Write{Batch: batchOf(1, 1)})
		r.expect(1 + offset)
		r.must(r.acknowledge(1+offset, share.Accept))
	}
}

// ageClaim makes the claim old enough to lapse.
func (r *rig) ageClaim() {
	cs := r.service.claims
	cs.mu.Lock()
	defer cs.mu.Unlock()
	cs.own[member{"g", "m"}].progressAt = time.Now().Add(-lapseLocks * r.settings.LockDuration)
}

func TestMemberThatFillsABatchIsNotStalled(t *testing.T) {
	a, b, _ := newPair(t, 3, 0)
	a.waitFor(0, 1)
	a.must(a.acknowledge(0, share.Renew))
	a.expect()
	a.ageClaim()
	a.waitFor(1, 2)
	b.waitFor(0, 3)
	a.must(a.acknowledge(0, share.Accept))
	a.expect()
}

func TestLapsedClaimAllowsFirstDeliveries(t *testing.T) {
	a, _, _ := newPair(t, 1, 0)
	a.waitFor(0, 1)
	a.ageClaim()
	a.waitFor(1, 3)
}

func TestDeliveryKeepsAClaimFromLapsing(t *testing.T) {
	cs, old := New(Options{}).claims, new(claim)
	cs.add(old)
	if cs.delivered(old.member); cs.overran(old, time.Hour) {
		t.Error("the claim lapses")
	}
}

func TestNewClaimDrawsFetches(t *testing.T) {
	a, b, _ := newPair(t, 0, 1)
	a.expect(0, 1, 2)
	b.expect()
	testwait.True(t, "a to turn fetches away", func() bool { return a.fetch().Elsewhere })
}

func TestClaimOutlastsAnotherNodesDeliveries(t *testing.T) {
	a, b, _ := newPair(t, 2, 2)
	a.waitFor(0, 1)
	b.expect()
	a.must(a.acknowledge(0, share.Accept))
	a.waitFor(1, 2)
	testwait.True(t, "b to learn of the deliveries", func() bool {
		b.service.claims.mu.Lock()
		defer b.service.claims.mu.Unlock()
		return b.service.claims.peers[1].members[member{"g", "m"}].Delivering
	})
	b.ageClaim()
	b.expect()
	a.must(a.acknowledge(1, share.Accept))
	b.waitFor(0, 1)
	b.expect()
	a.expect()
}

func TestUnusedClaimEnds(t *testing.T) {
	a, b, _ := newPair(t, 2, 0)
	a.waitFor(0, 1)
	b.expect()
	a.must(a.acknowledge(0, share.Accept))
	b.waitFor(0, 3) // the member no longer fetches from a
}

func TestClaimsOfASilentPeerEnd(t *testing.T) {
	a, b, cut := newPair(t, 1, 0)
	a.waitFor(0, 1)
	b.expect()
	cut.Store(true)
	b.waitFor(0, 3)
}

func TestClaimOutwaitsASilentPeer(t *testing.T) {
	a, _, cut := newPair(t, 1, 0)
	cut.Store(true)
	a.expect()
	a.waitFor(0, 1)
}

func TestOneLostReplyGrantsNoClaim(t *testing.T) {
	r, peer, cut := newRig(t, nil), newRig(t, nil), new(atomic.Bool)
	r.service.opts.Peers = link{r.service, peer.service, cut}
	peer.write(partition.Write{Batch: batchOf(1, 1)})
	peer.expect(0)
	w, err := r.service.window(r.p, "g")
	r.must(err)
	old := &claim{member: member{"g", "m"}, w: w, asked: make(chan struct{})}
	for _, lost := range []bool{false, true} {
		cut.Store(lost)
		if r.service.announce(t.Context(), []*claim{old}); old.granted {
			t.Errorf("the claim on a busy member is granted; the reply was lost: %v", lost)
		}
	}
}

func TestReleasedRecordWaits(t *testing.T) {
	r := newRig(t, nil)
	r.settings.Window, r.settings.Backoff, r.settings.MaxBackoff = 1, time.Hour, time.Hour
	activity := func(s *Service, held, delayed int64) {
		t.Helper()
		if inFlight, waiting := s.Activity(r.p, "g"); inFlight != held || waiting != delayed {
			t.Errorf("%d in flight and %d waiting, want %d and %d", inFlight, waiting, held, delayed)
		}
	}
	for offset, kind := range []int8{share.Release, share.Accept, share.Release} {
		r.write(partition.Write{Batch: batchOf(1, 1)})
		r.expect(int64(offset))
		activity(r.service, 1, int64(min(offset, 1)))
		r.must(r.acknowledge(int64(offset), kind))
	}
	r.service = New(r.service.opts) // as after an election
	activity(r.service, 0, 2)
	r.expect()

	r.settings.Backoff = time.Nanosecond
	w := r.service.all()[0]
	w.usedAt = time.Time{}
	for range 2 {
		if !w.expire() {
			t.Fatal("the window that knows of the finished waits is given up")
		}
	}
	r.await(r.bell)
	r.expect(0, 2)
}
