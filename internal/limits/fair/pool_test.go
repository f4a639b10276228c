package fair

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

const testSize = 1600

// A user holds something until it is asked to give way.
type user struct {
	Hold
	standing Standing
	granted  chan struct{}
	asked    chan struct{}
}

func (u *user) Standing(time.Time) Standing { return u.standing }

func (u *user) GiveWay(error) {
	close(u.asked)
	u.Release()
}

func is(done chan struct{}) bool {
	synctest.Wait()
	select {
	case <-done:
		return true
	default:
		return false
	}
}

type rig struct {
	*Pool
	t     *testing.T
	table *Table
}

func inBubble(t *testing.T, r Resource, test func(*rig)) {
	t.Helper()
	r.Grace = defaultGrace
	synctest.Test(t, func(t *testing.T) {
		table := NewTable()
		test(&rig{Pool: table.NewPool(&r, testSize), t: t, table: table})
	})
}

func at(clientID string, host int) Identity {
	return Identity{ClientID: clientID, Host: netip.AddrFrom4([4]byte{10, 0, byte(host >> 8), byte(host)})}
}

func (r *rig) user(id Identity) *user {
	u := &user{granted: make(chan struct{}), asked: make(chan struct{})}
	u.Hold = r.Hold(r.table.Join(id, nil).Client, u)
	return u
}

func (r *rig) ask(id Identity, n int64) *user {
	u := r.user(id)
	go func() {
		if u.Wait(r.t.Context(), n) == nil {
			close(u.granted)
		}
	}()
	synctest.Wait()
	return u
}

// neighbours are the ways in which one application can show itself.
var neighbours = map[string]func(i int) Identity{
	"one address":    func(int) Identity { return at("hog", 1) },
	"many addresses": func(i int) Identity { return at("hog", i) },
	"many ids":       func(i int) Identity { return at(fmt.Sprint("hog-", i), 2) },
	"one user":       func(i int) Identity { return Identity{User: "User:hog", ClientID: fmt.Sprint(i), Host: at("", i).Host} },
}

func TestNeighbourStopsNobody(t *testing.T) {
	for name, neighbour := range neighbours {
		for _, size := range []int64{1, 16, 300, testSize, 3 * testSize} {
			t.Run(fmt.Sprint(name, " ", size), func(t *testing.T) {
				inBubble(t, Resource{Unit: Bytes}, func(r *rig) {
					for i := range 200 {
						r.ask(neighbour(i), 16)
					}
					if r.Free() != 0 {
						t.Fatalf("the neighbour has left %d", r.Free())
					}
					u := r.ask(at("other", 1), size)
					if size > 16 && size <= testSize {
						time.Sleep(2 * defaultGrace)
					}
					if got := is(u.granted); got != (size <= testSize) {
						t.Errorf("granted: %t", got)
					}
					if evictions := r.Stats().Evictions; size <= 16 && evictions > 0 {
						t.Errorf("%d gave way, although there is a reserve", evictions)
					}
				})
			})
		}
	}
}

func TestOneOwnerGetsAllAndKeepsIt(t *testing.T) {
	inBubble(t, Resource{Unit: Bytes}, func(r *rig) {
		first := r.ask(at("app", 1), testSize)
		large, small := r.ask(at("app", 1), 3*testSize), r.ask(at("app", 1), 1)
		time.Sleep(time.Minute)
		if !is(first.granted) || is(first.asked) || is(large.granted) || is(small.granted) {
			t.Fatal("the first must have the pool, and keep it")
		}
		first.Release()
		if !is(large.granted) || is(small.granted) {
			t.Error("one owner's requests are not served in order")
		}
	})
}

func TestSmallerOwnerGoesFirst(t *testing.T) {
	inBubble(t, Resource{Unit: Places, NoReserve: true}, func(r *rig) {
		r.ask(at("hog", 1), testSize-1)
		last := r.ask(at("hog", 1), 1)
		early, late := r.ask(at("hog", 1), 1), r.ask(at("other", 2), 1)
		last.Release()
		if is(early.granted) || !is(late.granted) {
			t.Error("the order of arrival has decided")
		}
	})
}

func TestWaitAgainKeepsThePlace(t *testing.T) {
	inBubble(t, Resource{Unit: Places, NoReserve: true}, func(r *rig) {
		all := r.ask(at("app", 1), testSize)
		late, back := r.ask(at("app", 1), testSize), r.user(at("app", 1))
		go back.WaitAgain(r.t.Context(), testSize, time.Now().Add(-time.Second))
		synctest.Wait()
		all.Release()
		if is(late.granted) || back.Held() != testSize {
			t.Error("the one that had asked first was passed")
		}
	})
}

