package config

import "fmt"

// SchemasTopic stores the built-in schema registry. It is not an internal topic, so that backups and mirrors carry it.
const SchemasTopic = "_raftsman_schemas"

// registryMark is a delete.retention.ms of 100 years, with which a lagging mirror misses no tombstone.
// Backups and mirrors copy it, so it also tells the registry's topic from a user's of the same name.
const registryMark = "3153600000000"

// IsRegistry reports whether a topic with these settings of its own is the schema registry's.
func IsRegistry(topic string, set map[string]string) bool {
	return topic == SchemasTopic && set["delete.retention.ms"] == registryMark
}

// KeepRegistry puts the settings that the registry's topic must have into set, and returns it.
func KeepRegistry(set map[string]string) map[string]string {
	set["cleanup.policy"], set["delete.retention.ms"] = "compact", registryMark
	return set
}

// CheckRegistry refuses new settings with which the registry would lose schemas, or take over a user's topic.
func CheckRegistry(topic string, isNew bool, old, next map[string]string) error {
	was, is := IsRegistry(topic, old), IsRegistry(topic, next)
	if (was || is) && (was != is && !isNew || next["cleanup.policy"] != "compact") {
		return Invalid(fmt.Sprintf("%s is the schema registry's topic if it has cleanup.policy=compact and delete.retention.ms=%s, so these cannot be changed", topic, registryMark))
	}
	return nil
}
