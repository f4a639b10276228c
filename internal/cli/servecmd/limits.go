package servecmd

import (
	"os"
	"runtime/debug"

	"github.com/raftsman/raftsman/internal/bootstrap/resources"
	"github.com/raftsman/raftsman/pkg/node"
)

// memorySizes returns the settings whose defaults follow the machine's memory, by name.
func memorySizes(c *node.Config) map[string]*int64 {
	return map[string]*int64{
		"compaction-memory":         &c.CompactionMemory,
		"kafka-max-request-memory":  &c.KafkaMaxRequestMemory,
		"kafka-max-response-memory": &c.KafkaMaxResponseMemory,
	}
}

// machineSizes adds those that follow the volumes to memorySizes.
func machineSizes(c *node.Config) map[string]*int64 {
	sizes := memorySizes(c)
	sizes["wal-file-size"] = &c.WAL.FileSize
	sizes["wal-size-limit"] = &c.WAL.SizeLimit
	sizes["min-free-disk"] = &c.MinFreeDisk
	sizes["segment-bytes"] = &c.SegmentBytes
	return sizes
}

// showFitted gives the sizes that nobody has set the values that the node would derive.
func (f *nodeFlags) showFitted() {
	sizes := machineSizes
	if f.cfg.DataDir == "" { // the volume is unknown
		sizes = memorySizes
	}
	derived := sizes(new(f.fitted().WithDefaults()))
	for name, size := range sizes(&f.cfg) {
		if f.from[name] == "default" {
			*size = *derived[name]
		}
	}
}

// fitted is the configuration without the limits that nobody has set: the node derives those from its
// volume, its memory, its load and the size of the cluster.
func (f *nodeFlags) fitted() node.Config {
	c := f.cfg
	for name, size := range machineSizes(&c) {
		if f.from[name] == "default" {
			*size = 0
		}
	}
	if f.from["compaction-rate"] == "default" {
		c.CompactionRate = 0
	}
	if f.from["rebalance-rate"] == "default" {
		c.RebalanceRate = 0
	}
	if f.from["rebalance-moves"] == "default" {
		c.RebalanceMoves = 0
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
