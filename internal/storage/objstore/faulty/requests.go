package faulty

import (
	"bytes"
	"context"
	"crypto/md5"
	"io"
	"math/rand/v2"

	"github.com/raftsman/raftsman/internal/storage/objstore"
)

// Put implements [objstore.Store].
func (s *Store) Put(ctx context.Context, name string, data []byte) error {
	data = bytes.Clone(data) // a late write outlives the call
	s.count(func(c *Counts) { c.Writes++ })
	f, err := s.admit(ctx, Write, name)
	if err != nil {
		return err
	}
	return s.change(ctx, f, func(ctx context.Context) error {
		s.count(func(c *Counts) { c.BytesWritten += int64(len(data)) })
		return s.inner.Put(ctx, name, data)
	})
}

// Upload implements [objstore.Store].
func (s *Store) Upload(ctx context.Context, name string, data *io.SectionReader, sum [md5.Size]byte) error {
	s.count(func(c *Counts) { c.Writes++ })
	f, err := s.admit(ctx, Write, name)
	if err != nil {
		return err
	}
	if f.Late { // the caller's file may be gone when the write lands
		held, err := io.ReadAll(io.NewSectionReader(data, 0, data.Size()))
		if err != nil {
			return err
		}
		data = io.NewSectionReader(bytes.NewReader(held), 0, data.Size())
	}
	return s.change(ctx, f, func(ctx context.Context) error {
		s.count(func(c *Counts) { c.BytesWritten += data.Size() })
		return s.inner.Upload(ctx, name, data, sum)
	})
}

// Delete implements [objstore.Store].
func (s *Store) Delete(ctx context.Context, name string) error {
	s.count(func(c *Counts) { c.Deletes++ })
	f, err := s.admit(ctx, Delete, name)
	if err != nil {
		return err
	}
	return s.change(ctx, f, func(ctx context.Context) error { return s.inner.Delete(ctx, name) })
}

// change applies Late and FailAfter to a write or a deletion.
func (s *Store) change(ctx context.Context, f Faults, request func(context.Context) error) error {
	if f.Late {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.late = append(s.late, request)
		return ErrInjected
	}
	if err := request(ctx); err != nil || !f.FailAfter {
		return err
	}
	return ErrInjected
}

// Get implements [objstore.Store].
func (s *Store) Get(ctx context.Context, name string, limit int64) ([]byte, error) {
	s.count(func(c *Counts) { c.Reads++ })
	f, err := s.admit(ctx, Read, name)
	if err != nil {
		return nil, err
	}
	data, err := s.inner.Get(ctx, name, limit)
	if err != nil {
		return nil, err
	}
	if f.Truncate {
		data = data[:len(data)/2]
	}
	s.deliver(f, data)
	return data, nil
}

// ReadRange implements [objstore.Store].
func (s *Store) ReadRange(ctx context.Context, name string, buf []byte, pos int64) error {
	s.count(func(c *Counts) { c.Reads++ })
	f, err := s.admit(ctx, Read, name)
	if err != nil {
		return err
	}
	if err := s.inner.ReadRange(ctx, name, buf, pos); err != nil {
		return err
	}
	s.deliver(f, buf)
	if f.Truncate {
		clear(buf[len(buf)/2:])
		return objstore.ErrTooShort
	}
	return nil
}

// deliver counts the result of a read, and applies Flip.
func (s *Store) deliver(f Faults, data []byte) {
	s.count(func(c *Counts) { c.BytesRead += int64(len(data)) })
	if f.Flip && len(data) > 0 {
		data[rand.IntN(len(data))] ^= 1 << rand.IntN(8)
	}
}

// List implements [objstore.Store].
func (s *Store) List(ctx context.Context, prefix string, each func(name string, bytes int64) error) error {
	s.count(func(c *Counts) { c.Lists++ })
	if _, err := s.admit(ctx, List, prefix); err != nil {
		return err
	}
	return s.inner.List(ctx, prefix, each)
}

// String implements [objstore.Store].
func (s *Store) String() string { return s.inner.String() }