func TestWhoGivesWay(t *testing.T) {
	for name, tc := range map[string]struct {
		newcomer Identity
		standing Standing
		want     bool
	}{
		"to a smaller owner":         {at("other", 2), Standing{}, true},
		"not while it works":         {at("other", 2), Standing{Working: true}, false},
		"not to its own owner":       {at("app", 1), Standing{Idle: time.Second}, false},
		"to its own owner if stale":  {at("app", 1), Standing{Idle: time.Hour}, true},
		"to its own owner if silent": {at("app", 1), Standing{Stalled: true}, true},
	} {
		inBubble(t, Resource{Unit: Places, NoReserve: true, Stale: time.Minute}, func(r *rig) {
			busy, idlest := r.user(at("app", 1)), r.user(at("app", 1))
			busy.standing, idlest.standing = Standing{Idle: -1, Working: tc.standing.Working}, tc.standing
			busy.Force(testSize - 1)
			idlest.Force(1)
			if got := r.user(tc.newcomer).Seize(1); got != tc.want || is(idlest.asked) != tc.want || is(busy.asked) {
				t.Errorf("%s: seized: %t, %+v", name, got, r.Stats())
			}
		})
	}
}

func TestLargestNamesWhatIsCommon(t *testing.T) {
	for name, want := range map[string]string{
		"one address": `client id "hog" at 10.0.0.1`, "many addresses": `client id "hog"`, "many ids": "address 10.0.0.2", "one user": `user "User:hog"`,
	} {
		inBubble(t, Resource{}, func(r *rig) {
			r.ask(at("other", 999), 50)
			for i := range 100 {
				r.ask(neighbours[name](i), 1)
			}
			if owner, held := r.Largest(); owner.String() != want || held != 100 {
				t.Errorf("%s: %v holds %d", name, owner, held)
			}
		})
	}
}

func TestLargestOfEqualsHasMostWaiters(t *testing.T) {
	inBubble(t, Resource{NoReserve: true}, func(r *rig) {
		r.ask(at("app", 1), testSize/2)
		r.ask(at("hog", 2), testSize/2)
		r.ask(at("hog", 3), 1)
		if owner, _ := r.Largest(); owner.ClientID != "hog" {
			t.Errorf("the largest owner is %v", owner)
		}
	})
}

// Requests of any size grow in steps, and some give up. All end, and nothing stays counted.
func TestRandomRequestsFinish(t *testing.T) {
	for seed := range uint64(20) {
		inBubble(t, Resource{Unit: Bytes}, func(r *rig) {
			var all sync.WaitGroup
			var clients []*Client
			for i := range uint64(60) {
				random := rand.New(rand.NewPCG(seed, i))
				client := r.table.Join(at(fmt.Sprint(random.IntN(3)), random.IntN(5)), nil).Client
				clients = append(clients, client)
				all.Go(func() {
					ctx, cancel := context.WithTimeout(context.Background(), time.Duration(1+random.IntN(2)*3600)*time.Second)
					defer cancel()
					h := r.Hold(client, nil)
					defer h.Release()
					for step := 0; step < 3 && h.Wait(ctx, 1+random.Int64N(testSize>>random.IntN(8))) == nil; step++ {
						time.Sleep(time.Duration(random.IntN(100)) * time.Millisecond)
					}
				})
			}
			began := time.Now()
			all.Wait()
			if stats := r.Stats(); stats.Used != 0 || stats.Waiting != 0 || time.Since(began) > time.Minute {
				t.Errorf("seed %d: after %v: %+v", seed, time.Since(began), stats)
			}
			for _, c := range clients {
				if c.weight(r.Pool) != 0 {
					t.Errorf("seed %d: %v still weighs %d", seed, c, c.weight(r.Pool))
				}
			}
		})
	}
}

func TestTableForgetsClients(t *testing.T) {
	inBubble(t, Resource{}, func(r *rig) {
		stays := r.table.Join(at("stays", 0), func(error) {})
		for i := range 10 * maxLingering {
			r.table.Join(at(fmt.Sprint(i), i), nil).Leave()
		}
		if n := len(r.table.Clients()); n > maxLingering+1 {
			t.Errorf("%d clients are kept", n)
		}
		time.Sleep(linger)
		if n := len(r.table.Clients()); n != 1 || len(r.table.tallies) != 2 || r.table.Connections(stays.Client) != 1 {
			t.Errorf("%d clients and %d tallies are kept for one connection", n, len(r.table.tallies))
		}
	})
}

// Instances of one application with one request each take turns, whatever the sizes of their requests.
func TestInstancesCutNoneOfEachOther(t *testing.T) {
	for _, name := range []string{"many addresses", "many ids"} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, Resource{Unit: Bytes}, func(r *rig) {
				for i := range 60 {
					r.ask(neighbours[name](i), int64(100-i%2*70))
				}
				time.Sleep(time.Minute)
				if stats := r.Stats(); stats.Waiting == 0 || stats.Evictions > 0 {
					t.Errorf("%d wait, and %d gave way", stats.Waiting, stats.Evictions)
				}
			})
		})
	}
}
