package raftsmantest

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"strconv"
	"strings"

	"github.com/raftsman/raftsman/internal/localcluster"
	"github.com/raftsman/raftsman/pkg/node"
)

// Option changes the cluster that Start runs. The zero value changes nothing.
type Option struct{ apply func(*settings) error }

type settings struct {
	nodes   int
	secured bool
	topics  []topic
	changes []func(*node.Config)
}

type topic struct {
	name       string
	partitions int32
	configs    map[string]*string
}

// WithNodes runs 1 to 9 nodes. Topics get up to three replicas, so it takes three nodes to survive
// the loss of one.
func WithNodes(n int) Option {
	return Option{func(s *settings) error {
		if n < 1 || n > localcluster.MaxNodes {
			return fmt.Errorf("WithNodes(%d): use 1 to %d nodes", n, localcluster.MaxNodes)
		}
		s.nodes = n
		return nil
	}}
}

// WithTopic creates a topic, whose partitions have leaders when Start returns. Each configuration
// is NAME=VALUE, such as "cleanup.policy=compact".
func WithTopic(name string, partitions int, configs ...string) Option {
	return Option{func(s *settings) error {
		if partitions < 1 || partitions > math.MaxInt32 {
			return fmt.Errorf("WithTopic(%q, %d): use a positive 32-bit number of partitions", name, partitions)
		}
		t := topic{name, int32(partitions), make(map[string]*string)}
		for _, config := range configs {
			key, value, found := strings.Cut(config, "=")
			if !found {
				return fmt.Errorf("WithTopic(%q): write the configuration %q as NAME=VALUE", name, config)
			}
			t.configs[key] = &value
		}
		s.topics = append(s.topics, t)
		return nil
	}}
}

// WithSecurity requires TLS, logins and ACLs. See [Cluster.TLSConfig] and [Cluster.Login].
func WithSecurity() Option {
	return Option{func(s *settings) error {
		s.secured = true
		return nil
	}}
}

// WithConfig changes any setting but a node's id, directory, addresses and etcd endpoints. Start
// calls change once for each node, with NodeID set.
//
// A record batch must fit a file of the write-ahead log. Those files have 2 MiB, and grow with
// MessageMaxBytes, or with max.message.bytes in WithTopic.
func WithConfig(change func(*node.Config)) Option {
	return Option{func(s *settings) error {
		if change == nil {
			return errors.New("WithConfig(nil): pass a function")
		}
		s.changes = append(s.changes, change)
		return nil
	}}
}

// defaults remove the delays of a production node, and the limits that depend on the machine.
func (s *settings) defaults(log *slog.Logger) node.Config {
	return node.Config{
		Logger: log, AutoCreateTopics: true, Security: node.Security{Enabled: s.secured},
		DrainTimeout: -1, LeaderReturnDelay: -1, Groups: node.Groups{TopicPartitions: int32(s.nodes), InitialRebalanceDelay: -1},
		MemoryLimit: 2 << 30, MinFreeDisk: -1, SegmentBytes: 256 << 20,
	}
}

func (s *settings) configure(cfg *node.Config) error {
	before := managedFields(cfg)
	for _, change := range s.changes {
		change(cfg)
	}
	for name, value := range managedFields(cfg) {
		if value != before[name] {
			return fmt.Errorf("WithConfig: leave %s unchanged, because the cluster sets it", name)
		}
	}
	if factor := int(max(cfg.DefaultReplicationFactor, cfg.Groups.TopicReplicationFactor)); factor > s.nodes {
		return fmt.Errorf("WithConfig: a replication factor of %d needs WithNodes(%[1]d)", factor)
	}
	const mib = 1 << 20
	largest := max(int64(cfg.MessageMaxBytes), 0)
	for _, t := range s.topics {
		if text := t.configs["max.message.bytes"]; text != nil {
			size, _ := strconv.ParseInt(strings.TrimSpace(*text), 10, 32) // creating the topic reports an invalid value
			largest = max(largest, size)
		}
	}
	cfg.WAL.FileSize = cmp.Or(cfg.WAL.FileSize, min(largest/mib+2, 64)*mib) // no batch exceeds 64 MiB
	return cfg.Validate()
}

func managedFields(cfg *node.Config) map[string]any {
	return map[string]any{
		"NodeID": cfg.NodeID, "DataDir": cfg.DataDir, "WALDir": cfg.WALDir, "Listeners[0]": cmp.Or(cfg.Listeners...),
		"HTTPAddr": cfg.HTTPAddr, "HTTPAdvertise": cfg.HTTPAdvertise, "PeerAddr": cfg.PeerAddr, "PeerAdvertise": cfg.PeerAdvertise,
		"Etcd.Endpoints": len(cfg.Etcd.Endpoints), "Etcd.DiscoverySRV": cfg.Etcd.DiscoverySRV,
		"Security.Cert": cfg.Security.Cert, "Security.ClientDir": cfg.Security.ClientDir,
	}
}
