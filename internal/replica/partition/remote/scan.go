package remote

import (
	"bufio"
	"crypto/md5"
	"fmt"
	"hash/crc32"
	"io"

	"github.com/raftsman/raftsman/internal/model/record"
)

// Content is the part of a local segment that is to be uploaded.
type Content struct {
	Data   *io.SectionReader
	MD5    [md5.Size]byte
	Chunks []Chunk
}

const scanBuffer = 256 << 10

// Scan reads a local segment, and divides it into chunks from the batch that holds an offset on. It
// fails with ErrCorrupt unless the whole file has the checksum crc.
func Scan(file *io.SectionReader, crc uint32, from int64) (c Content, err error) {
	size, whole, sum := file.Size(), crc32.New(castagnoli), md5.New()
	r := bufio.NewReaderSize(io.TeeReader(file, whole), int(min(scanBuffer, size)))
	var skipped int64
	for pos := int64(0); pos < size; {
		head, err := r.Peek(int(min(record.BatchHeaderLen, size-pos)))
		if err != nil {
			return c, err
		}
		b := record.Batch(head)
		if len(b) < record.BatchHeaderLen || b.Size() < record.BatchHeaderLen || b.Size() > size-pos {
			return c, fmt.Errorf("%w: no batch at byte %d", ErrCorrupt, pos)
		}
		batch := Extent{b.LastOffset() + 1, b.Size(), b.IndexTimestamp()}
		if pos += batch.Bytes; batch.Next <= from && c.Chunks == nil {
			skipped = pos
			_, err = r.Discard(int(batch.Bytes))
		} else {
			err = c.add(batch, r, sum)
		}
		if err != nil {
			return c, err
		}
	}
	if whole.Sum32() != crc {
		return c, fmt.Errorf("%w: crc32c %08x, expected %08x", ErrCorrupt, whole.Sum32(), crc)
	}
	c.Data, c.MD5 = io.NewSectionReader(file, skipped, size-skipped), [md5.Size]byte(sum.Sum(nil))
	return c, nil
}

// add reads the next batch into the last chunk, or a new one.
func (c *Content) add(batch Extent, r *bufio.Reader, sum io.Writer) error {
	if n := len(c.Chunks); n == 0 || c.Chunks[n-1].Bytes+batch.Bytes > ChunkBytes {
		c.Chunks = append(c.Chunks, Chunk{Extent: Extent{MaxTimestamp: -1}})
	}
	last := &c.Chunks[len(c.Chunks)-1]
	last.Extent = last.join(batch)
	for left := int(batch.Bytes); left > 0; {
		if _, err := r.Peek(1); err != nil {
			return err
		}
		piece, _ := r.Peek(min(left, r.Buffered()))
		last.CRC = crc32.Update(last.CRC, castagnoli, piece)
		_, _ = sum.Write(piece) // a hash does not fail
		n, _ := r.Discard(len(piece))
		left -= n
	}
	return nil
}
