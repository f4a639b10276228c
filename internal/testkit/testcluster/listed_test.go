package testcluster

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/storage/vfs"
	"github.com/raftsman/raftsman/internal/testkit/harness"
	"github.com/raftsman/raftsman/internal/testkit/testwait"
	"github.com/raftsman/raftsman/pkg/node"
)

// failing is a cluster whose node 3 can be given each fault that makes it refuse clients.
type failing struct {
	*operated
	relay       *Relay      // between node 3 and etcd
	disk        vfs.Freezer // all files of node 3
	file        vfs.Freezer // its copy of the metadata
	onlyControl atomic.Bool // its other connections to peers fail
	portIsTaken atomic.Bool
	changes     int
}

func startFailing(t *testing.T) *failing {
	t.Helper()
	f := &failing{}
	t.Cleanup(func() { f.relay.Close() })
	f.operated = startOperated(t, 3, func(cfg *node.Config) {
		if cfg.NodeID == 1 {
			cfg.KafkaGatewayAddr = "127.0.0.1:0"
		}
		if cfg.NodeID == 3 {
			f.impair(t, cfg)
		}
	})
	t.Cleanup(f.heal)
	f.spread(t, "t", 3)
	return f
}

func (f *failing) impair(t *testing.T, cfg *node.Config) {
	if f.relay == nil {
		relay, err := NewRelay(strings.TrimPrefix(cfg.Etcd.Endpoints[0], "http://"))
		mustSucceed(t, err)
		f.relay = relay
	}
	cfg.Etcd.Endpoints = []string{"http://" + f.relay.Addr()}
	cfg.FS = vfs.NewFail(vfs.OS, func(op vfs.Op, name string) error {
		if strings.Contains(name, "view.json") {
			return errors.Join(f.file.Hook(op, name), f.disk.Hook(op, name))
		}
		return f.disk.Hook(op, name)
	})
	open := cfg.Dial
	cfg.Dial = func(ctx context.Context, addr string) (net.Conn, error) {
		conn, err := open(ctx, addr)
		if err != nil {
			return nil, err
		}
		return &filteredConn{Conn: conn, onlyControl: &f.onlyControl}, nil
	}
	cfg.Listen = func(network, addr string) (net.Listener, error) {
		if f.portIsTaken.Load() {
			return nil, syscall.EADDRINUSE
		}
		return net.Listen(network, addr)
	}
}

// filteredConn is the dialling end of a connection between nodes.
type filteredConn struct {
	net.Conn
	onlyControl      *atomic.Bool
	greeted, control bool
}

func (c *filteredConn) Write(p []byte) (int, error) {
	if !c.greeted {
		c.greeted = true
		c.control = harness.OpensControl(p)
	}
	if c.onlyControl.Load() && !c.control {
		return 0, errCut
	}
	return c.Conn.Write(p)
}

func (f *failing) heal() {
	f.relay.Turn(Open, Open, 0)
	f.disk.Thaw()
	f.file.Thaw()
	f.onlyControl.Store(false)
}

func (f *failing) changeMetadata() {
	f.changes++
	f.await(1, fmt.Sprintf("topic create new-%d --replication-factor 3", f.changes), 0)
}

func (f *failing) missChange() {
	f.relay.Turn(Held, Held, 0)
	f.changeMetadata()
}

// lists returns an error unless all that a node tells clients names just these brokers.
func (f *failing) lists(asked int32, want ...int32) error {
	client := f.Client(kgo.SeedBrokers(f.Kafka[asked-1]))
	defer client.Close()
	seed := client.SeedBrokers()[0]
	metadata, err := (&kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: new("t")}}}).RequestWith(f.t.Context(), seed)
	if err != nil {
		return err
	}
	described, err := kmsg.NewPtrDescribeClusterRequest().RequestWith(f.t.Context(), seed)
	if err != nil {
		return err
	}
	named := map[string][]int32{}
	for _, b := range metadata.Brokers {
		named["Metadata"] = append(named["Metadata"], b.NodeID)
	}
	for _, b := range described.Brokers {
		named["DescribeCluster"] = append(named["DescribeCluster"], b.NodeID)
	}
	for _, p := range metadata.Topics[0].Partitions {
		if !slices.Contains(want, p.Leader) || len(p.OfflineReplicas) != 3-len(want) {
			return fmt.Errorf("node %d says %+v", asked, p)
		}
		named[fmt.Sprint("the ISR of partition ", p.Partition)] = slices.Sorted(slices.Values(p.ISR))
	}
	for where, ids := range named {
		if !slices.Equal(ids, want) {
			return fmt.Errorf("node %d names %v in %s", asked, ids, where)
		}
	}
	if !slices.Contains(want, metadata.ControllerID) {
		return fmt.Errorf("node %d names the controller %d", asked, metadata.ControllerID)
	}
	return nil
}

func (f *failing) awaitListed(want ...int32) {
	f.t.Helper()
	testwait.For(f.t, fmt.Sprint("the brokers to be ", want), func() error { return errors.Join(f.lists(1, want...), f.lists(2, want...)) })
}

// commitGroups makes groups on all coordinators, and returns their names.
func (f *failing) commitGroups() (groups []string) {
	admin := f.admin(f.t)
	offsets := kadm.Offsets{}
	offsets.Add(kadm.Offset{Topic: "t", LeaderEpoch: -1})
	for i := range 10 {
		group := fmt.Sprint("g", i)
		testwait.For(f.t, "a commit", func() error { return admin.CommitAllOffsets(f.t.Context(), group, offsets) })
		groups = append(groups, group)
	}
	return groups
}

