//go:build !linux

package servecmd

import "context"

func useHugePages(context.Context) {}
