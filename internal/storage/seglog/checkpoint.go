package seglog

import (
	"encoding/binary"
	"errors"
	"hash/crc32"
	"io/fs"
	"sort"

	"github.com/raftsman/raftsman/internal/model/record"
	"github.com/raftsman/raftsman/internal/storage/vfs"
)

// The checkpoint file has the index of the active segment as far as it was synced, so that
// Open reads only what came after. It is derived and need not be durable; see the package comment.

const (
	checkpointName = "active.checkpoint"
	// checkpointEvery is how many bytes of the active segment Open reads at most.
	checkpointEvery = 1 << 20
	checkpointHead  = 5*8 + 2*4
)

// checkpoint is how far the file has got. It is guarded by Log.syncMu.
type checkpoint struct {
	of      segmentKey
	bytes   int64 // of the segment that it covers
	entries int
	size    int64 // of the file
}

// scanned is the state of a scan of a segment behind some whole batches.
type scanned struct {
	info    SegmentInfo // of these batches
	entries []indexEntry
}

func appendCheckpoint(p []byte, info SegmentInfo, entries []indexEntry) []byte {
	le, start := binary.LittleEndian, len(p)
	for _, v := range [...]int64{info.Base, info.Generation, info.Bytes, info.LastOffset, info.MaxTimestamp} {
		p = le.AppendUint64(p, uint64(v))
	}
	p = le.AppendUint32(le.AppendUint32(p, info.CRC), uint32(len(entries)))
	p = appendEntries(p, entries)
	return le.AppendUint32(p, crc32.Checksum(p[start:], castagnoli))
}

// decodeCheckpoints returns the most that p says about a beginning of a segment, and how many
// bytes of p say it. If that makes no sense it returns nothing.
func decodeCheckpoints(p []byte, of SegmentInfo) (s scanned, used int) {
	le := binary.LittleEndian
	for q := p; len(q) >= checkpointHead; q = p[used:] {
		end := checkpointHead + int64(le.Uint32(q[44:]))*indexEntryLen
		if end+4 > int64(len(q)) || le.Uint32(q[end:]) != crc32.Checksum(q[:end], castagnoli) {
			break
		}
		at := func(i int) int64 { return int64(le.Uint64(q[8*i:])) }
		info := SegmentInfo{Base: at(0), Generation: at(1), Bytes: at(2), LastOffset: at(3), MaxTimestamp: at(4), CRC: le.Uint32(q[40:])}
		if info.key() != of.key() || info.Bytes <= s.info.Bytes || info.Bytes > of.Bytes {
			break
		}
		s.info, s.entries = info, decodeEntries(s.entries, q[checkpointHead:end])
		used += int(end) + 4
	}
	if len(s.entries) == 0 || checkEntries(s.entries, s.info) != nil {
		return scanned{}, 0
	}
	return s, used
}

func (l *Log) checkpointPath() string { return vfs.Join(l.dir, checkpointName) }

// loadCheckpoint returns what the file knows of the active segment.
func (l *Log) loadCheckpoint(of SegmentInfo) scanned {
	if of.Bytes < checkpointEvery {
		return scanned{}
	}
	most := of.Bytes/record.BatchHeaderLen*indexEntryLen + (of.Bytes/checkpointEvery+1)*(checkpointHead+4)
	f, err := l.fs.Open(l.checkpointPath())
	if err != nil {
		return scanned{}
	}
	defer f.Close()
	size, err := f.Size()
	if err != nil {
		return scanned{}
	}
	p := make([]byte, min(size, most))
	n, _ := f.ReadAt(p, 0) // what is missing is read from the segment
	s, used := decodeCheckpoints(p[:n], of)
	l.checkpoint = checkpoint{of.key(), s.info.Bytes, len(s.entries), int64(used)}
	return s
}

// saveCheckpoint extends the file to the active segment of a state that was synced. With flush it
// leaves nothing to the kernel, which would write the checkpoints of many logs in one burst.
func (l *Log) saveCheckpoint(st State, flush bool) {
	if len(st.Segments) == 0 || st.Sealed {
		return
	}
	info, c := st.Segments[len(st.Segments)-1], l.checkpoint
	if c.of != info.key() {
		c = checkpoint{of: info.key()}
	}
	if info.Bytes-c.bytes < checkpointEvery {
		return
	}
	var entries []indexEntry
	l.mu.Lock()
	if n := len(l.segs); n > 0 && l.segs[n-1].segmentKey == c.of && !l.segs[n-1].standsIn {
		entries = l.segs[n-1].entries
	}
	l.mu.Unlock()
	entries = entries[:sort.Search(len(entries), func(i int) bool { return int64(entries[i].pos) >= info.Bytes })]
	if len(entries) == 0 || len(entries) < c.entries {
		return
	}
	encoded := appendCheckpoint(nil, info, entries[c.entries:])
	if err := l.writeCheckpoint(encoded, c.size, flush); err != nil {
		l.logger.Debug("the checkpoint of the active segment is not written; the next start reads more", "dir", l.dir, "err", err)
		l.checkpoint = checkpoint{}
		return
	}
	l.checkpoint = checkpoint{c.of, info.Bytes, len(entries), c.size + int64(len(encoded))}
}

func (l *Log) writeCheckpoint(encoded []byte, at int64, flush bool) error {
	f, err := l.fs.OpenWrite(l.checkpointPath())
	if errors.Is(err, fs.ErrNotExist) && at == 0 {
		f, err = l.fs.Create(l.checkpointPath())
	}
	if err != nil {
		return err
	}
	if err = f.Truncate(at); err == nil {
		_, err = f.WriteAt(encoded, at)
	}
	if err == nil && flush {
		err = f.Sync()
	}
	return errors.Join(err, f.Close())
}
