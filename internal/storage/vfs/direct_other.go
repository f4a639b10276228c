//go:build !linux

package vfs

import "errors"

func makeDirect(File) error { return errors.ErrUnsupported }

func readVAt(File, [][]byte, int64) (int, error) { return 0, errors.ErrUnsupported }
