package resources

import "testing"

func TestBudgetsFitTheMemory(t *testing.T) {
	for m := Memory(512 << 20); m <= 1<<40; m *= 2 {
		heap := m.Requests() + m.Responses() + m.Unpacked() + m.Replication() + m.Compaction() + m.IndexCache() + m.LogCache() + int64(m.Replicas())*replicaBytes/4
		if heap > m.Heap() || m.Heap()+m.Tails() > int64(m)*9/10 {
			t.Errorf("with %d MiB the budgets are %d MiB and the heap's limit is %d MiB", m>>20, heap>>20, m.Heap()>>20)
		}
	}
}

func TestDefaultsFitTheVolume(t *testing.T) {
	for v := Volume(128 << 20); v <= 1<<44; v *= 2 {
		if own := v.WALLimit() + v.MinFree() + v.Segment(); own > int64(v)/2 || v.WALLimit() < 8*v.WALFile() {
			t.Errorf("of %d MiB the defaults take %d MiB, in log files of %d MiB", v>>20, own>>20, v.WALFile()>>20)
		}
	}
}
