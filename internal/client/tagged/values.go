package tagged

// Coverage says which part of all groups or transactional ids a node has listed. Each belongs to a partition of an
// internal topic, and a node lists those of the partitions that it leads.
type Coverage struct {
	Partitions int32   // of the internal topic; 0 while it does not exist
	Listed     []int32 // the partitions whose entries are in the response
}

// MirrorHold says what a mirror decides about a topic. It is zero if none does.
type MirrorHold struct {
	Mirror   string   `json:"mirror"`
	Settings []string `json:"settings,omitempty"` // those that cannot be altered
}

// TierSizes are the sizes of a tiered partition or topic. A segment can be both local and remote.
type TierSizes struct {
	LocalBytes  int64 `json:"local_bytes"` // of the leader's replica
	RemoteBytes int64 `json:"remote_bytes"`
	// LagBytes are the segments that are due for upload, and LagSeconds is how long the oldest has waited.
	LagBytes   int64 `json:"upload_lag_bytes"`
	LagSeconds int64 `json:"upload_lag_seconds"`
}

// PartitionTiers says where a partition's records are.
type PartitionTiers struct {
	LocalStart int64 `json:"local_start"` // earlier records are only in the store
	RemoteEnd  int64 `json:"remote_end"`  // the first offset that is not in the store
	TierSizes
}

// A Redrive is one request of raftsman group redrive.
type Redrive struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	// Change is an encoded share.Redrive. Without one, the request reads the group's state in the partition.
	Change []byte `json:"change,omitempty"`
}
