package report

// Preflight says what a mirror would copy, what that needs, and what would not carry over. A null figure
// is unknown.
type Preflight struct {
	// Feasible is false if the mirror could not run at all. Then only the findings are set.
	Feasible  bool   `json:"feasible"`
	ClusterID string `json:"source_cluster_id,omitempty"`

	Topics     []PlannedTopic `json:"topics"` // without those whose names are taken
	Partitions int            `json:"partitions"`
	// SourceBytes is the size of one replica of each partition, without the source's tiered storage.
	SourceBytes       *int64 `json:"source_bytes"`
	ReplicationFactor int16  `json:"replication_factor"`
	NeededBytes       *int64 `json:"needed_bytes"`  // SourceBytes times ReplicationFactor
	FreeBytes         *int64 `json:"free_bytes"`    // on the nodes that take new replicas
	FreeReplicas      *int64 `json:"free_replicas"` // partition replicas that those nodes can add

	Findings []Finding `json:"findings"`
	LeftOut  LeftOut   `json:"left_out"`
}

// PlannedTopic is a topic that a mirror would create.
type PlannedTopic struct {
	Name       string `json:"name"`
	Partitions int    `json:"partitions"`
	Bytes      *int64 `json:"bytes"`
}
