//go:build !linux

package vfs

import "errors"

func makeDirect(File) error { return errors.ErrUnsupported }
