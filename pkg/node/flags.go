package node

import (
	"cmp"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/raftsman/raftsman/internal/base/units"
	"github.com/raftsman/raftsman/internal/cluster"
)

// clusterFlags returns the flags that should be the same on all nodes, as the command line takes them. The node
// publishes them in its registration. Defaults that depend on the machine are left out.
func (c *Config) clusterFlags() map[string]string {
	duration := func(d time.Duration) string {
		if d <= 0 {
			return "0"
		}
		return units.FormatDuration(d)
	}
	number := func(n int) string { return strconv.Itoa(max(n, 0)) }
	groups, producerMemory := c.Groups.machine(), "0"
	if c.MaxProducerMemory != c.MemoryLimit/8 {
		producerMemory = units.FormatSize(c.MaxProducerMemory)
	}
	flags := map[string]string{
		// These decide about replicated data.
		cluster.FlagOffsetsRetention: duration(groups.OffsetsRetention),
		"replica-rebuild-delay":      duration(c.ReplicaRebuildDelay),
		"wal-max-age":                duration(c.WALMaxAge),
		"max-producer-memory":        producerMemory,

		// With these, a result depends on the node that a client reaches, or on the controller.
		"auto-create-topics":               strconv.FormatBool(c.AutoCreateTopics),
		"default-partitions":               number(int(c.DefaultPartitions)),
		"default-replication-factor":       number(int(c.DefaultReplicationFactor)),
		"raise-two-replicas":               strconv.FormatBool(c.RaiseTwoReplicas),
		"message-max-bytes":                number(int(c.MessageMaxBytes)),
		"shards-per-node":                  number(c.ShardsPerNode),
		"rebalance-moves":                  number(c.RebalanceMoves),
		"offsets-topic-partitions":         number(int(c.Groups.TopicPartitions)),
		"offsets-topic-replication-factor": number(int(c.Groups.TopicReplicationFactor)),
		"offset-metadata-max-bytes":        number(groups.MaxOffsetMetadata),
		"group-min-session-timeout":        duration(groups.MinSessionTimeout),
		"group-max-session-timeout":        duration(groups.MaxSessionTimeout),
		"group-max-size":                   number(groups.MaxSize),
		"acl-allow-unnamed":                strconv.FormatBool(c.Security.ACLAllowUnnamed),
		"tls-principal":                    c.Security.Principal,
	}
	if tokens := c.Security.OAuth; tokens.JWKSURL != "" {
		flags[cluster.FlagGroupsClaim] = cmp.Or(tokens.GroupsClaim, cluster.NoGroupsClaim)
		flags["oauth-console-client-id"] = cmp.Or(tokens.ConsoleClientID, "unset")
		flags["oauth-groups-scopes"] = cmp.Or(tokens.GroupsScopes, "unset")
		flags["oauth-trust-missing-groups"] = strconv.FormatBool(tokens.TrustMissingGroups)
	}
	return flags
}

// retention returns the value that applies for one of cluster.RetentionFlags. Negative is forever.
func (n *Node) retention(flag string, own time.Duration) time.Duration {
	v := n.store.View()
	holders := sync.OnceValue(v.Holders)
	others := slices.DeleteFunc(n.peers.All(), func(peer cluster.Node) bool { return peer.Node == n.ID() })
	running := func(id int32) bool {
		_, registered := v.Nodes[id]
		return registered || n.peers.Alive(id)
	}
	return longest(flag, own, others, running, func(id int32) bool { return holders()[id] })
}

// longest compares a retention with the last registrations of the other nodes. One that is down counts while it
// holds replicas. One whose value is unknown counts as keeping everything while it runs.
func longest(flag string, own time.Duration, others []cluster.Node, running, holds func(node int32) bool) time.Duration {
	for _, peer := range others {
		text, published := peer.Flags[flag]
		theirs, err := units.ParseDuration(text)
		if err != nil || theirs == 0 {
			theirs = -1
		}
		if longer := own >= 0 && (theirs < 0 || theirs > own); longer && (running(peer.Node) || published && holds(peer.Node)) {
			own = theirs
		}
	}
	return own
}
