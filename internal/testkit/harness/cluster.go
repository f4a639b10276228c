// Package harness is the part of a test cluster that does not depend on how its nodes run, and the
// driver that runs them as processes. Package testcluster runs them in the test's process.
//
// It imports no part of the product, so that other modules can use it cheaply and with any release.
package harness

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/raftsman/raftsman/internal/testkit/freeport"
)

// Driver is a way to run nodes. Its functions fail the test on an error.
type Driver[ID int | int32] struct {
	Launch    func(ID) // starts a node, and does not wait
	WaitReady func(ID)
	Stop      func(ID) // shuts a node down gracefully, and waits
}

// Cluster is nodes with the IDs 1 to n, running or not.
type Cluster[ID int | int32] struct {
	Driver[ID]
	Kafka, HTTP, Peer []string  // the addresses of node i+1, which it keeps when it restarts
	ClientOptions     []kgo.Opt // the defaults of Client

	t testing.TB
}

// New returns a cluster without nodes.
func New[ID int | int32](t testing.TB, driver Driver[ID]) *Cluster[ID] {
	return &Cluster[ID]{Driver: driver, t: t}
}

// Reserve chooses addresses for those of the nodes 1 to n that have none.
func (c *Cluster[ID]) Reserve(n ID) {
	c.t.Helper()
	for len(c.Kafka) < int(n) {
		a := Addrs(c.t, 3)
		c.Kafka, c.HTTP, c.Peer = append(c.Kafka, a[0]), append(c.HTTP, a[1]), append(c.Peer, a[2])
	}
}

// StartAll starts all nodes together, and waits until they are ready.
func (c *Cluster[ID]) StartAll() {
	c.t.Helper()
	for i := range c.Kafka {
		c.Launch(ID(i + 1))
	}
	for i := range c.Kafka {
		c.WaitReady(ID(i + 1))
	}
}

// Restart starts a node that is not running, and waits until it is ready.
func (c *Cluster[ID]) Restart(id ID) {
	c.t.Helper()
	c.Launch(id)
	c.WaitReady(id)
}

// Brokers returns a copy of the Kafka addresses.
func (c *Cluster[ID]) Brokers() []string { return slices.Clone(c.Kafka) }

// Client returns a Kafka client of the whole cluster, which is closed when the test ends.
func (c *Cluster[ID]) Client(opts ...kgo.Opt) *kgo.Client {
	c.t.Helper()
	client, err := kgo.NewClient(slices.Concat([]kgo.Opt{kgo.SeedBrokers(c.Kafka...)}, c.ClientOptions, opts)...)
	check(c.t, err)
	c.t.Cleanup(client.Close)
	return client
}

var panicLine = regexp.MustCompile(`(?m)^(panic: |.*\bmsg(=|":)("[^"]*|[^\s"]*)panic).*`)

// FindPanic returns the first line of a text or JSON log that reports a crash or a recovered panic, or "".
func FindPanic(log string) string {
	if !strings.Contains(log, "panic") { // much faster than the pattern
		return ""
	}
	return panicLine.FindString(log)
}

// Ports returns n free ports of 127.0.0.1.
func Ports(t testing.TB, n int) []int {
	t.Helper()
	ports, err := freeport.Find(n)
	check(t, err)
	return ports
}

// Addrs is Ports with the host.
func Addrs(t testing.TB, n int) []string {
	t.Helper()
	addrs, err := freeport.Addrs(n)
	check(t, err)
	return addrs
}

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
