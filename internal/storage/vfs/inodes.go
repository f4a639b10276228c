package vfs

// Inodes returns the free and the total inodes of the file system that holds dir. Both are 0 if it has no
// known limit, or if fsys lacks the optional method Inodes.
func Inodes(fsys FS, dir string) (free, total uint64) {
	if counted, ok := fsys.(interface {
		Inodes(dir string) (free, total uint64)
	}); ok {
		return counted.Inodes(dir)
	}
	return 0, 0
}
