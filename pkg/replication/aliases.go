package replication

import (
	"github.com/raftsman/raftsman/internal/raftnet"
	"github.com/raftsman/raftsman/internal/storage/vfs"
	"github.com/raftsman/raftsman/internal/storage/wal"
)

// Types that signatures of this package use.
type (
	// File is an open file of an FS.
	File = vfs.File
	// Volume syncs all files of an FS at once.
	Volume = vfs.Volume
	// Latency is the result of Host.CommitLatency.
	Latency = wal.Latency
	// Net is the network between the nodes. Its messages have kinds from KindUser on.
	Net = raftnet.Net
	// PeerEvent says that a peer has come up or gone down.
	PeerEvent = raftnet.PeerEvent
	// Class chooses the connection of a Net.Call.
	Class = raftnet.Class
	// RemoteError is the error of a peer's handler.
	RemoteError = raftnet.RemoteError
)

// The classes of a Net.Call.
const (
	Control = raftnet.Control // for small, urgent messages
	Bulk    = raftnet.Bulk    // for large ones
)

// OSFS is the operating system's file system.
var OSFS FS = vfs.OS

// ErrNoVolume is returned by FS.Volume of a file system that can only sync file by file.
var ErrNoVolume = vfs.ErrNoVolume
