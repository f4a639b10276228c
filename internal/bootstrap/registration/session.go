package registration

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/raftsman/raftsman/internal/base/jobs"
	"github.com/raftsman/raftsman/internal/base/watchdog"
	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/pkg/election"
)

// Options configure a Registrar.
type Options struct {
	Self       int32
	SessionTTL time.Duration

	Etcd     *clientv3.Client
	Store    *cluster.Store
	Guard    *Guard
	Watchdog *watchdog.Watchdog
	Logger   *slog.Logger
	Board    *jobs.Board

	// Registration and status are what the node publishes. newest is the revision of the newest
	// assignment that the status covers.
	Registration func() cluster.Node
	Status       func(*cluster.View) (s cluster.NodeStatus, newest int64)
	// Healthy says whether the lease may be renewed.
	Healthy func() bool
	// Lead is the controller. It runs while the node has won the election.
	Lead func(context.Context, *election.Leadership) error
	// OnSession is called when a session has begun, and when it has ended.
	OnSession func(begun bool)
}

// Registrar keeps a node registered in etcd, publishes its status and campaigns for it.
type Registrar struct {
	Options
	kick    chan struct{}
	session atomic.Pointer[election.Session] // nil while there is none
	ever    atomic.Bool                      // there was a session
	won     atomic.Pointer[election.Leadership]
	terms   atomic.Uint64
}

// New does nothing yet.
func New(opts Options) *Registrar {
	return &Registrar{Options: opts, kick: make(chan struct{}, 1)}
}

// Campaign registers the node and stands for election until ctx ends. etcd may be unavailable
// for any time.
func (r *Registrar) Campaign(ctx context.Context) error {
	keys := r.Store.Keys()
	candidate, err := cluster.Encode(cluster.Candidate{Node: r.Self, Addr: r.Registration().Peer})
	if err != nil {
		return err
	}
	var ends sync.WaitGroup // of sessions; Run closes the last one before it returns
	defer ends.Wait()
	return election.Run(ctx, r.Etcd, election.Config{
		Session: election.SessionConfig{TTL: r.SessionTTL, Healthy: r.Healthy, Logger: r.Logger},
		Register: func() []election.Registration {
			value, err := cluster.Encode(r.Registration())
			if err != nil {
				panic(fmt.Sprintf("BUG: encode registration: %v", err)) // plain numbers and strings
			}
			return []election.Registration{{Key: keys.Node(r.Self), Value: value}}
		},
		OnHeld: r.onHeld,
		OnSession: func(s *election.Session) {
			r.session.Store(s)
			r.ever.Store(true)
			r.Store.Retry()
			r.OnSession(true)
			ends.Go(func() {
				<-s.Done()
				r.session.CompareAndSwap(s, nil) // unless a newer one has taken its place
				r.OnSession(false)
			})
		},
		Name: keys.Election(), Value: candidate,
		Lead: func(ctx context.Context, l *election.Leadership) error {
			r.terms.Add(1)
			r.won.Store(l)
			defer r.won.Store(nil)
			return r.Lead(ctx, l)
		},
	})
}

// onHeld decides when another lease holds this node's key. Who holds it is asked: at the
// address of its own former process the original of a copied machine may live. If nobody
// answers there, that process is dead. A key without a lease is nobody's.
func (r *Registrar) onHeld(held *election.HeldError) (takeOver bool, err error) {
	if held.Lease == clientv3.NoLease {
		return true, nil // no node writes that: somebody has edited the key by hand
	}
	var other cluster.Node
	if json.Unmarshal(held.Value, &other) != nil {
		return false, nil // nonsense under a lease: wait until it expires
	}
	if r.Guard.Answers(other) {
		return false, r.Guard.inUse(other)
	}
	me := r.Registration()
	// If not, it is probably dead: wait until its lease expires.
	return other.Incarnation == me.Incarnation && (other.Peer == me.Peer || sameMachine(other, other.Kafka, me.Kafka) || sameMachine(other, other.HTTP, me.HTTP)), nil
}

// ReportSoon has the status written if it has changed.
func (r *Registrar) ReportSoon() {
	select {
	case r.kick <- struct{}{}:
	default:
	}
}

// Registered says whether the node has a session now.
func (r *Registrar) Registered() bool { return r.session.Load() != nil }

// Leased says whether the node has a session whose lease has certainly not expired.
func (r *Registrar) Leased() bool {
	s := r.session.Load()
	return s != nil && s.Valid()
}

// EverRegistered says whether the node has had a session since its start.
func (r *Registrar) EverRegistered() bool { return r.ever.Load() }

// IsController says whether the node is the controller now.
func (r *Registrar) IsController() bool {
	l := r.won.Load()
	return l != nil && l.Valid()
}

// Elections counts how often the node became the controller.
func (r *Registrar) Elections() uint64 { return r.terms.Load() }