// listsGroups asks as any Kafka client does, through the gateway, and with the command.
func (f *failing) listsGroups(want []string) error {
	for _, seed := range []string{f.Kafka[0], f.Member(1).Node.KafkaGatewayAddr()} {
		client := f.Client(kgo.SeedBrokers(seed))
		listed, err := kadm.NewClient(client).ListGroups(f.t.Context())
		client.Close()
		if err != nil || !slices.Equal(listed.Groups(), want) {
			return fmt.Errorf("%s lists %v: %w", seed, listed.Groups(), err)
		}
	}
	_, err := f.try(1, "group list", 0, want...)
	return err
}

func TestNodeThatRefusesClientsIsNotListed(t *testing.T) {
	t.Parallel()
	for name, cause := range map[string]func(*failing){
		"outdated metadata":    (*failing).missChange,
		"a file hangs":         func(f *failing) { f.file.Freeze(); f.changeMetadata() },
		"new connections fail": func(f *failing) { f.onlyControl.Store(true); f.changeMetadata() },
		"the disk hangs":       func(f *failing) { f.disk.Freeze(); f.changeMetadata() },
		"the disk hangs without etcd": func(f *failing) {
			f.Etcd.Stop()
			f.disk.Freeze()
			f.write(f.t, "t", 0, 3, 3)
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := startFailing(t)
			groups := f.commitGroups()
			cause(f)
			f.awaitListed(1, 2)
			testwait.True(t, "node 3 to refuse connections", func() bool {
				conn, err := net.Dial("tcp", f.Kafka[2])
				if err == nil {
					conn.Close()
				}
				return errors.Is(err, syscall.ECONNREFUSED)
			})
			testwait.Within(5*time.Second).For(t, "whole listings", func() error { return f.listsGroups(groups) })
			f.heal()
			f.awaitListed(1, 2, 3)
			testwait.For(t, "node 3 to answer", func() error { return f.lists(3, 1, 2, 3) })
		})
	}
}

func TestNodeThatIsGoneIsNotListedWithoutEtcd(t *testing.T) {
	t.Parallel()
	f := startFailing(t)
	groups := f.commitGroups()
	f.Etcd.Stop()
	f.Network.Cut(3, 1)
	f.Network.Cut(3, 2)
	f.awaitListed(1, 2)
	brokers, err := kadm.NewClient(f.Client(kgo.SeedBrokers(f.Kafka[2]))).ListBrokers(t.Context())
	if err != nil || len(brokers) != 3 {
		t.Errorf("the node that is cut off names %v, %v, want all", brokers.NodeIDs(), err)
	}
	f.Network.Heal(3, 1)
	f.Network.Heal(3, 2)
	f.awaitListed(1, 2, 3)

	f.Stop(3)
	for range 10 { // until its last report is stale, and beyond
		mustSucceed(t, f.lists(1, 1, 2))
		pass(t, time.Second)
	}
	mustSucceed(t, f.listsGroups(groups))
	f.Restart(3)
	f.awaitListed(1, 2, 3)
}

func TestPeersPassOnThatANodeRefusesClients(t *testing.T) {
	t.Parallel()
	f := startFailing(t)
	f.missChange()
	f.awaitListed(1, 2)
	f.Network.Cut(1, 3)
	pass(t, 10*time.Second)
	f.awaitReadyz(3, http.StatusServiceUnavailable)
	mustSucceed(t, f.lists(1, 1, 2))
}

func TestNodeWithAnOnlyReplicaStaysListed(t *testing.T) {
	t.Parallel()
	f := startFailing(t)
	f.run(1, "topic create single --partitions 3 --replication-factor 1", 0)
	admin := f.admin(t)
	testwait.True(t, "a partition that only node 3 has", func() bool { return slices.Contains(f.leaders(admin, "single", 3), 3) })
	groups := f.commitGroups()
	f.missChange()
	f.awaitReadyz(3, http.StatusServiceUnavailable)
	pass(t, 10*time.Second)
	mustSucceed(t, f.lists(1, 1, 2, 3))
	mustSucceed(t, f.listsGroups(groups))
	f.write(t, "single", 0, 3, 3)
}

// franz-go looks for another coordinator only if its own says so, or refuses connections. Nothing else here makes it
// load the metadata.
func TestFranzLeavesACoordinatorThatStepsAside(t *testing.T) {
	t.Parallel()
	f := startFailing(t)
	groups := f.commitGroups()
	admin := kadm.NewClient(f.Client(kgo.SoftwareNameAndVersion("application", "1"), kgo.MetadataMaxAge(time.Hour)))
	var group string
	testwait.True(t, "a group of node 3", func() bool {
		for _, found := range f.admin(t).FindGroupCoordinators(t.Context(), groups...) {
			if found.NodeID == 3 {
				group = found.Name
			}
		}
		return group != ""
	})
	offsets, err := admin.FetchOffsets(t.Context(), group)
	mustSucceed(t, err)
	f.missChange()
	f.awaitListed(1, 2)
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Second)
	defer cancel()
	mustSucceed(t, admin.CommitAllOffsets(ctx, group, offsets.Offsets()))
}

func TestNodeStaysAsideWhileItsKafkaPortIsTaken(t *testing.T) {
	t.Parallel()
	f := startFailing(t)
	f.missChange()
	f.awaitListed(1, 2)
	f.portIsTaken.Store(true)
	f.heal()
	f.awaitFinding(t, 1, "job-stalled", "the Kafka ports cannot be opened again")
	mustSucceed(t, f.lists(1, 1, 2))
	if ready := f.read(t, 3, "/readyz"); !strings.Contains(ready, "leaves its clients") {
		t.Errorf("without its port, the node says %q", ready)
	}
	f.portIsTaken.Store(false)
	f.awaitListed(1, 2, 3)
}
