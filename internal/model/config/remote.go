package config

import "slices"

// Configurations of tiered storage.
const (
	RemoteStorage   = "remote.storage.enable"
	DeleteOnDisable = "remote.log.delete.on.disable"
	// RemoteSystem is a broker configuration.
	RemoteSystem = "remote.log.storage.system.enable"
)

// Tiered reports whether a topic's own settings ask for tiered storage.
func Tiered(set map[string]string) bool { return Bool(set[RemoteStorage]) }

// DiscardsRemote reports whether a topic's own settings ask to delete its remote segments. A missing or
// invalid value never does.
func DiscardsRemote(set map[string]string) bool {
	return Boolean.normal(set[RemoteStorage]) == "false" && Bool(set[DeleteOnDisable])
}

// TieredConflicts returns an Invalid for each of Kafka's rules for tiered topics that the settings break.
func (b Brokers) TieredConflicts(set map[string]string) (conflicts []error) {
	value := func(name string) string {
		e, _ := b.Topic(set, name)
		return e.Value
	}
	add := func(format string, args ...any) { conflicts = append(conflicts, invalid(format, args...)) }
	if slices.Contains(Items(value("cleanup.policy")), "compact") {
		add("A topic with %s=true cannot be compacted: use cleanup.policy=delete", RemoteStorage)
	}
	for _, unit := range []string{"ms", "bytes"} {
		total, local, lag := max(number(value("retention."+unit)), -1), number(value("local.retention."+unit)), number(value("remote.copy.lag."+unit))
		if local == -2 {
			local = total
		}
		if total >= 0 && (local == -1 || local > total) {
			add("local.retention.%[1]s=%[2]d keeps more than retention.%[1]s=%[3]d: lower it, or set it to -2", unit, local, total)
		}
		if local >= 0 && lag > local {
			add("remote.copy.lag.%s=%d exceeds the local retention of %d: lower it, or set it to -1", unit, lag, local)
		}
		if local != total && Bool(value("remote.log.copy.disable")) {
			add("local.retention.%s does not apply with remote.log.copy.disable=true: set it to -2", unit)
		}
	}
	return conflicts
}
