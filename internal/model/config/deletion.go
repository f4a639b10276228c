package config

import "github.com/raftsman/raftsman/internal/model/featurelevel"

// Configurations that protect against deletion. They need featurelevel.Protection.
const (
	// DeleteTopicEnable is a broker configuration.
	DeleteTopicEnable = "delete.topic.enable"
	// DeletionProtection is a topic configuration.
	DeletionProtection = "deletion.protection.enable"
)

// Protected reports whether a topic's own settings forbid its deletion and trimming. An invalid value does.
func Protected(set map[string]string) bool { return differsFrom(set, DeletionProtection, "false") }

// DeletionDisabled reports whether one layer of broker settings forbids the deletion of topics. An invalid value does.
func DeletionDisabled(set map[string]string, level int) bool {
	return level >= featurelevel.Protection && differsFrom(set, DeleteTopicEnable, "true")
}

func differsFrom(set map[string]string, name, harmless string) bool {
	value, ok := set[name]
	return ok && Boolean.normal(value) != harmless
}

// Protections are the settings that a replacement of all settings keeps, because its sender may not know of them.
func Protections(set map[string]string) map[string]string {
	kept := make(map[string]string)
	if Protected(set) {
		kept[DeletionProtection] = set[DeletionProtection]
	}
	if differsFrom(set, DeleteTopicEnable, "true") {
		kept[DeleteTopicEnable] = set[DeleteTopicEnable]
	}
	return kept
}
