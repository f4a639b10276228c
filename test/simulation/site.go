//go:build simulation

package simulation

import (
	"bytes"
	"context"
	"io"
	"net"
	"runtime/pprof"
	"slices"
	"strings"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/raftsman/raftsman/internal/cli"
	"github.com/raftsman/raftsman/internal/storage/vfs"
	"github.com/raftsman/raftsman/internal/torture"
)

// Nodes implements torture.Site.
func (c *cluster) Nodes() (all []torture.Node) {
	for _, m := range c.machines() {
		all = append(all, m.(*member))
	}
	return all
}

// Add implements torture.Site.
func (c *cluster) Add(rack string, maxReplicas int) (torture.Node, error) {
	c.last++
	m := &member{c: c, at: c.last, disk: vfs.NewMem(), rack: rack, maxReplicas: maxReplicas}
	if c.diskSize != nil {
		m.size = c.diskSize()
	}
	c.nodesMu.Lock()
	c.nodes = append(c.nodes, m)
	c.nodesMu.Unlock()
	return m, m.start()
}

// Remove implements torture.Site.
func (c *cluster) Remove(n torture.Node) {
	c.net.Refuse(n.(*member).at)
	c.nodesMu.Lock()
	defer c.nodesMu.Unlock()
	c.nodes = slices.DeleteFunc(c.nodes, func(m *member) bool { return m == n })
}

func (c *cluster) brokers() []string  { return c.addrs(9092) }
func (c *cluster) gateways() []string { return c.addrs(9093) }

func (c *cluster) addrs(port int) (addrs []string) {
	c.nodesMu.Lock()
	defer c.nodesMu.Unlock()
	for _, m := range c.nodes {
		addrs = append(addrs, m.at.Addr(port).String())
	}
	return addrs
}

// Etcd implements torture.Site.
func (c *cluster) Etcd() (*clientv3.Client, string) { return c.etcd.client, clusterName }

// Store implements torture.Site.
func (c *cluster) Store() *torture.Store { return c.store }

// Command implements torture.Site. It closes the command's connections, as the end of a process would.
func (c *cluster) Command(ctx context.Context, args ...string) ([]byte, error) {
	process, exit := context.WithCancel(ctx)
	defer exit()
	var out bytes.Buffer
	err := cli.Execute(process, args, &out, io.Discard, func(ctx context.Context, addr string) (net.Conn, error) {
		ctx, cancel := context.WithTimeout(ctx, time.Second)
		defer cancel()
		conn, err := c.net.Dial(ctx, clientsHost, addr)
		if err == nil {
			context.AfterFunc(process, func() { conn.Close() })
		}
		return conn, err
	})
	return out.Bytes(), err
}

// Goroutines returns the stacks of all nodes' goroutines.
func (c *cluster) Goroutines() (string, error) {
	var stacks strings.Builder
	err := pprof.Lookup("goroutine").WriteTo(&stacks, 2)
	return stacks.String(), err
}

func (m *member) ID() int32          { return int32(m.at - m.c.base) }
func (m *member) HTTPAddr() string   { return m.at.Addr(8080).String() }
func (m *member) Disk() torture.Disk { return torture.Disk{FS: m.disk, Dir: dataDir} }
