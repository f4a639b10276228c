package raftnet

import (
	"bytes"
	"context"
	"errors"
	"io"
	"math/rand/v2"
	"net"
	"runtime"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/raftsman/raftsman/internal/model/featurelevel"
	"github.com/raftsman/raftsman/internal/testkit/expect"
	"github.com/raftsman/raftsman/internal/testkit/simnet"
)

// longLink joins nodes 1 and 2 in fake time. A simulated connection holds 256 KiB, so with 10 ms towards
// node 2 it carries 25 MiB a second: as much as TCP does with the round trip of 120 ms.
type longLink struct {
	t        *testing.T
	network  *simnet.Network
	from, to *Net
	leader   *Transport
	noise    []byte
	sent     uint64
	refuse   atomic.Bool

	mu      sync.Mutex
	dialled []net.Conn
}

func overLongLink(t *testing.T, level int, test func(*longLink)) {
	// Pooled objects have channels, which belong to the bubble they were made in.
	runtime.GC()
	runtime.GC()
	defer runtime.GC()
	defer runtime.GC()
	synctest.Test(t, func(t *testing.T) {
		l := &longLink{t: t, network: simnet.New(1), noise: make([]byte, 1<<20)}
		_, _ = rand.NewChaCha8([32]byte{}).Read(l.noise)
		l.network.Set(simnet.Rule{Delay: 10 * time.Millisecond}, simnet.Host(1).To(2))
		l.network.Set(simnet.Rule{Delay: 110 * time.Millisecond}, simnet.Host(2).To(1))
		d := newDirectory(t)
		l.from, l.to = openNode(t, d, 1, l.attach), openNode(t, d, 2, l.attach)
		l.from.SetLevel(level)
		l.from.Handle(FirstUserKind, func(int32, []byte) ([]byte, error) { return l.noise, nil })
		expect.NoError(t, l.from.Start(), l.to.Start())
		l.leader = openGroup(t, l.from, replica(1, 1))
		respond(t, openGroup(t, l.to, replica(1, 2)), l.check)
		time.Sleep(2 * time.Second) // the Data connections follow the Control one
		test(l)
	})
}

func (l *longLink) attach(o *Options) {
	self := simnet.Host(o.Identity.NodeID)
	listener, err := l.network.Listen("tcp", self.Addr(1).String())
	expect.NoError(l.t, err, o.Listener.Close())
	o.Listener = listener
	o.PingInterval, o.PingTimeout = 0, 0 // the defaults
	o.Dial = func(ctx context.Context, _ string) (net.Conn, error) {
		if l.refuse.Load() {
			return nil, errors.New("dial is forbidden")
		}
		nc, err := l.network.Dial(ctx, self, (3 - self).Addr(1).String())
		l.mu.Lock()
		defer l.mu.Unlock()
		l.dialled = append(l.dialled, nc)
		return nc, err
	}
}

// data has another length and content for each entry, from one byte to nearly 1 MiB.
func (l *longLink) data(index uint64) []byte {
	if index%5 == 0 {
		return l.noise[:1+index]
	}
	return l.noise[index*7919%(1<<19):]
}

func (l *longLink) check(cmd any) {
	for _, e := range cmd.(*raft.AppendEntriesRequest).Entries {
		if !bytes.Equal(e.Data, l.data(e.Index)) {
			l.t.Errorf("entry %d has other bytes than were sent", e.Index)
		}
	}
}

// send pipelines so many entries, and returns the bytes per second, or the first failure.
func (l *longLink) send(count int) (rate float64, err error) {
	pipe, err := l.leader.AppendEntriesPipeline(serverOf(replica(1, 2)))
	expect.NoError(l.t, err)
	defer pipe.Close()
	began, size := time.Now(), 0
	for range count {
		a := entries(l.sent, 1, 0)
		l.sent++
		a.Entries[0].Data = l.data(l.sent)
		size += len(a.Entries[0].Data)
		if _, err := pipe.AppendEntries(a, new(raft.AppendEntriesResponse)); err != nil {
			return 0, err
		}
	}
	for range count {
		if err := (<-pipe.Consumer()).Error(); err != nil {
			return 0, err
		}
	}
	return float64(size) / time.Since(began).Seconds(), nil
}

