//go:build simulation

package simulation

import (
	_ "unsafe" // for go:linkname
)

// neverDone is the channel of etcd's client that is never closed, on which a goroutine
// waits for each stream of watches. It was made outside of any bubble, so that the
// bubble's time would stand still; nobody waits for nil, which is as good.
//
//go:linkname neverDone go.etcd.io/etcd/client/v3.valCtxCh
var neverDone chan struct{}

func init() { neverDone = nil }
