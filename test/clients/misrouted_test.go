package clients

import (
	"context"
	"fmt"
	"io"
	"net"
	"sync"
	"testing"
	"time"

	"github.com/raftsman/raftsman/internal/testkit/harness"
	"github.com/raftsman/raftsman/test/clients/agent"
)

// TestReusedAddress gives the address of a producer's broker to another cluster, which has the same
// node id and topic. The producer writes nothing there, and goes on when the address returns.
func TestReusedAddress(t *testing.T) {
	nodeAddr := newMovableAddress(t)
	gatewayAddr := newMovableAddress(t)
	ours := startSingleNode(t, "--kafka-advertise", nodeAddr.String())
	other := startSingleNode(t)
	nodeAddr.moveTo(ours.Kafka[0])
	ours.gateway = ours.StartGateway("--nodes", ours.Kafka[0], "--advertise", gatewayAddr.String())
	gatewayAddr.moveTo(ours.gateway)
	other.startGateway()

	for _, way := range []struct {
		name          string
		advertised    *movableAddress
		home, foreign string
	}{
		{"direct", nodeAddr, ours.Kafka[0], other.Kafka[0]},
		{"gateway", gatewayAddr, ours.gateway, other.gateway},
	} {
		for _, client := range []string{"java-4", "franz-go"} {
			t.Run(way.name+"/"+client, func(t *testing.T) {
				tr := trial{cluster: ours, client: client, topic: way.name + "-" + client, brokers: []string{way.home}}
				for _, c := range []*cluster{ours, other} {
					_, err := c.adm.CreateTopic(t.Context(), 1, 1, nil, tr.topic)
					check(t, err)
				}
				load, err := start(client, tr.with("load", func(j *agent.Job) { j.Every = 20 }), nil)
				check(t, err)
				defer load.kill()
				awaitMoreRecords(t, ours, tr.topic)

				way.advertised.moveTo(way.foreign)
				defer way.advertised.moveTo(way.home)
				waitFor(t, "the producer to try the other cluster", time.Minute, func() error {
					if n := recordsIn(t, other, tr.topic); n > 0 {
						t.Fatalf("the other cluster has %d records", n)
					}
					if n := way.advertised.ended(); n < 3 {
						return fmt.Errorf("%d connections have ended", n)
					}
					return nil
				})

				way.advertised.moveTo(way.home)
				awaitMoreRecords(t, ours, tr.topic)
				ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
				defer cancel()
				_, err = load.leave(ctx)
				check(t, err)
				check(t, tr.complete(ctx, load.acked))
				if n := recordsIn(t, other, tr.topic); n > 0 {
					t.Errorf("the other cluster has %d records", n)
				}
			})
		}
	}
}

func startSingleNode(t *testing.T, flags ...string) *cluster {
	c := newCluster(t)
	c.SpawnEtcd(1, "http")
	c.AddNode(harness.Binary(t, "raftsman"), c.DataDir(1), flags...)
	c.StartAll()
	c.openClients()
	return c
}

// recordsIn counts the records of a topic with one partition.
func recordsIn(t *testing.T, c *cluster, topic string) (records int64) {
	waitFor(t, "the end of "+topic, time.Minute, func() error {
		ends, err := c.adm.ListEndOffsets(t.Context(), topic)
		if err != nil {
			return err
		}
		records = ends[topic][0].Offset
		return ends.Error()
	})
	return records
}

func awaitMoreRecords(t *testing.T, c *cluster, topic string) {
	want := recordsIn(t, c, topic) + 10
	waitFor(t, "new records in "+topic, time.Minute, func() error {
		if n := recordsIn(t, c, topic); n < want {
			return fmt.Errorf("%d of %d records", n, want)
		}
		return nil
	})
}

// A movableAddress leads to one server at a time, as an IP address that machines take over.
type movableAddress struct {
	net.Addr

	mu     sync.Mutex
	target string
	open   map[net.Conn]bool // to the present target
	closed int               // connections to the present target
}

func newMovableAddress(t *testing.T) *movableAddress {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	check(t, err)
	a := &movableAddress{Addr: ln.Addr()}
	a.moveTo("")
	var wg sync.WaitGroup
	wg.Go(func() {
		for {
			conn, err := ln.Accept()
			if err != nil {
				return
			}
			wg.Go(func() { a.pass(conn) })
		}
	})
	t.Cleanup(func() {
		ln.Close()
		a.moveTo("")
		wg.Wait()
	})
	return a
}

// moveTo also breaks the connections to the previous target.
func (a *movableAddress) moveTo(target string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for conn := range a.open {
		conn.Close()
	}
	a.target = target
	a.open = make(map[net.Conn]bool)
	a.closed = 0
}

func (a *movableAddress) ended() int {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.closed
}

func (a *movableAddress) pass(client net.Conn) {
	defer client.Close()
	a.mu.Lock()
	target := a.target
	a.open[client] = true
	a.mu.Unlock()
	server, err := net.Dial("tcp", target)
	if err != nil {
		return
	}
	var wg sync.WaitGroup
	wg.Go(func() {
		_, _ = io.Copy(client, server) // any error ends the connection
		client.Close()
	})
	_, _ = io.Copy(server, client)
	server.Close()
	wg.Wait()

	a.mu.Lock()
	defer a.mu.Unlock()
	if a.open[client] {
		delete(a.open, client)
		a.closed++
	}
}
