package clusterfile

import (
	"fmt"
	"slices"

	"github.com/raftsman/raftsman/internal/kafka/config"
)

// effective is a topic's own settings with those that it inherits.
type effective struct {
	brokers config.Brokers
	own     settings
}

func (e effective) value(name string) string {
	entry, _ := e.brokers.Topic(e.own, name)
	return entry.Value
}

func (e effective) does(policy string) bool {
	return slices.Contains(config.Items(e.value("cleanup.policy")), policy)
}

// recordLosses names the changes after which a topic keeps fewer records.
func recordLosses(before, after effective) (losses []string) {
	note := func(name string) { losses = append(losses, transition(name, before.value(name), after.value(name))) }
	for _, policy := range []struct {
		name   string
		limits []string
	}{{"delete", []string{"retention.ms", "retention.bytes"}}, {"compact", []string{"delete.retention.ms", "min.compaction.lag.ms"}}} {
		if !after.does(policy.name) {
			continue
		}
		if !before.does(policy.name) {
			note("cleanup.policy")
		}
		for _, name := range policy.limits {
			if shorter(before.value(name), after.value(name)) {
				note(name)
			}
		}
	}
	if config.Tiered(before.own) && !config.Tiered(after.own) {
		note(config.RemoteStorage)
	}
	return losses
}

// offsetsLoss names a change after which groups keep their offsets for less time, or returns "".
func offsetsLoss(before, after config.Brokers) string {
	const name = "offsets.retention.minutes"
	from, _ := before.Broker(name)
	if to, _ := after.Broker(name); shorter(from.Value, to.Value) {
		return transition(name, from.Value, to.Value)
	}
	return ""
}

// shorter compares two limits. A negative one is no limit.
func shorter(before, after string) bool {
	from, to := config.Number(before), config.Number(after)
	return to >= 0 && (from < 0 || to < from)
}

func transition(name, from, to string) string {
	return fmt.Sprintf("%s goes from %s to %s", name, readable(name, from), readable(name, to))
}
