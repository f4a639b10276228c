package clientlist

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/raftsman/raftsman/internal/base/jobs"
	"github.com/raftsman/raftsman/internal/limits/fair"
	"github.com/raftsman/raftsman/internal/raftnet"
	"github.com/raftsman/raftsman/internal/raftnet/peercall"
	"github.com/raftsman/raftsman/internal/testkit/expect"
	"github.com/raftsman/raftsman/internal/testkit/peertest"
)

const poolSize = 1000

// A rig is one node with one pool.
type rig struct {
	*Process
	table *fair.Table
	pool  *fair.Pool
	board *jobs.Board
}

func newRig(node int32) *rig {
	r := &rig{table: fair.NewTable(), board: new(jobs.Board)}
	r.pool = r.table.NewPool(&fair.Resource{Name: "memory", Unit: fair.Bytes, Flag: "--memory", NoReserve: true, Grace: time.Second}, poolSize)
	r.Process = NewProcess(Options{Table: r.table, Node: node, Board: r.board, Logger: slog.New(slog.DiscardHandler)})
	return r
}

// connect adds a connection, which a disconnect ends.
func (r *rig) connect(user, clientID, address string) *fair.Member {
	var m *fair.Member
	m = r.table.Join(fair.Identity{User: user, ClientID: clientID, Host: netip.MustParseAddr(address)}, func(error) { m.Leave() })
	return m
}

func (r *rig) hold(m *fair.Member, n int64) *fair.Hold {
	h := r.pool.Hold(m.Client, nil)
	h.Force(n)
	return &h
}

// listen returns a network on which the rig handles requests.
func (r *rig) listen() *peertest.Loopback {
	net := new(peertest.Loopback)
	(&Cluster{Own: r.Process}).Listen(net)
	return net
}

// clusterOf asks from the first rig. The nodes in failing return an error.
func clusterOf(failing map[int32]error, rigs ...*rig) *Cluster {
	var peers []int32
	for i := 1; i < len(rigs)+len(failing); i++ {
		peers = append(peers, int32(i+1))
	}
	call := func(ctx context.Context, node int32, kind byte, message []byte) ([]byte, error) {
		if errors.Is(failing[node], context.DeadlineExceeded) {
			<-ctx.Done()
		}
		if err := failing[node]; err != nil {
			return nil, err
		}
		return rigs[node-1].listen().Deliver(kind, message)
	}
	return &Cluster{Own: rigs[0].Process, Peers: func() []int32 { return peers }, Net: peertest.CallFunc(call)}
}

func clientIDs(l Listing) string {
	var ids []string
	for _, r := range l.Clients {
		ids = append(ids, r.ClientID)
	}
	return strings.Join(ids, " ")
}

func TestSelectors(t *testing.T) {
	r := newRig(1)
	r.connect("User:alice", "a", "10.0.0.1").SetSoftware("librdkafka/2.3.0")
	r.connect("User:bob", "b", "10.0.1.1").SetSoftware("librdkafka-next/1")
	r.connect("", "c", "fd00::1")
	r.connect("", "d\xff", "10.0.0.2")
	for query, want := range map[string]string{
		"":                            "c d\uFFFD a b",
		"user=alice":                  "a",
		"user=User:alice":             "a",
		"user=ANONYMOUS":              "c d\uFFFD",
		"user=":                       "c d\uFFFD",
		"user=alice&client_id=b":      "",
		"client_id=":                  "",
		"client_id=d%EF%BF%BD":        "d\uFFFD",
		"software=librdkafka":         "a",
		"software=librdkafka/2.3.0":   "a",
		"software=librdkafka/2.3":     "",
		"address=10.0.0.0/24":         "d\uFFFD a",
		"address=::ffff:10.0.1.1":     "b",
		"address=fd00::/8":            "c",
		"address=10.0.0.1&user=alice": "a",
	} {
		q, err := ParseQuery(query)
		expect.NoError(t, err)
		expect.That(query, clientIDs(r.list(q))).Is(t, query, want)
	}
	for _, query := range []string{"address=", "address=example.com", "address=10.0.0.0/33", "by=topic", "client-id=a", "user=a&user=b", "%"} {
		if _, err := ParseQuery(query); err == nil {
			t.Errorf("%q is accepted", query)
		}
	}
}

