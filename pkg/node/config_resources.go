package node

import (
	"cmp"

	"github.com/raftsman/raftsman/internal/bootstrap/resources"
)

// fitDefaults fills in the settings whose defaults follow the memory and the volume.
func (c *Config) fitDefaults() {
	if c.MemoryLimit == 0 {
		found, _ := resources.FindMemory()
		c.MemoryLimit = max(int64(found), 128<<20)
	}
	memory := c.memory()
	or(&c.KafkaMaxRequestMemory, memory.Requests())
	or(&c.KafkaMaxResponseMemory, memory.Responses())
	or(&c.CompactionMemory, memory.Compaction())
	or(&c.MaxReplicas, memory.Replicas())
	total := max(c.MemoryLimit, 128<<20) // a lower limit is reported by itself
	or(&c.MaxGroupMemory, total/6)
	or(&c.MaxTransactionMemory, total/8)
	or(&c.MaxProducerMemory, total/8)
	or(&c.MaxShareMemory, total/32)
	or(&c.MaxMetadataMemory, min(total/8, 2<<30)) // more would fill etcd
	or(&c.MaxConnectionMemory, total/3)

	volume := resources.FindVolume(c.FS, c.DataDir)
	walVolume := resources.FindVolume(c.FS, cmp.Or(c.WALDir, c.DataDir))
	const mib, headers = 1 << 20, 16 << 10
	largest := (int64(c.MessageMaxBytes) + headers + mib - 1) / mib * mib
	or(&c.WAL.FileSize, max(walVolume.WALFile(), min(largest, 64*mib)))
	c.walGrows = c.walGrows || c.WAL.SizeLimit == 0
	or(&c.WAL.SizeLimit, max(walVolume.WALLimit(), min(8*c.WAL.FileSize, 1<<30)))
	or(&c.MinFreeDisk, volume.MinFree())
	or(&c.SegmentBytes, volume.Segment())
}

func (c *Config) memory() resources.Memory { return resources.Memory(c.MemoryLimit) }

func (c *Config) cores() resources.Cores {
	return resources.FindCores(c.memory(), int(openDescriptors()))
}
