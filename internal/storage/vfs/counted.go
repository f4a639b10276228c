package vfs

import "syscall"

// Sync calls, as a Counted names them.
const (
	CallFile   = "fdatasync"
	CallDir    = "fsync"
	CallVolume = "syncfs"
)

// Counted is a file system that reports each sync, counts the calls that have not returned (pending.go),
// and waits out a shortage of descriptors or memory (shortage.go).
type Counted struct {
	FS
	count func(call, name string)
	pending
	shortage
}

// NewCounted wraps base. count runs before each Sync of a File, a directory and
// a Volume, with the name it has.
func NewCounted(base FS, count func(call, name string)) *Counted {
	return &Counted{FS: base, count: count}
}

type countedFile struct {
	File
	c *Counted
}

// run makes a call that may be repeated. No sync is one: a failed sync has lost what was written.
func (c *Counted) run(call func() error) error {
	defer c.begin().end()
	return c.retry(LacksResources, call)
}

// result is run for a call with a result.
func result[T any](c *Counted, call func() (T, error)) (value T, err error) {
	err = c.run(func() error {
		value, err = call()
		return err
	})
	return value, err
}

func (c *Counted) open(open func(string) (File, error), name string) (File, error) {
	f, err := result(c, func() (File, error) { return open(name) })
	if err != nil {
		return nil, err
	}
	return &countedFile{f, c}, nil
}

// Open implements FS.
func (c *Counted) Open(name string) (File, error) { return c.open(c.FS.Open, name) }

// OpenWrite implements FS.
func (c *Counted) OpenWrite(name string) (File, error) { return c.open(c.FS.OpenWrite, name) }

// Create implements FS.
func (c *Counted) Create(name string) (File, error) { return c.open(c.FS.Create, name) }

// Total returns the size of the wrapped file system.
func (c *Counted) Total(dir string) (uint64, error) { return Total(c.FS, dir) }

// Inodes returns those of the wrapped file system.
func (c *Counted) Inodes(dir string) (free, total uint64) { return Inodes(c.FS, dir) }

// SyncDir implements FS.
func (c *Counted) SyncDir(dir string) error {
	c.count(CallDir, dir)
	defer c.begin().end()
	// Only opening the directory can lack a descriptor, so this repeats no sync.
	return c.retry(lacksDescriptors, func() error { return c.FS.SyncDir(dir) })
}

func (f *countedFile) Sync() error {
	f.c.count(CallFile, f.Name())
	defer f.c.begin().end()
	return f.File.Sync()
}

// SyscallConn is that of the file beneath, if it has one: segments need it to
// write around the page cache.
func (f *countedFile) SyscallConn() (syscall.RawConn, error) {
	if conn, ok := f.File.(syscall.Conn); ok {
		return conn.SyscallConn()
	}
	return nil, syscall.ENOTSUP
}

type countedVolume struct {
	Volume
	c   *Counted
	dir string
}

// Volume implements FS.
func (c *Counted) Volume(dir string) (Volume, error) {
	v, err := result(c, func() (Volume, error) { return c.FS.Volume(dir) })
	if err != nil {
		return nil, err
	}
	return &countedVolume{v, c, dir}, nil
}

func (v *countedVolume) Sync() error {
	v.c.count(CallVolume, v.dir)
	defer v.c.begin().end()
	return v.Volume.Sync()
}

func (v *countedVolume) Holds(f File) bool {
	if w, ok := f.(*countedFile); ok {
		f = w.File
	}
	return v.Volume.Holds(f)
}
