package clients

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/raftsman/raftsman/internal/testkit/child"
	"github.com/raftsman/raftsman/internal/testkit/harness"
	"github.com/raftsman/raftsman/internal/testkit/testwait"
	"github.com/raftsman/raftsman/test/clients/agent"
)

// cluster is three nodes and an etcd.
type cluster struct {
	*harness.Processes
	t   testing.TB
	adm *kadm.Client // the test's own view, through franz-go
	cl  *kgo.Client

	gateway string // its Kafka address, after startGateway
}

var anyPanic = regexp.MustCompile(`(?s)panic.*`)

// newCluster returns a cluster without nodes or etcd.
func newCluster(t testing.TB) *cluster {
	c := &cluster{Processes: harness.NewProcesses(t), t: t}
	c.FindPanic, c.ReadyLimit = anyPanic.FindString, time.Minute
	if _, measured := t.(*testing.B); measured {
		c.Env = child.Environ()
	}
	return c
}

func startCluster(t testing.TB, extra ...string) *cluster {
	t.Helper()
	return startNodes(t, func(int) []string { return extra })
}

// startNodes starts a cluster in which nodes 0 to 2 get flags of their own.
func startNodes(t testing.TB, extra func(node int) []string) *cluster {
	t.Helper()
	c := newCluster(t)
	c.SpawnEtcd(1, "http")
	for i := range 3 {
		c.AddNode(harness.Binary(t, "raftsman"), c.DataDir(i+1), append([]string{"--group-initial-rebalance-delay", "500ms"}, extra(i)...)...)
	}
	c.StartAll()
	c.openClients()
	waitFor(t, "three brokers", 30*time.Second, func() error {
		m, err := c.adm.BrokerMetadata(kadm.WithAuthorizedOps(t.Context())) // else the client tells what it heard first
		if err == nil && len(m.Brokers) != 3 {
			err = fmt.Errorf("%d brokers", len(m.Brokers))
		}
		return err
	})
	return c
}

// ownOptions are those of the test's own client. It does not compress, since kafkajs lacks most codecs.
func ownOptions(brokers []string) []kgo.Opt {
	return []kgo.Opt{
		kgo.SeedBrokers(brokers...), kgo.MetadataMinAge(100 * time.Millisecond),
		kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerBatchCompression(kgo.NoCompression()),
	}
}

// openClients makes the test's own clients.
func (c *cluster) openClients() {
	c.t.Helper()
	c.cl = c.Client(ownOptions(c.Kafka)...)
	c.adm = kadm.NewClient(c.cl)
}

func (c *cluster) startGateway() {
	c.t.Helper()
	c.gateway = c.StartGateway("--nodes", strings.Join(c.Kafka, ","))
}

// writeFile writes a file in the cluster's directory, and returns its path.
func (c *cluster) writeFile(name, text string) string {
	c.t.Helper()
	path := filepath.Join(c.Dir, name)
	if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
		c.t.Fatal(err)
	}
	return path
}

// create creates a topic of three replicas and waits until all partitions have a
// leader.
func (c *cluster) create(ctx context.Context, topic string, partitions int) error {
	if _, err := c.adm.CreateTopic(ctx, int32(partitions), 3, nil, topic); err != nil {
		return fmt.Errorf("create %s: %w", topic, err)
	}
	return until(ctx, func() error {
		offsets, err := c.adm.ListEndOffsets(ctx, topic)
		if err == nil {
			err = offsets.Error()
		}
		return err
	})
}

// killLeader kills the node that leads a topic's partition 0.
func (c *cluster) killLeader(topic string) {
	c.t.Helper()
	waitFor(c.t, "the leader of "+topic, time.Minute, func() error {
		topics, err := c.adm.ListTopics(c.t.Context(), topic)
		leader := topics[topic].Partitions[0].Leader
		if leader < 1 {
			return errors.Join(errors.New("no leader"), err)
		}
		c.Nodes[leader-1].Kill()
		return nil
	})
}

// until repeats cond until it has no error or says ErrNone; when the context ends
// it returns the last error.
func until(ctx context.Context, cond func() error) error {
	var last error
	err := testwait.Wait{Limit: time.Hour, Costly: true}.Poll(ctx, func() error {
		if last = cond(); errors.Is(last, agent.ErrNone) {
			return nil
		}
		return last
	})
	return cmp.Or(err, last)
}

func waitFor(t testing.TB, what string, limit time.Duration, cond func() error) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), limit)
	defer cancel()
	if err := until(ctx, cond); err != nil {
		t.Fatalf("waited %v for %s: %v", limit, what, err)
	}
}

// check fails the test if any of the errors is not nil.
func check(t testing.TB, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}
