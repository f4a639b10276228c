package config

// Mirrored reports whether a mirror copies a topic setting from its source. The others stay local.
func Mirrored(name string) bool {
	switch name {
	case "retention.ms", "retention.bytes",
		"cleanup.policy", "delete.retention.ms", "min.cleanable.dirty.ratio", "min.compaction.lag.ms", "max.compaction.lag.ms",
		"message.timestamp.type", "message.timestamp.before.max.ms", "message.timestamp.after.max.ms",
		"max.message.bytes", "max.decompressed.message.bytes", "compression.type", "segment.bytes", "segment.ms", DeadLetterOptIn:
		return true
	}
	return false
}
