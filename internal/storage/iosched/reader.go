package iosched

import (
	"context"
	"io"
	"sync/atomic"
)

// FollowReader paces the first pass through a file with Follow. Later passes come from the page cache.
func (s *Scheduler) FollowReader(ctx context.Context, file *io.SectionReader) *io.SectionReader {
	return io.NewSectionReader(&pacedReader{file: file, wait: func(n int64) error { return s.Follow(ctx, nil, n) }}, 0, file.Size())
}

type pacedReader struct {
	file io.ReaderAt
	wait func(bytes int64) error
	seen atomic.Int64 // the end of what was read
}

func (r *pacedReader) ReadAt(p []byte, off int64) (int, error) {
	if end := off + int64(len(p)); end > r.seen.Load() {
		r.seen.Store(end)
		if err := r.wait(int64(len(p))); err != nil {
			return 0, err
		}
	}
	return r.file.ReadAt(p, off)
}
