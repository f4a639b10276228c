package vfs

import (
	"sync"
	"time"
)

// Cap is the throughput limit of a disk that never stalls. The zero value has no limit. It
// is safe for concurrent use.
type Cap struct {
	mu   sync.Mutex
	rate int64
	free time.Time // when everything that was admitted is written
}

// capStep is how much of one write goes ahead before other writes get their turn.
const capStep = 64 << 10

// Set limits writes to a number of bytes per second; 0 removes the limit.
func (c *Cap) Set(rate int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.rate = rate
}

// Wrap returns base with the limit on its writes.
func (c *Cap) Wrap(base FS) FS { return cappedFS{base, c} }

func (c *Cap) take(bytes int64) {
	for ; bytes > 0; bytes -= capStep {
		c.mu.Lock()
		if c.rate == 0 {
			c.mu.Unlock()
			return
		}
		if now := time.Now(); c.free.Before(now.Add(-5 * time.Millisecond)) { // a late wake-up costs no throughput
			c.free = now
		}
		c.free = c.free.Add(time.Duration(min(bytes, capStep)) * time.Second / time.Duration(c.rate))
		until := c.free
		c.mu.Unlock()
		time.Sleep(time.Until(until))
	}
}

type cappedFS struct {
	FS
	cap *Cap
}

func (f cappedFS) OpenWrite(name string) (File, error) { return f.wrap(f.FS.OpenWrite(name)) }
func (f cappedFS) Create(name string) (File, error)    { return f.wrap(f.FS.Create(name)) }

// Inodes returns those of the wrapped file system.
func (f cappedFS) Inodes(dir string) (free, total uint64) { return Inodes(f.FS, dir) }

func (f cappedFS) wrap(file File, err error) (File, error) {
	if err != nil {
		return nil, err
	}
	return cappedFile{file, f.cap}, nil
}

type cappedFile struct {
	File
	cap *Cap
}

func (f cappedFile) WriteAt(p []byte, off int64) (int, error) {
	f.cap.take(int64(len(p)))
	return f.File.WriteAt(p, off)
}

func (f cappedFile) WriteVAt(bufs [][]byte, off int64) (int64, error) {
	var bytes int64
	for _, b := range bufs {
		bytes += int64(len(b))
	}
	f.cap.take(bytes)
	return f.File.WriteVAt(bufs, off)
}

func (f cappedFile) Preallocate(size int64) error {
	have, err := f.Size()
	if err != nil {
		return err
	}
	f.cap.take(size - have)
	return f.File.Preallocate(size)
}

func (f cappedFS) Volume(dir string) (Volume, error) {
	v, err := f.FS.Volume(dir)
	if err != nil {
		return nil, err
	}
	return cappedVolume{v}, nil
}

type cappedVolume struct{ Volume }

func (v cappedVolume) Holds(f File) bool {
	if c, ok := f.(cappedFile); ok {
		f = c.File
	}
	return v.Volume.Holds(f)
}