func TestRanking(t *testing.T) {
	r := newRig(1)
	r.connect("", "idle", "10.0.0.1")
	busy := r.connect("", "busy", "10.0.0.2")
	busy.Received.Add(1 << 30)
	r.hold(busy, 10)
	r.connect("", "throttled", "10.0.0.3").Throttled.Add(int64(time.Second))
	r.hold(r.connect("", "large", "10.0.0.4"), 100)
	r.connect("", "left", "10.0.0.5").Leave()
	expect.That(clientIDs(r.list(Query{}))).Is(t, "large throttled busy idle")

	for i := range 200 {
		r.hold(r.connect("", "spread", fmt.Sprintf("10.0.1.%d", i)), 4)
	}
	expect.That(r.list(Query{}).Clients[0].ClientID).Is(t, "spread")
	top := r.list(Query{By: ByClientID}).Clients[0]
	expect.That(top.Key, top.Connections, top.Holds[0].Amount).Is(t, Key{ClientID: "spread"}, 200, int64(800))
}

func TestStoredStateCountsOncePerOwner(t *testing.T) {
	r := newRig(1)
	groups := r.table.NewStored(fair.Groups, func() fair.Stats { return fair.Stats{Size: poolSize, Used: 300} })
	r.connect("User:alice", "a", "10.0.0.1")
	r.connect("User:alice", "b", "10.0.0.2")
	groups.Count(fair.Identity{User: "User:alice"}, 300, 0)
	holds := r.list(Query{By: ByUser}).Clients[0].Holds
	expect.That(len(holds), holds[0].Resource, holds[0].Amount).Is(t, 1, "groups", int64(300))
}

func TestRatesAreThoseOfTheWindow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(1)
		go r.Run(t.Context())
		m := r.connect("", "a", "10.0.0.1")
		send := func(perSecond int64, seconds int) Row {
			for range seconds {
				time.Sleep(time.Second / 2)
				m.Received.Add(perSecond)
				time.Sleep(time.Second / 2)
			}
			return r.list(Query{}).Clients[0]
		}
		expect.That(send(1000, 3).Received).Is(t, 1000.0)
		m.Throttled.Add(int64(30 * time.Second))
		expect.That(send(1000, 30).Throttled).Is(t, 30.0)
		later := send(10, 42)
		expect.That(later.Received, later.Throttled).Is(t, 10.0, 0.0)
	})
}

func TestClusterAddsNodesUpAndNamesTheMissing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		one, two := newRig(1), newRig(2)
		one.hold(one.connect("", "a", "10.0.0.1"), 200)
		two.hold(two.connect("", "a", "10.0.0.1"), 500)
		two.connect("", "b", "10.0.0.1")
		c := clusterOf(map[int32]error{3: raftnet.ErrNoHandler, 4: context.DeadlineExceeded}, one, two)
		l := c.List(t.Context(), Query{})
		top := l.Clients[0]
		expect.That(clientIDs(l), top.Connections, fmt.Sprint(top.Nodes, l.Nodes)).Is(t, "a b", 2, "[1 2] [1 2]")
		expect.That(top.Holds[0].Amount, top.Holds[0].Share).Is(t, int64(700), 0.5)
		const missing = "[node 3 runs an older version, which cannot list or disconnect clients node 4 has not responded within 3s]"
		expect.That(fmt.Sprint(l.Unasked)).Is(t, missing)

		_, err := c.Disconnect(t.Context(), Selector{})
		expect.That(errors.Is(err, ErrNoSelector)).Is(t, true)
		closed, err := c.Disconnect(t.Context(), Selector{ClientID: new("a")})
		expect.NoError(t, err)
		expect.That(closed.Connections, fmt.Sprint(closed.Unasked)).Is(t, 2, missing)
		expect.That(two.list(Query{Selector: Selector{ClientID: new("b")}}).Clients[0].Connections).Is(t, 1)
	})
}

func TestListingIsBounded(t *testing.T) {
	const clients = 10_000
	one, two := newRig(1), newRig(2)
	for i := range clients {
		two.connect("", fmt.Sprint("run-", i), "10.0.0.1")
	}
	two.hold(two.connect("", "large", "10.0.0.2"), 900)
	c := clusterOf(nil, one, two)
	l := c.List(t.Context(), Query{})
	expect.That(len(l.Clients), l.More, l.Clients[0].ClientID).Is(t, MaxRows, clients+1-MaxRows, "large")
	l = c.List(t.Context(), Query{By: ByAddress})
	expect.That(len(l.Clients), l.More, l.Clients[1].Connections).Is(t, 2, 0, clients)
}

