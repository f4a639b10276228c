package node

import (
	"strings"
	"time"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/coordinator/group"
	"github.com/raftsman/raftsman/internal/model/config"
)

// groupConfig is the configuration of the groups' state machine in a view.
func (n *Node) groupConfig(v *cluster.View) group.Config {
	brokers := n.replicas.Configs(v)
	c := n.cfg.Groups.altered(brokers)
	c.Consumer = consumerConfig(brokers, v.GroupConfigs)
	c.Share = shareGroupConfig(brokers, v.GroupConfigs)
	c.Reached = n.expiryTime("offsets.retention.minutes")
	if _, set := dynamicNumber(brokers, "offsets.retention.minutes"); !set {
		c.LongestRetention = func(own time.Duration) time.Duration { return n.retention(cluster.FlagOffsetsRetention, own) }
	}
	c.Monotonic = time.Now
	return c
}

// expiryTime returns the clock for what expires by a setting. Nothing does while that is outdated or invalid.
func (n *Node) expiryTime(setting string) func() time.Time {
	return func() time.Time {
		if !n.replicas.SettingCurrent(setting) {
			return time.UnixMilli(0)
		}
		return n.clock.Reached()
	}
}

// shareGroupConfig reads the configurations of share groups' membership.
func shareGroupConfig(brokers config.Brokers, groups map[string]cluster.GroupConfig) group.ShareConfig {
	timing := func(set map[string]string) group.Timing {
		session, interval := brokers.ShareTiming(set)
		return group.Timing{SessionTimeout: time.Duration(session) * time.Millisecond, HeartbeatInterval: time.Duration(interval) * time.Millisecond}
	}
	size, _ := brokers.Broker("group.share.max.size")
	c := group.ShareConfig{Timing: timing(nil), Groups: make(map[string]group.Timing, len(groups)), MaxSize: int(config.Number(strings.TrimSpace(size.Value)))}
	for name, g := range groups {
		c.Groups[name] = timing(g.Config)
	}
	return c
}

var migrationPolicies = map[string]group.Migration{
	"bidirectional": group.MigrationBidirectional, "upgrade": group.MigrationUpgrade,
	"downgrade": group.MigrationDowngrade, "disabled": group.MigrationDisabled,
}

// consumerConfig reads the configurations of KIP-848 groups.
func consumerConfig(brokers config.Brokers, groups map[string]cluster.GroupConfig) group.ConsumerConfig {
	value := func(name string) string {
		e, _ := brokers.Broker("group.consumer." + name)
		return strings.TrimSpace(e.Value)
	}
	timing := func(set map[string]string) group.Timing {
		session, interval := brokers.GroupTiming(set)
		return group.Timing{SessionTimeout: time.Duration(session) * time.Millisecond, HeartbeatInterval: time.Duration(interval) * time.Millisecond}
	}
	c := group.ConsumerConfig{
		Timing: timing(nil), Groups: make(map[string]group.Timing, len(groups)),
		MaxSize: int(config.Number(value("max.size"))), Assignors: config.Items(value("assignors")),
		Migration:    migrationPolicies[strings.ToLower(value("migration.policy"))],
		RegexRefresh: time.Duration(config.Number(value("regex.refresh.interval.ms"))) * time.Millisecond,
	}
	for name, g := range groups {
		c.Groups[name] = timing(g.Config)
	}
	return c
}
