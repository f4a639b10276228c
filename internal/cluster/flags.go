package cluster

// FlagOffsetsRetention is the key of --offsets-retention in Node.Flags.
const FlagOffsetsRetention = "offsets-retention"

// RetentionFlags are the keys of Node.Flags that say how long replicated data is kept. Each is a duration, and 0
// is forever. The longest among the nodes applies, so that no node deletes what another would keep.
var RetentionFlags = []string{FlagOffsetsRetention}
