package replication

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

// The disk may finish nothing for minStuck, or for twice its usual latency, before the node
// counts as unhealthy: it then stops its heartbeats, and others take over.
const minStuck, maxStuck = 2 * time.Second, 10 * time.Second

// recently is how long a write's latency counts as the disk's.
const recently = 15 * time.Second

// DataDisk is the disk of a data directory whose write-ahead log is elsewhere. Its methods are called
// concurrently and must not block.
type DataDisk interface {
	// Stalled reports whether the disk hangs. The host is not Healthy meanwhile.
	Stalled() bool
	// SetTight receives the changes of Host.SetTight.
	SetTight(on bool)
	// ReleaseReserve receives the calls of Host.ReleaseReserve. The log keeps its own reserve unless it is full too.
	ReleaseReserve()
}

// Healthy reports whether the write-ahead log answers. It is false while a
// disk hangs (and for ever after a failed write).
func (h *Host) Healthy() bool { return h.HealthyFor() > 0 }

// HealthyFor is how long from now a disk that hangs can't make Healthy false yet: who waits
// for that need not look sooner. It is 0 while Healthy is false. It does not foresee a stalled DataDisk.
func (h *Host) HealthyFor() time.Duration {
	if h.wal == nil {
		return minStuck
	}
	if h.wal.Failed() || h.cfg.DataDisk != nil && h.cfg.DataDisk.Stalled() {
		return 0
	}
	last, running := h.wal.LastSync()
	if !running {
		return minStuck
	}
	silent := time.Since(last)
	if silent < minStuck {
		return minStuck - silent
	}
	usual := h.wal.Recent(last.Add(-recently))[1]
	return max(0, min(2*usual, maxStuck)-silent)
}

// diskDelay is how long a durable write may take now.
func (h *Host) diskDelay() time.Duration {
	if h.wal == nil {
		return time.Duration(h.boltDelay.Load())
	}
	now := time.Now()
	took := h.wal.Recent(now.Add(-recently))
	delay := min(took[2], max(minStuck, took[1])) // one hang is no latency
	if last, running := h.wal.LastSync(); running {
		delay = max(delay, min(now.Sub(last), minStuck))
	}
	return min(delay, maxStuck)
}

// smallWriteTime is how long a durable write takes if the disk is not busy. It is not known with StoreBoltDB.
func (h *Host) smallWriteTime() time.Duration {
	if h.wal == nil {
		return 0
	}
	return h.wal.SmallWriteTime()
}

// quickBytes is wal.Log.QuickBytes, or 0 with StoreBoltDB.
func (h *Host) quickBytes() int64 {
	if h.wal == nil {
		return 0
	}
	return h.wal.QuickBytes()
}

// walLimit is the current size limit of the write-ahead log, or what stands for it with StoreBoltDB.
func (h *Host) walLimit() int64 {
	if h.wal == nil || !h.cfg.WALGrows {
		return h.cfg.WALSizeLimit
	}
	return h.wal.SizeLimit()
}

// WALGrowth is by how many bytes the write-ahead log may still grow within WALSizeLimit; 0 with another store.
func (h *Host) WALGrowth() int64 {
	if h.wal == nil {
		return 0
	}
	return h.wal.Growth()
}

// Backlog is for how long the write-ahead log has been given more than its disk takes; 0 if
// it keeps up, and with another store.
func (h *Host) Backlog() time.Duration {
	if h.wal == nil {
		return 0
	}
	return h.wal.Backlog()
}

// SetTight says whether the disk is nearly full. The write-ahead log then shrinks to the
// least that it needs.
func (h *Host) SetTight(on bool) {
	if h.wal != nil && h.tight.Swap(on) != on {
		h.wal.SetTight(on)
		if h.cfg.DataDisk != nil {
			h.cfg.DataDisk.SetTight(on)
		}
		h.hastenSnapshots()
	}
}

// ReleaseReserve frees up to 8 MiB that the write-ahead log holds back, for writes that will free more. It
// has an effect only between SetTight(true) and SetTight(false), and does not block.
func (h *Host) ReleaseReserve() {
	if h.cfg.DataDisk != nil {
		h.cfg.DataDisk.ReleaseReserve()
	}
	if h.wal != nil && (h.cfg.DataDisk == nil || h.wal.Refuses()) {
		h.wal.ReleaseReserve()
	}
}

// WrittenBytes is how much was written to the write-ahead log since it was
// opened; 0 with another store.
func (h *Host) WrittenBytes() uint64 {
	if h.wal == nil {
		return 0
	}
	return h.wal.Written()
}

// Fsyncs is how long fsyncs of the write-ahead log took since it was opened; nil
// with another store.
func (h *Host) Fsyncs() prometheus.Metric {
	if h.wal == nil {
		return nil
	}
	return h.wal.Fsyncs()
}

// CommitLatency is how long writes of the write-ahead log, each with its fsync,
// took since a time. It says nothing with StoreBoltDB.
func (h *Host) CommitLatency(since time.Time) Latency {
	if h.wal == nil {
		return Latency{}
	}
	return h.wal.Latency(since)
}

// Synced tells when the write-ahead log began to write what it was given at a time,
// and when that was on the disk. It says nothing with StoreBoltDB, and of what is long
// ago.
func (h *Host) Synced(at time.Time) (began, ended time.Time, ok bool) {
	if h.wal == nil {
		return began, ended, false
	}
	return h.wal.Synced(at)
}
