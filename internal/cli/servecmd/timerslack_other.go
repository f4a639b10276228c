//go:build !linux

package servecmd

func relaxTimers() {}
