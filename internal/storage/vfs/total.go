package vfs

import "errors"

// Total returns the size in bytes of the file system that holds dir. It returns
// errors.ErrUnsupported if fsys lacks the optional method Total.
func Total(fsys FS, dir string) (uint64, error) {
	if sized, ok := fsys.(interface {
		Total(dir string) (uint64, error)
	}); ok {
		return sized.Total(dir)
	}
	return 0, errors.ErrUnsupported
}
