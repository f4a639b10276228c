package clustertime

import (
	"context"
	"encoding/json"
	"log/slog"
	"math/rand/v2"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/raftsman/raftsman/internal/cluster/peers"
	"github.com/raftsman/raftsman/internal/raftnet"
	"github.com/raftsman/raftsman/internal/testkit/expect"
	"github.com/raftsman/raftsman/internal/testkit/testseed"
)

const week = 7 * 24 * time.Hour

// A machine is a node's clock, network and directory. Its id is its index.
type machine struct {
	peers.Transport
	*Clock
	t           *testing.T
	all         []*machine
	skew, delay atomic.Int64
	cut         atomic.Bool
	frozen      atomic.Bool
	handler     atomic.Pointer[func(int32, []byte) ([]byte, error)]
	stop        context.CancelFunc
}

var frozenAt = time.Unix(1e9, 123)

func (m *machine) Handle(_ byte, h func(int32, []byte) ([]byte, error)) { m.handler.Store(&h) }

func (m *machine) Alive(id int32) bool {
	return !m.cut.Load() && !m.all[id].cut.Load() && m.all[id].handler.Load() != nil
}

func (m *machine) Call(ctx context.Context, id int32, _ raftnet.Class, _ byte, _ []byte) ([]byte, error) {
	response, err := (*m.all[id].handler.Load())(0, nil)
	select {
	case <-time.After(time.Duration(m.all[id].delay.Load())):
		return response, err
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

func (m *machine) Peers() (ids []int32) {
	for id, other := range m.all {
		if other != m {
			ids = append(ids, int32(id))
		}
	}
	return ids
}

func (m *machine) set(skew time.Duration) { m.skew.Store(int64(skew)) }

func (m *machine) restart() {
	var saved peers.SavedTime
	if m.Clock != nil {
		m.stop()
		saved = m.Saved()
	}
	m.Clock = New(func() time.Time {
		if m.frozen.Load() {
			return frozenAt
		}
		return time.Now().Add(time.Duration(m.skew.Load()))
	}, slog.New(slog.DiscardHandler))
	m.Attach(m, m, saved)
	ctx, stop := context.WithCancel(m.t.Context())
	ready := make(chan struct{})
	m.stop = stop
	go m.Run(ctx, ready)
	<-ready
}

// has checks the bounds, relative to the true time, and the reported skew.
func (m *machine) has(reached, now, ahead time.Duration) {
	m.t.Helper()
	low, high := m.Bounds()
	skew, _ := m.Skew()
	expect.That(time.Until(low).Round(time.Second), time.Until(high).Round(time.Second), skew).Is(m.t, reached, now, ahead.Milliseconds())
}

// withClocks runs a test a minute after machines with these skews have started.
func withClocks(t *testing.T, skews []time.Duration, test func(t *testing.T, m []*machine)) {
	synctest.Test(t, func(t *testing.T) {
		all := make([]*machine, len(skews))
		for i, skew := range skews {
			all[i] = &machine{t: t, all: all}
			all[i].set(skew)
		}
		for _, m := range all {
			m.restart()
		}
		time.Sleep(time.Minute)
		test(t, all)
	})
}

func correct(n int) []time.Duration { return make([]time.Duration, n) }

func TestOneClockChangesNothing(t *testing.T) {
	for nodes := 2; nodes <= 5; nodes++ {
		withClocks(t, correct(nodes), func(_ *testing.T, m []*machine) {
			for _, isolated := range []bool{false, true} {
				for _, skew := range []time.Duration{week, -week, 0} {
					m[0].cut.Store(isolated)
					m[0].set(skew)
					m[0].has(0, 0, skew)
					time.Sleep(time.Minute)
					m[0].has(0, 0, skew)
					m[1].has(0, 0, 0)
				}
			}
		})
	}
}

func TestAllClocksMoveAtOnce(t *testing.T) {
	for nodes := 1; nodes <= 3; nodes++ {
		withClocks(t, correct(nodes), func(t *testing.T, all []*machine) {
			for _, skew := range []time.Duration{week, -week} {
				for _, m := range all {
					m.set(skew)
				}
				for _, m := range all {
					m.has(skew, skew, 0)
					expect.That(m.SystemNow().Equal(time.Now())).Is(t, true)
				}
			}
			for _, m := range all {
				m.frozen.Store(true)
			}
			for range 50 {
				expect.That(all[0].Bounds()).Is(t, frozenAt, frozenAt)
				time.Sleep(300 * time.Millisecond)
			}
		})
	}
}

func TestMajorityMovesOneByOne(t *testing.T) {
	withClocks(t, correct(3), func(t *testing.T, m []*machine) {
		m[0].set(week)
		m[0].has(0, 0, week)
		m[1].set(week)
		time.Sleep(2 * minRetry)
		m[0].has(week, week, 0)
		time.Sleep(2 * compareInterval)
		m[2].has(week, week, -week)
		expect.That(time.Until(m[2].SystemNow())).Is(t, week)

		written := time.Now() // by the system clock, which is a week behind
		m[2].set(week)
		m[2].restart()
		later := written.Add(week + time.Hour)
		expect.That(m[2].FileTime(written).Sub(written), m[2].FileTime(later), m[0].FileTime(written)).Is(t, week+Tolerance, later, written)
	})
}

func TestTwoClocksThatNeverAgreed(t *testing.T) {
	withClocks(t, []time.Duration{0, week}, func(t *testing.T, all []*machine) {
		for _, m := range all {
			m.has(0, week, 0)
			expect.That(m.Skew()).Is(t, int64(0), week.Milliseconds())
		}
	})
}

func TestRestartBesideAWrongClock(t *testing.T) {
	withClocks(t, correct(2), func(_ *testing.T, m []*machine) {
		m[0].set(week)
		m[1].restart()
		m[1].has(0, 0, 0)
	})
}

func TestRestartWithoutPeersContinuesFromTheSavedTime(t *testing.T) {
	withClocks(t, correct(3), func(t *testing.T, m []*machine) {
		m[0].cut.Store(true)
		m[0].set(week)
		m[0].restart()
		time.Sleep(time.Hour)
		m[0].has(-time.Minute, week, 0)
		_, lateMS := m[0].Skew()
		expect.That((time.Duration(lateMS) * time.Millisecond).Round(time.Second)).Is(t, week+time.Minute)
		m[0].cut.Store(false)
		time.Sleep(2 * maxRetry)
		m[0].has(0, 0, week)
	})
}

func TestClockThatIsBehindAtTheStartWaitsForAPeer(t *testing.T) {
	withClocks(t, correct(3), func(_ *testing.T, m []*machine) {
		m[0].cut.Store(true)
		m[0].set(-week)
		time.AfterFunc(startWait/2, func() { m[0].cut.Store(false) })
		m[0].restart()
		m[0].has(0, 0, -week)
	})
}

func TestNodesDown(t *testing.T) {
	withClocks(t, correct(5), func(_ *testing.T, m []*machine) {
		m[3].cut.Store(true)
		m[4].cut.Store(true)
		m[0].set(week)
		m[1].set(week)
		m[0].has(0, 0, week) // two of five
		m[2].cut.Store(true)
		time.Sleep(2 * maxRetry)
		m[0].has(week, week, 0) // all that run
	})
}

func TestFirstStartWithoutPeers(t *testing.T) {
	withClocks(t, correct(3), func(t *testing.T, m []*machine) {
		m[0].stop()
		m[0].Clock = nil
		m[0].cut.Store(true)
		m[0].restart()
		expect.That(m[0].Reached().UnixMilli()).Is(t, int64(0))
		time.Sleep(firstContact + 2*maxRetry)
		m[0].has(0, 0, 0)
	})
}

// One clock at a time is wrong, while nodes restart, are cut off and respond slowly.
func TestBoundsHoldUnderFaults(t *testing.T) {
	for seed := range testseed.Each(t, 12) {
		rnd := rand.New(rand.NewPCG(seed, 0))
		withClocks(t, correct(2+rnd.IntN(4)), func(t *testing.T, all []*machine) {
			wrong := all[0]
			for step := range 200 {
				switch m := all[rnd.IntN(len(all))]; rnd.IntN(4) {
				case 0:
					synctest.Wait()
					wrong.set(0)
					wrong = m
					m.set(time.Duration(rnd.IntN(3)-1) * week)
				case 1:
					m.cut.Store(rnd.IntN(3) == 0)
				case 2:
					m.delay.Store(rnd.Int64N(int64(requestTimeout * 3 / 2)))
				case 3:
					m.restart()
				}
				time.Sleep(time.Duration(rnd.Int64N(int64(3 * time.Second))))
				for id, m := range all {
					compared := m.state.Load().high != unknown.high
					reached, now := m.Bounds()
					if time.Until(reached) > Tolerance || compared && time.Since(now) > Tolerance {
						t.Fatalf("seed %d, step %d: node %d has %v to %v at %v", seed, step, id, reached, now, time.Now())
					}
				}
			}
		})
	}
}

func FuzzReading(f *testing.F) {
	f.Add([]byte(`{"own":5000,"agreed":100}`))
	f.Add([]byte(`{"own":-9223372036854775793}`))
	f.Fuzz(func(t *testing.T, response []byte) {
		var r reading
		if json.Unmarshal(response, &r) != nil {
			return
		}
		if s := r.clock(10, 20, 90); s.low > s.high || s.high > unknown.high {
			t.Fatalf("%q gives %v", response, s)
		}
	})
}
