package config

// IsInternalTopic reports whether brokers keep their own state in a topic, so that a copy of it would mean nothing
// in another cluster. Any other name is an application's, also one that begins with two underscores.
func IsInternalTopic(name string) bool {
	switch name {
	case "__consumer_offsets", "__transaction_state", "__share_group_state", "__cluster_metadata", "__remote_log_metadata",
		"__amazon_msk_canary", "__amazon_msk_canary_state":
		return true
	}
	return false
}
