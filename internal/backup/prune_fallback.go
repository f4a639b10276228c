package backup

import "slices"

// fallbacks finds, for each thing that the newest backup of a series lacks, the last backup that has it.
// That is at most one backup for each partition, and one for the series as a whole.
type fallbacks struct {
	topics     map[string]bool         // that the newest backup lacks; by name, since a restore changes the id
	partitions map[topicPartition]bool // that it missed, or that have a gap or corruption in it
	found      map[topicPartition]bool // those of either kind whose records a backup has
	reachedAll bool                    // a backup has missed no partition or coordinator, and left no topic out
}

func newFallbacks(newest *Manifest) *fallbacks {
	f := &fallbacks{topics: make(map[string]bool), partitions: make(map[topicPartition]bool), found: make(map[topicPartition]bool)}
	for _, name := range slices.Concat(newest.LeftOut, newest.Deleted) {
		f.topics[name] = true
	}
	for _, p := range newest.Missing {
		f.partitions[topicPartition{p.Topic, p.Partition}] = true
	}
	for _, g := range slices.Concat(newest.Gaps, newest.Corrupt) {
		f.partitions[topicPartition{g.Topic, g.Partition}] = true
	}
	return f
}

// add takes the complete backups of the series, newest first, and reports whether one is a fallback.
func (f *fallbacks) add(m *Manifest) (needed bool) {
	if !f.reachedAll && len(m.Missing)+len(m.LeftOut) == 0 {
		f.reachedAll, needed = true, true
	}
	corrupt := make(map[topicPartition]bool)
	for _, g := range m.Corrupt {
		corrupt[topicPartition{g.Topic, g.Partition}] = true
	}
	for _, t := range m.Topics {
		for i, p := range t.Partitions {
			if id := (topicPartition{t.Name, int32(i)}); (f.topics[t.Name] || f.partitions[id]) && p.Batches > 0 && !corrupt[id] && !f.found[id] {
				f.found[id], needed = true, true
			}
		}
	}
	return needed
}
