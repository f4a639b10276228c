package resources

import (
	"path/filepath"

	"github.com/raftsman/raftsman/internal/storage/vfs"
)

// Volume is the size in bytes of the file system beneath a data directory.
type Volume int64

// ampleVolume is assumed where the size is not known.
const ampleVolume Volume = 4 << 30

// FindVolume returns the size of the file system that a directory is on, or will be made on.
func FindVolume(fsys vfs.FS, dir string) Volume {
	for ok := true; ok; {
		if total, err := vfs.Total(fsys, dir); err == nil && total > 0 {
			return Volume(min(total, 1<<62))
		}
		parent := filepath.Dir(dir)
		dir, ok = parent, parent != dir
	}
	return ampleVolume
}

// share is one part in so many of the volume, in whole MiB and within bounds.
func (v Volume) share(parts, least, most int64) int64 {
	return min(max(int64(v)/parts>>20<<20, least), most)
}

// WALLimit is the default size of the write-ahead log.
func (v Volume) WALLimit() int64 { return v.share(4, 16<<20, 1<<30) }

// WALFile is the default size of one of its files.
func (v Volume) WALFile() int64 { return v.share(32, 2<<20, 64<<20) }

// MinFree is the default space below which no records are taken.
func (v Volume) MinFree() int64 { return v.share(8, 8<<20, 512<<20) }

// Headroom is the space above the minimum that tiered partitions keep free by evicting early.
func (v Volume) Headroom() int64 { return v.share(4, 16<<20, 10<<30) }

// Segment is the default size of a segment. Retention frees whole segments.
func (v Volume) Segment() int64 { return v.share(16, 1<<20, 256<<20) }

// InternalSegment is the size of an internal topic's segments. Compaction skips the active segments,
// which take about an eighth of the volume for the default of 66 partitions.
func (v Volume) InternalSegment() int64 { return v.share(512, 1<<20, 100<<20) }

// AuditFile is the size of each of the audit log's 15 files.
func (v Volume) AuditFile() int64 { return v.share(128, 1<<20, 32<<20) }