func TestFinding(t *testing.T) {
	const finding = `on $NODES, clients wait, are refused or must give way for lack of memory: the largest owner is client id "hoarder" at 10.0.0.1, with 1000 B of 1000 B`
	wait := func(clientID, address string, limit time.Duration) func(*rig) {
		return func(r *rig) {
			ctx, cancel := context.WithTimeout(context.Background(), limit)
			defer cancel()
			h := r.pool.Hold(r.connect("", clientID, address).Client, nil)
			_ = h.Wait(ctx, 1) // the pool stays full
		}
	}
	refuse := func(r *rig) {
		h := r.pool.Hold(r.connect("", "other", "10.0.0.2").Client, nil)
		h.Seize(1)
		time.Sleep(time.Second)
	}
	for _, tc := range []struct {
		name   string
		suffer func(*rig)
		lasts  time.Duration
		want   string
	}{
		{name: "another owner waits", suffer: wait("other", "10.0.0.2", time.Minute), lasts: time.Minute, want: finding},
		{name: "refusals", suffer: refuse, lasts: time.Minute, want: finding},
		{name: "a burst of refusals", suffer: refuse, lasts: 5 * time.Second},
		{name: "short waits", suffer: wait("other", "10.0.0.2", 100*time.Millisecond), lasts: time.Minute},
		{name: "backpressure", suffer: wait("hoarder", "10.0.0.1", time.Minute), lasts: time.Minute},
		{name: "backpressure on another instance", suffer: wait("hoarder", "10.0.0.3", time.Minute), lasts: time.Minute},
	} {
		t.Run(tc.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r := newRig(1)
				go r.Run(t.Context())
				r.hold(r.connect("", "hoarder", "10.0.0.1"), poolSize)
				for began := time.Now(); time.Since(began) < tc.lasts; {
					tc.suffer(r)
				}
				got := ""
				for _, p := range r.board.Problems() {
					got += p.What + ": " + p.Cause
					expect.That(strings.HasSuffix(p.Remedy, "or raise --memory")).Is(t, true)
				}
				expect.That(got).Is(t, tc.want)
				time.Sleep(15 * time.Second)
				expect.That(len(r.board.Problems())).Is(t, 0)
			})
		})
	}
}

// The line of large messages is meant to be full while a client sends many, so waiting in it is no fault.
func TestNoFindingForTheLineOfLargeMessages(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(1)
		r.pool = r.table.NewPool(fair.GatewayLargeMessages, 1)
		go r.Run(t.Context())
		r.hold(r.connect("", "first", "10.0.0.1"), 1)
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		second := r.pool.Hold(r.connect("", "second", "10.0.0.2").Client, nil)
		if err := second.Wait(ctx, 1); err == nil {
			t.Fatal("the second client has not waited")
		}
		expect.That(len(r.board.Problems())).Is(t, 0)
	})
}

// FuzzInput takes its bytes as a URL's query and as a peer's message. Neither may close every connection.
func FuzzInput(f *testing.F) {
	for _, seed := range []string{`{"list":{"by":"user"}}`, `{"disconnect":{}}`, `{"disconnect":{"address":"x"}}`, "{}", "user=a&address=10.0.0.0/8&by=address"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, input string) {
		if q, err := ParseQuery(input); err == nil {
			again, err := ParseQuery(q.Values().Encode())
			expect.NoError(t, err)
			expect.That(again.Values().Encode()).Is(t, q.Values().Encode())
		}
		r := newRig(1)
		r.connect("User:alice", "a", "10.0.0.1").SetSoftware("one/1")
		r.connect("", "b", "fd00::1").SetSoftware("other/1")
		reply, err := r.listen().Deliver(peercall.KindClients.Number, []byte(input))
		if err == nil && !json.Valid(reply) {
			t.Errorf("the reply is %q", reply)
		}
		if len(r.list(Query{}).Clients) == 0 {
			t.Error("all clients were disconnected")
		}
	})
}