// lanes counts those that the dialler and the acceptor have open.
func (l *longLink) lanes() (dialled, accepted int) {
	synctest.Wait()
	count := func(c *conn) int {
		c.mu.Lock()
		defer c.mu.Unlock()
		return len(c.lanes)
	}
	p, _ := l.from.knownPeer(2)
	c, _, err := p.ready(p.dataSlot(replica(1, 2)))
	expect.NoError(l.t, err)
	return count(c), count(l.to.acceptedData(hello{from: identityOf(1), slot: c.slot}))
}

func (l *longLink) mustSend(count int) float64 {
	rate, err := l.send(count)
	expect.NoError(l.t, err)
	return rate
}

// oneConnection is the most that a longLink carries without lanes.
const oneConnection = 26 << 20

func TestLanesFollowTheRate(t *testing.T) {
	overLongLink(t, featurelevel.Lanes, func(l *longLink) {
		for range 20 {
			l.mustSend(1)
		}
		expect.That(l.lanes()).Is(l.t, 0, 0)

		l.mustSend(120)
		l.mustSend(120)
		if rate := l.mustSend(120); rate < 3*oneConnection {
			l.t.Errorf("%.0f MiB/s", rate/(1<<20))
		}
		if dialled, accepted := l.lanes(); dialled < 3 || dialled >= maxLanes || accepted != dialled {
			l.t.Errorf("%d lanes were dialled and %d accepted", dialled, accepted)
		}

		time.Sleep(laneIdle + 3*time.Second)
		expect.That(l.lanes()).Is(l.t, 0, 0)
		l.mustSend(120)
	})
}

func TestNoLanesBelowTheirLevel(t *testing.T) {
	overLongLink(t, featurelevel.Lanes-1, func(l *longLink) {
		expect.That(l.mustSend(100) < oneConnection).Is(l.t, true)
		expect.That(l.lanes()).Is(l.t, 0, 0)
	})
}

func TestConnectionWorksWithoutLanesThatFail(t *testing.T) {
	overLongLink(t, featurelevel.Lanes, func(l *longLink) {
		l.refuse.Store(true)
		l.mustSend(100)
		l.refuse.Store(false)
		l.mustSend(100)
		expect.That(l.lanes()).Is(l.t, 0, 0)
		time.Sleep(laneIdle)
		l.mustSend(100)
		dialled, _ := l.lanes()
		expect.That(dialled > 0).Is(l.t, true)
	})
}

func TestBrokenLaneBreaksItsConnection(t *testing.T) {
	overLongLink(t, featurelevel.Lanes, func(l *longLink) {
		l.mustSend(120)
		time.Sleep(time.Second) // until no dial is under way
		l.mu.Lock()
		l.dialled[len(l.dialled)-1].Close()
		l.mu.Unlock()
		expect.That(l.send(20)).Is(l.t, 0, expect.Error)
		time.Sleep(time.Second)
		expect.That(l.lanes()).Is(l.t, 0, 0)
		l.mustSend(20)
	})
}

func TestQueueIsNotTakenForDistance(t *testing.T) {
	overLongLink(t, 0, func(l *longLink) {
		roundTrip := func() time.Duration { return l.from.LongestRoundTrip().Round(20 * time.Millisecond) }
		l.mustSend(4)
		l.network.Set(simnet.Rule{Delay: 290 * time.Millisecond}, simnet.Host(2).To(1))
		for range 20 {
			l.mustSend(4)
		}
		expect.That(roundTrip()).Is(l.t, 120*time.Millisecond)
		time.Sleep(10 * time.Second)
		expect.That(roundTrip()).Is(l.t, 300*time.Millisecond)
	})
}

func TestBulkRepliesUseLanes(t *testing.T) {
	overLongLink(t, featurelevel.Lanes, func(l *longLink) {
		var rate float64
		for range 8 {
			began := time.Now()
			var calls sync.WaitGroup
			for range 32 {
				calls.Go(func() {
					if got, err := l.to.Call(l.t.Context(), 1, Bulk, FirstUserKind, nil); err != nil || !bytes.Equal(got, l.noise) {
						l.t.Errorf("got %d bytes, %v", len(got), err)
					}
				})
			}
			calls.Wait()
			rate = 32 << 20 / time.Since(began).Seconds()
		}
		if rate < 3*oneConnection {
			l.t.Errorf("%.0f MiB/s", rate/(1<<20))
		}
	})
}

