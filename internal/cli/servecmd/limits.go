package servecmd

import (
	"os"
	"runtime/debug"

	"github.com/raftsman/raftsman/internal/resources"
	"github.com/raftsman/raftsman/pkg/node"
)

// fitted is the configuration without the limits that nobody has set: the node derives those from its
// volume, its memory, its load and the size of the cluster.
func (f *nodeFlags) fitted() node.Config {
	c := f.cfg
	for name, size := range map[string]*int64{
		"wal-file-size": &c.WAL.FileSize, "wal-size-limit": &c.WAL.SizeLimit, "min-free-disk": &c.MinFreeDisk,
		"segment-bytes": &c.SegmentBytes, "compaction-memory": &c.CompactionMemory, "rebalance-rate": &c.RebalanceRate,
		"kafka-max-request-memory": &c.KafkaMaxRequestMemory, "kafka-max-response-memory": &c.KafkaMaxResponseMemory,
	} {
		if f.from[name] == "default" {
			*size = 0
		}
	}
	if f.from["rebalance-moves"] == "default" {
		c.RebalanceMoves = 0
	}
	if f.from["shards-per-node"] == "default" {
		c.ShardsPerNode = 0
	}
	return c
}

// limitHeap has garbage collected before the process reaches its memory limit, which is
// configured or its container's. GOMEMLIMIT takes precedence.
func limitHeap(configured int64) {
	memory, limited := resources.FindMemory()
	if configured > 0 {
		memory, limited = resources.Memory(configured), true
	}
	if limited && os.Getenv("GOMEMLIMIT") == "" {
		debug.SetMemoryLimit(memory.Heap())
	}
}
