package raftsmantest

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/coordinator"
	"github.com/raftsman/raftsman/internal/localcluster"
)

const pollInterval = 10 * time.Millisecond

// Leader returns the id of the node that leads a partition. It waits until that is a node that
// runs and is connected.
func (c *Cluster) Leader(t testing.TB, topic string, partition int) (id int) {
	t.Helper()
	check(t, c.whileOpen(func(ctx context.Context) (err error) {
		if id, err = c.leader(ctx, topic, int32(partition)); err != nil {
			return fmt.Errorf("Leader(%q, %d): %w", topic, partition, err)
		}
		return nil
	}))
	return id
}

func (c *Cluster) leader(ctx context.Context, topic string, partition int32) (int, error) {
	available := c.available()
	isAway := func(id int32) bool { return !slices.Contains(available, id) }
	for _, asked := range available { // some may not know a new topic yet
		var p *kmsg.MetadataResponseTopicPartition
		err := c.awaitMetadata(ctx, asked, func(m *kmsg.MetadataResponse) error {
			if p = findPartition(m, topic, partition); p == nil || !isAway(p.Leader) {
				return nil
			}
			if left := slices.DeleteFunc(slices.Clone(p.Replicas), isAway); len(p.Replicas) > 0 && 2*len(left) <= len(p.Replicas) {
				return nil // waiting would not help
			}
			return kerr.LeaderNotAvailable
		})
		switch {
		case err != nil:
			return 0, err
		case p == nil:
		case isAway(p.Leader):
			return 0, fmt.Errorf("a leader needs a majority of the nodes %v; start or reconnect them", p.Replicas)
		default:
			return int(p.Leader), nil
		}
	}
	return 0, fmt.Errorf("none of the %d available nodes knows this partition; WithTopic creates a topic", len(available))
}

func findPartition(m *kmsg.MetadataResponse, topic string, partition int32) *kmsg.MetadataResponseTopicPartition {
	for _, t := range m.Topics {
		for i, p := range t.Partitions {
			if *t.Topic == topic && p.Partition == partition {
				return &t.Partitions[i]
			}
		}
	}
	return nil
}

// createTopics also creates the topic of consumer groups. It then has all its replicas even if a
// test stops a node before its first group.
func (c *Cluster) createTopics(ctx context.Context, topics []topic) error {
	if err := c.awaitInSync(ctx); err != nil { // every node must know the administrator
		return err
	}
	client, err := c.connect(c.Brokers(), kgo.RetryBackoffFn(func(int) time.Duration { return pollInterval }))
	if err != nil {
		return err
	}
	defer client.Close()
	admin, names := kadm.NewClient(client), []string{coordinator.OffsetsTopic}
	admin.SetTimeoutMillis(int32(timeout.Milliseconds()))
	for _, t := range topics {
		if created, err := admin.CreateTopic(ctx, t.partitions, -1, t.configs, t.name); err != nil {
			return fmt.Errorf("WithTopic(%q): %w %s", t.name, err, created.ErrMessage)
		}
		names = append(names, t.name)
	}
	if err := c.await(ctx, func() error { return admin.FindGroupCoordinators(ctx, "raftsmantest").Error() }); err != nil {
		return fmt.Errorf("create %s: %w", coordinator.OffsetsTopic, err)
	}
	return c.awaitInSync(ctx, names...)
}

// awaitInSync waits until each node reports all nodes, the given topics, and a leader and in-sync
// replicas for every partition. It returns at once while a node is stopped or disconnected.
func (c *Cluster) awaitInSync(ctx context.Context, topics ...string) error {
	ids := c.available()
	if len(ids) < len(c.local.Nodes) {
		return nil
	}
	for _, id := range ids {
		if err := c.awaitMetadata(ctx, id, func(m *kmsg.MetadataResponse) error { return checkInSync(m, len(ids), topics) }); err != nil {
			return fmt.Errorf("node %d: %w", id, err)
		}
	}
	return nil
}

func checkInSync(m *kmsg.MetadataResponse, nodes int, topics []string) error {
	if len(m.Brokers) < nodes {
		return fmt.Errorf("only %d of %d nodes are known", len(m.Brokers), nodes)
	}
	for _, name := range topics {
		if findPartition(m, name, 0) == nil {
			return fmt.Errorf("topic %s is unknown", name)
		}
	}
	for _, t := range m.Topics {
		for _, p := range t.Partitions {
			if p.Leader < 1 || len(p.ISR) < len(p.Replicas) {
				return fmt.Errorf("partition %d of %s has leader %d, replicas %v and in-sync replicas %v", p.Partition, *t.Topic, p.Leader, p.Replicas, p.ISR)
			}
		}
	}
	return nil
}

// awaitMetadata asks one node for its metadata until accept returns nil.
func (c *Cluster) awaitMetadata(ctx context.Context, id int32, accept func(*kmsg.MetadataResponse) error) error {
	client, err := c.connect(c.Brokers()[id-1 : id])
	if err != nil {
		return err
	}
	defer client.Close()
	return c.await(ctx, func() error {
		m, err := kmsg.NewPtrMetadataRequest().RequestWith(ctx, client.SeedBrokers()[0])
		if err != nil {
			return err
		}
		return accept(m)
	})
}

func (c *Cluster) await(ctx context.Context, try func() error) error {
	for {
		err := try()
		if err == nil {
			return nil
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("timed out after %v: %w", timeout, err)
		case <-c.local.Failed():
			return localcluster.ErrNodeFailed
		case <-time.After(pollInterval):
		}
	}
}
