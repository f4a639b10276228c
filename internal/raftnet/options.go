package raftnet

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/raftsman/raftsman/internal/base/dial"
	"github.com/raftsman/raftsman/internal/base/jobs"
	"github.com/raftsman/raftsman/internal/storage/identity"
)

// Resolver tells where replicas and nodes are. Its answers may change at any
// time; Net asks again every PingInterval and at Refresh. It must not block.
type Resolver interface {
	// NodeOf returns the node that holds a replica.
	NodeOf(replica uint64) (node int32, ok bool)
	// PeerAddr returns where a node listens for its peers.
	PeerAddr(node int32) (addr string, ok bool)
	// Peers returns all nodes to keep connections to. The own node is ignored.
	Peers() []int32
}

// Options of a Net. A zero duration or number stands for its default.
type Options struct {
	// Identity of this node; the handshake carries it.
	Identity identity.Identity
	// Listener accepts the peers' connections. Net closes it.
	Listener net.Listener
	// Dial opens a connection to a peer; nil is TCP.
	Dial func(ctx context.Context, addr string) (net.Conn, error)
	// Resolver is asked for replicas and nodes.
	Resolver Resolver
	// Logger; nil discards.
	Logger *slog.Logger
	Board  *jobs.Board
	// Registerer gets the metrics raftsman_raftnet_*, until Close. It may be nil.
	Registerer prometheus.Registerer
	// CheckPeer may refuse a node's incarnation, on both sides of the handshake.
	// Nil takes every one.
	CheckPeer func(node int32, incarnation string) error
	// Witness exchanges disk marks with the peers. It may be nil.
	Witness Witness

	// PingInterval is the pause between pings to a peer (default 150 ms). The heartbeats
	// of all groups wait for the next one.
	PingInterval time.Duration
	// PingTimeout without a pong makes a peer down (default 1 s). It also bounds
	// the first attempt to connect.
	PingTimeout time.Duration
	// Healthy is asked before pings are answered and heartbeats and appends are
	// sent; nil is always healthy. It must be quick.
	Healthy func() bool

	// DiskDelay returns how long a durable write takes on this node now; nil is 0. It must
	// be quick.
	DiskDelay func() time.Duration

	// WriteBytes returns how much this node's disk writes at once without holding a vote up for long. Appends
	// are merged up to that, or up to 2 MiB if that is more. It must be quick, and may be nil.
	WriteBytes func() int64

	// VoteTimeout bounds a vote or pre-vote request to a peer that stays up (default 15 s).
	VoteTimeout time.Duration
	// HeartbeatTimeout bounds a heartbeat and a TimeoutNow request, with Net.Slack on top
	// (default 2 s).
	HeartbeatTimeout time.Duration
	// HeartbeatHold is how long a heartbeat of a group for which all is well is
	// kept, and its beat repeated each HeartbeatRepeat, before raft's call returns.
	// Raft's leader lease must be longer by far (default 0: it returns at once).
	HeartbeatHold, HeartbeatRepeat time.Duration
	// DataTimeout fails an append that a live peer does not answer (default 30 s).
	DataTimeout time.Duration
	// UnknownRetry is how long AppendEntries asks again a node that does not hold
	// the replica (yet) before it fails (default 1 s).
	UnknownRetry time.Duration
	// DataConns is the number of Data connections to each peer (default 2, at most 16).
	DataConns int
	// InboxBytes bounds the requests that wait for one group's raft (default 128 MiB).
	InboxBytes int64
	// AllInboxBytes bounds them for all groups together (default 1 GiB).
	AllInboxBytes int64
}

func (o *Options) setDefaults() error {
	switch {
	case o.Identity.ClusterID == "" || o.Identity.NodeID <= 0 || o.Identity.Incarnation == "":
		return errors.New("raftnet: incomplete identity")
	case len(o.Identity.ClusterID) > 255 || len(o.Identity.Incarnation) > 255:
		return errors.New("raftnet: cluster id or incarnation is longer than 255 bytes")
	case o.Listener == nil:
		return errors.New("raftnet: no listener")
	case o.Resolver == nil:
		return errors.New("raftnet: no resolver")
	case o.DataConns < 0 || o.DataConns > 16:
		return errors.New("raftnet: DataConns must be between 1 and 16")
	}
	if o.Dial == nil {
		o.Dial = dial.TCP(0)
	}
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	o.Dial = dial.WarnOfDNS(o.Dial, o.Logger)
	if o.Witness == nil {
		o.Witness = noWitness{}
	}
	if o.DiskDelay == nil {
		o.DiskDelay = func() time.Duration { return 0 }
	}
	if o.WriteBytes == nil {
		o.WriteBytes = func() int64 { return 0 }
	}
	if o.Healthy == nil {
		o.Healthy = func() bool { return true }
	}
	for _, d := range []struct {
		field *time.Duration
		value time.Duration
	}{
		{&o.PingInterval, 150 * time.Millisecond}, {&o.PingTimeout, time.Second},
		{&o.VoteTimeout, 15 * time.Second}, {&o.HeartbeatTimeout, 2 * time.Second},
		{&o.DataTimeout, 30 * time.Second}, {&o.UnknownRetry, time.Second},
	} {
		if *d.field <= 0 {
			*d.field = d.value
		}
	}
	if o.DataConns == 0 {
		o.DataConns = 2
	}
	if o.AllInboxBytes <= 0 {
		o.AllInboxBytes = 1 << 30
	}
	if o.InboxBytes <= 0 {
		o.InboxBytes = 128 << 20
	}
	return nil
}
