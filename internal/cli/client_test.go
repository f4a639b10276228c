package cli

import (
	"context"
	"encoding/json"
	"io"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/base/exitcode"
	"github.com/raftsman/raftsman/internal/cluster/clientlist"
	"github.com/raftsman/raftsman/internal/testkit/clitest"
	"github.com/raftsman/raftsman/internal/testkit/expect"
	"github.com/raftsman/raftsman/internal/testkit/testcluster"
	"github.com/raftsman/raftsman/internal/testkit/testwait"
	"github.com/raftsman/raftsman/pkg/node"
)

// A bareClient is one Kafka connection, which does not come back by itself.
type bareClient struct {
	net.Conn
	id string
}

func connectBare(t *testing.T, addr, clientID string) bareClient {
	t.Helper()
	conn, err := net.Dial("tcp", addr)
	expect.NoError(t, err)
	t.Cleanup(func() { conn.Close() })
	c := bareClient{Conn: conn, id: clientID}
	expect.NoError(t, c.greet())
	return c
}

// greet fails once the connection is closed.
func (c bareClient) greet() error {
	request := &kmsg.ApiVersionsRequest{Version: 3, ClientSoftwareName: "bare", ClientSoftwareVersion: "1.0"}
	if err := c.SetDeadline(time.Now().Add(time.Minute)); err != nil {
		return err
	}
	if _, err := c.Write(kmsg.NewRequestFormatter(kmsg.FormatterClientID(c.id)).AppendRequest(nil, request, 1)); err != nil {
		return err
	}
	var size [4]byte
	if _, err := io.ReadFull(c, size[:]); err != nil {
		return err
	}
	_, err := io.CopyN(io.Discard, c, int64(size[2])<<8|int64(size[3]))
	return err
}

func (c bareClient) awaitClose(t *testing.T) {
	t.Helper()
	testwait.True(t, "the connection of "+c.id+" to close", func() bool { return c.greet() != nil })
}

// runGateway runs raftsman gateway until the test ends.
func runGateway(t *testing.T, c *testcluster.Cluster) (kafkaAddr, httpAddr string) {
	kafkaAddr = clitest.DeadAddr(t)
	httpAddr = clitest.DeadAddr(t)
	root := newRoot()
	root.SetArgs([]string{
		"gateway", "--nodes", c.Brokers()[0], "--http-nodes", c.HTTP[0], "--addr", kafkaAddr, "--http-addr", httpAddr, "--log-level", "error",
	})
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() {
		if err := root.ExecuteContext(ctx); err != nil {
			t.Error("gateway:", err)
		}
	})
	t.Cleanup(running.Wait)
	t.Cleanup(cancel)
	testwait.True(t, "the gateway to serve", func() bool {
		_, _, code := (&commandCase{path: "node list"}).typed(t, nil, "--http "+httpAddr)
		return code == 0
	})
	return kafkaAddr, httpAddr
}

func listClients(t *testing.T, args string) []clientlist.Row {
	t.Helper()
	var l clientlist.Listing
	expect.NoError(t, json.Unmarshal([]byte(expectLine(t, 0, "", "client list -o json "+args)), &l))
	return l.Clients
}

func TestClientListAndDisconnect(t *testing.T) {
	clitest.ClearEnv(t)
	c := testcluster.Start(t, 3, func(cfg *node.Config) { cfg.DrainTimeout = -1 })
	t.Setenv("RAFTSMAN_HTTP", c.HTTP[0])
	brokers := c.Brokers()
	bystander := connectBare(t, brokers[0], "\x1b[2Jby\tstander")

	t.Run("on all nodes", func(t *testing.T) {
		leaks := []bareClient{connectBare(t, brokers[0], "leak"), connectBare(t, brokers[1], "leak"), connectBare(t, brokers[2], "leak")}
		rows := listClients(t, "--client-id leak")
		expect.That(len(rows), rows[0].Connections, len(rows[0].Nodes), rows[0].Address).Is(t, 1, 3, 3, "127.0.0.1")
		expect.That(rows[0].Software[0], rows[0].Requests > 0, rows[0].Sent > 0).Is(t, "bare/1.0", true, true)
		if table := expectLine(t, 0, "", "client list --software bare", "leak", "stander"); strings.ContainsAny(table, "\x1b\t") {
			t.Errorf("a client id controls the terminal: %q", table)
		}

		expectLine(t, exitcode.Usage, "", "client disconnect --yes", "--client-id")
		expectLine(t, exitcode.Usage, "", "client disconnect --yes --user=", "--user is empty")
		expectLine(t, exitcode.Refused, "", "client disconnect --client-id leak", `Close 3 connections of client id "leak"?`)
		expectLine(t, 0, "", "client disconnect --client-id leak --dry-run --yes", "bare/1.0")
		expectLine(t, 0, "", "client disconnect --client-id leak --address 10.0.0.0/8 --yes", "closed 0 connections")
		for _, leak := range leaks {
			expect.NoError(t, leak.greet())
		}
		expectLine(t, 0, "", "client disconnect --client-id leak --address 127.0.0.0/8 --yes", "closed 3 connections on nodes 1,2,3")
		for _, leak := range leaks {
			leak.awaitClose(t)
		}
		expect.NoError(t, bystander.greet())
	})

	t.Run("behind a gateway", func(t *testing.T) {
		kafkaAddr, httpAddr := runGateway(t, c)
		hidden := connectBare(t, kafkaAddr, "hidden")
		expectLine(t, 0, "", "client disconnect --client-id hidden --yes", "unless --http names that gateway")
		expect.NoError(t, hidden.greet())
		rows := listClients(t, "--client-id hidden --http "+httpAddr)
		expect.That(len(rows), rows[0].AtGateway, rows[0].Connections).Is(t, 1, true, 1)
		expectLine(t, 0, "", "client disconnect --client-id hidden --yes --http "+httpAddr, "closed 1 connection on the gateway")
		hidden.awaitClose(t)

		// The command's own connections match too, and it still gets its result.
		expectLine(t, 0, "", "client disconnect --address 127.0.0.1 --yes --http "+httpAddr, "on nodes 1,2,3")
		bystander.awaitClose(t)
	})

	t.Run("without a node", func(t *testing.T) {
		c.Stop(3)
		leak := connectBare(t, brokers[1], "leak")
		expectLine(t, exitcode.Unfinished, "", "client list", "leak")
		expectLine(t, exitcode.Unfinished, "", "client disconnect --client-id leak --yes", "closed 1 connection on nodes 1,2", "node 3")
		leak.awaitClose(t)
	})
}
