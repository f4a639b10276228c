package raftnet

import (
	"errors"
	"fmt"
	"io"
)

// A section announces that the next bytes of a connection come in chunks, and names the lane of each.
// One without chunks says that the dialler has closed them all.
type section struct {
	bytes int
	lanes []uint64
}

func (s section) frame() *frame {
	f := newFrame(4 + 8*len(s.lanes))
	f.u32(uint32(s.bytes))
	for _, id := range s.lanes {
		f.u64(id)
	}
	if err := f.finish(kindSection, flagOneWay, 0, 0, 0); err != nil {
		panic("BUG: a section's announcement does not fit into a frame: " + err.Error())
	}
	return f
}

func decodeSection(payload []byte) (section, error) {
	in := cursor{b: payload}
	s := section{bytes: int(in.u32())}
	for len(in.b) >= 8 && len(s.lanes) < maxChunks {
		s.lanes = append(s.lanes, in.u64())
	}
	if err := in.end(); err != nil {
		return s, fmt.Errorf("section: %w", err)
	}
	if chunks := (int64(s.bytes) + chunkBytes - 1) / chunkBytes; s.bytes < 0 || chunks != int64(len(s.lanes)) {
		return s, fmt.Errorf("a section of %d bytes has %d chunks", s.bytes, len(s.lanes))
	}
	return s, nil
}

// A stream reads the bytes of a connection in the order in which they were written, whichever lanes
// carry them. What is not due yet waits in the kernel's buffers.
type stream struct {
	c     *conn
	main  io.Reader
	lanes []io.Reader // of the current section's chunks
	size  int         // of that section
	done  int         // bytes of it that were read
}

func (s *stream) Read(p []byte) (int, error) {
	if s.done == s.size {
		return s.main.Read(p)
	}
	from := s.lanes[s.done/chunkBytes]
	most := min(len(p), s.size-s.done, chunkBytes-s.done%chunkBytes)
	n, err := from.Read(p[:most])
	s.done += n
	return n, err
}

// begin starts the section that a frame announces.
func (s *stream) begin(payload []byte) error {
	next, err := decodeSection(payload)
	if err != nil {
		return err
	}
	if s.done < s.size {
		return errors.New("a section begins inside another")
	}
	if len(next.lanes) == 0 {
		s.c.closeLanes()
	}
	clear(s.lanes)
	s.lanes = s.lanes[:0]
	for _, id := range next.lanes {
		from, open := s.main, true
		if id != 0 {
			from, open = s.c.laneReader(id)
		}
		if !open {
			return fmt.Errorf("a section names the lane %d, which is not open", id)
		}
		s.lanes = append(s.lanes, from)
	}
	s.size = next.bytes
	s.done = 0
	return nil
}