func TestLanesOverTLS(t *testing.T) {
	ca := newTestCA(t)
	_, a, _, leader, follower := pair(t, func(o *Options) {
		o.PingTimeout = time.Minute
		o.PingInterval = time.Minute // no further pong corrects the round trip
		ca.secure(o, o.Identity.NodeID, false)
	})
	a.SetLevel(featurelevel.Lanes)
	respond(t, follower, nil)
	p, _ := a.knownPeer(2)
	id, addr := serverOf(replica(1, 2))
	send := func() {
		expect.NoError(t, leader.AppendEntries(id, addr, entries(5, 16, 500_000), new(raft.AppendEntriesResponse)))
	}
	for range 50 {
		p.roundTrip.Note(time.Second)
	}
	send()
	c, _, err := p.ready(p.dataSlot(replica(1, 2)))
	expect.NoError(t, err)
	waitFor(t, "a lane", func() bool {
		send()
		c.mu.Lock()
		defer c.mu.Unlock()
		return len(c.lanes) > 0
	})
	send()
	expect.NoError(t, leader.AppendEntries(id, addr, entries(5, 1, 40<<20), new(raft.AppendEntriesResponse)))
	expect.That(c.isBroken()).Is(t, false)
}

func TestLanesFor(t *testing.T) {
	const mib, long = 1 << 20, 125 * time.Millisecond
	expect.That(
		lanesFor(1000*mib, time.Second, 500*time.Microsecond),
		lanesFor(7*mib, time.Second, long),
		lanesFor(26*mib, time.Second, long),
		lanesFor(1000*mib, time.Second, long),
	).Is(t, 1, 1, 10, maxLanes)
}

func TestDeal(t *testing.T) {
	const chunk = chunkBytes
	expect.That(deal(make([]laneLoad, 3), 5)).Is(t, []int{0, 1, 2, 0, 1})
	expect.That(deal([]laneLoad{{0, chunk}, {0, 4 * chunk}}, 7)).Is(t, []int{0, 1, 1, 1, 1, 0, 1})
	expect.That(deal([]laneLoad{{8 * chunk, 4 * chunk}, {0, chunk}}, 3)).Is(t, []int{1, 1, 0})
}

func TestBadSections(t *testing.T) {
	m, _ := newMetrics(nil)
	c := newConn(fakeConn{}, Data, 0, 2, "", m, noWitness{})
	begin := func(in *stream, s section) error { return in.begin(bytesOf(s.frame())[headerLen:]) }
	for name, s := range map[string]section{
		"no lanes":      {bytes: 1},
		"no bytes":      {lanes: []uint64{0}},
		"unknown lane":  {bytes: 1, lanes: []uint64{7}},
		"too few lanes": {bytes: chunkBytes + 1, lanes: []uint64{0}},
		"too long":      {bytes: (maxChunks + 1) * chunkBytes, lanes: make([]uint64, maxChunks+1)},
	} {
		if begin(&stream{c: c}, s) == nil {
			t.Errorf("%s: no error", name)
		}
	}
	in, good := &stream{c: c}, section{bytes: 1, lanes: []uint64{0}}
	expect.That(begin(in, good), begin(in, good)).Is(t, nil, expect.Error)
}

// FuzzSection: an announcement that is accepted is encoded as it came, and its section can be read.
func FuzzSection(f *testing.F) {
	f.Add(bytesOf(section{bytes: 3, lanes: []uint64{0}}.frame())[headerLen:])
	f.Add(bytesOf(section{}.frame())[headerLen:])
	f.Fuzz(func(t *testing.T, payload []byte) {
		m, _ := newMetrics(nil)
		in := &stream{c: newConn(fakeConn{}, Data, 0, 2, "", m, noWitness{}), main: bytes.NewReader(payload)}
		if in.begin(payload) != nil {
			return
		}
		s, _ := decodeSection(payload)
		expect.That(bytesOf(s.frame())[headerLen:]).Is(t, payload)
		expect.That(io.ReadAll(in)).Is(t, payload, nil)
	})
}
