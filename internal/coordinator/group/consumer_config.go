package group

import (
	"cmp"
	"fmt"
	"math"
	"time"

	"github.com/raftsman/raftsman/internal/coordinator/assignor"
)

// ConsumerConfig holds Kafka's settings for KIP-848 groups. The zero value of a field means its default.
type ConsumerConfig struct {
	Timing
	// Groups has the timing of groups that have their own. It is never changed.
	Groups map[string]Timing
	// MaxSize is how many members a group may have (group.consumer.max.size, no limit).
	MaxSize int
	// Assignors are those that members may ask for. The first is the default
	// (group.consumer.assignors: uniform, range).
	Assignors []string
	// Migration says which groups with members are converted (group.consumer.migration.policy).
	Migration Migration
	// RegexRefresh is how often regular expressions are resolved when nothing has changed
	// (group.consumer.regex.refresh.interval.ms, 10 min).
	RegexRefresh time.Duration
}

// Timing is what a classic member chooses itself.
type Timing struct {
	SessionTimeout    time.Duration // group.consumer.session.timeout.ms, 45 s
	HeartbeatInterval time.Duration // group.consumer.heartbeat.interval.ms, 5 s
}

// Migration is a policy for converting groups that have members.
type Migration uint8

// The policies. An upgrade is from the classic protocol.
const (
	MigrationBidirectional Migration = iota
	MigrationUpgrade
	MigrationDowngrade
	MigrationDisabled
)

func (p Migration) upgrades() bool   { return p == MigrationBidirectional || p == MigrationUpgrade }
func (p Migration) downgrades() bool { return p == MigrationBidirectional || p == MigrationDowngrade }

func (t Timing) or(other Timing) Timing {
	return Timing{cmp.Or(t.SessionTimeout, other.SessionTimeout), cmp.Or(t.HeartbeatInterval, other.HeartbeatInterval)}
}

func (c *ConsumerConfig) timingOf(group string) Timing { return c.Groups[group].or(c.Timing) }

func (c ConsumerConfig) withDefaults() ConsumerConfig {
	c.Timing = c.Timing.or(Timing{45 * time.Second, 5 * time.Second})
	c.MaxSize, c.RegexRefresh = cmp.Or(c.MaxSize, math.MaxInt32), cmp.Or(c.RegexRefresh, 10*time.Minute)
	if len(c.Assignors) == 0 {
		c.Assignors = []string{"uniform", "range"}
	}
	return c
}

func (c ConsumerConfig) validate() error {
	for _, name := range c.Assignors {
		if assignor.ByName(name) == nil {
			return fmt.Errorf("assignor %q: must be uniform or range", name)
		}
	}
	if c.HeartbeatInterval < 0 || c.SessionTimeout <= c.HeartbeatInterval {
		return fmt.Errorf("heartbeats every %v in sessions of %v: must be positive and in order", c.HeartbeatInterval, c.SessionTimeout)
	}
	if c.MaxSize < 1 {
		return fmt.Errorf("consumer group size of at most %d: must be at least 1", c.MaxSize)
	}
	return nil
}
