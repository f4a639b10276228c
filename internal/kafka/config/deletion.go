package config

// Configurations that protect against deletion. They need featurelevel.Protection.
const (
	// DeleteTopicEnable is a broker configuration.
	DeleteTopicEnable = "delete.topic.enable"
	// DeletionProtection is a topic configuration.
	DeletionProtection = "deletion.protection.enable"
)
