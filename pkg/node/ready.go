package node

import (
	"cmp"
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/raftsman/raftsman/internal/cluster"
)

// readyState is how far a node has got since its start.
type readyState struct {
	ready     chan struct{}
	readyOnce sync.Once
	settled   atomic.Bool // the replicas of the first view were opened
	inView    atomic.Bool // the node has seen its own registration
	caughtUp  atomic.Bool // startup has succeeded
}

// Ready is closed when the node serves: it is registered in etcd, or etcd is
// away and it runs on what it knows, and its replicas are open.
// It is never closed if the node fails before that: see WaitReady.
func (n *Node) Ready() <-chan struct{} { return n.ready }

// ErrStopped is returned by WaitReady for a node that was stopped before it was ready.
var ErrStopped = errors.New("the node was stopped before it was ready")

// WaitReady waits until the node is Ready. If the node ends first, it returns the error of Run,
// or ErrStopped.
func (n *Node) WaitReady(ctx context.Context) error {
	select {
	case <-n.ready:
	case <-n.ended:
	case <-ctx.Done():
	}
	select {
	case <-n.ready:
		return nil
	default:
	}
	select {
	case <-n.ended:
		return cmp.Or(n.endErr, ErrStopped)
	default:
		return context.Cause(ctx)
	}
}

// settle notes that the replicas of the first view are open.
func (n *Node) settle() {
	n.settled.Store(true)
	n.checkReady()
	n.wake()
}

func (n *Node) checkReady() {
	if n.serving() == nil {
		n.readyOnce.Do(func() {
			n.log.Info("ready", "node", n.ID(), "kafka", n.kafkaLns[0].Advertised, "http", n.HTTPAddr(), "peer", n.PeerAddr())
			close(n.ready)
		})
	}
}

// readiness says why this node does not serve, or takes no records, or nil. It does not depend on the peers.
func (n *Node) readiness() error { return cmp.Or(n.operable(), n.monitor.SpaceError()) }

// serving is readiness, except that a full disk counts only while clients have a node with room. A full node
// still serves consumers, and the commands that free space.
func (n *Node) serving() error {
	if n.monitor.NoneHasRoom() {
		return n.operable()
	}
	return n.readiness()
}

// operable says why this node does not serve yet, or nil. A node that was
// registered once stays ready while etcd is down, because it keeps serving data.
func (n *Node) operable() error {
	registered, settled := n.registrar.EverRegistered(), n.settled.Load()
	v := n.store.View()
	// The others know a node that has been here before: when etcd answers, and
	// gives it no lease for so long, it serves without.
	unleased := !registered && n.hadView && n.now().Sub(n.started) > n.cfg.SessionTTL
	switch {
	case !settled:
		return errors.New("replicas are being opened")
	case !registered && !unleased && v.Source != cluster.SourceDisk:
		return errors.New("not registered in etcd yet")
	case v.Source == cluster.SourceEtcd && !unleased && !n.seen(v):
		return errors.New("the registration in etcd was not seen yet")
	case n.handover.Stopping():
		return errors.New("the node is stopping")
	case n.disk.Stalled():
		return errors.New("the disk of the data directory does not respond")
	case !n.host.Healthy():
		return errors.New("the disk of the write-ahead log does not respond")
	}
	return n.rollbacks.Readiness()
}

var (
	errCutOff = errors.New("the node has no contact with most other nodes")
	errAside  = errors.New("the node leaves its clients to the other nodes; raftsman cluster health says why")
)

// availability says why clients should use another node, or nil. Unlike serving it can fail for lack of
// peers, so nothing that they need for their own start may wait for it.
func (n *Node) availability() error {
	switch err := n.serving(); {
	case err != nil:
		return err
	case n.monitor.CutOff():
		return errCutOff
	case n.monitor.Aside(n.ID()):
		return errAside
	}
	return nil
}

// startup returns why the cluster cannot rely on this node yet. After its first success it always
// returns nil.
func (n *Node) startup() error {
	if n.caughtUp.Load() {
		return nil
	}
	if err := n.serving(); err != nil {
		return err
	}
	if err := n.admin.Startup(); err != nil {
		return err
	}
	n.caughtUp.Store(true)
	return nil
}

// seen says whether the node was ever in its own view.
func (n *Node) seen(v *cluster.View) bool {
	if _, ok := v.Nodes[n.ID()]; ok {
		n.inView.Store(true)
	}
	return n.inView.Load()
}

// leaderProbe says whether this node is the winner, or who is.
func (n *Node) leaderProbe() (leading bool, node int32) {
	if n.registrar.IsController() {
		return true, n.ID()
	}
	if w := n.store.View().Winner; w != nil && w.Node != n.ID() && n.peers.Alive(w.Node) {
		return false, w.Node
	}
	return false, 0
}

// replicaHealth is the probe of a node that is read from.
func (n *Node) replicaHealth(most time.Duration) (replicas int, behind time.Duration, err error) {
	if err := n.availability(); err != nil {
		return 0, 0, err
	}
	return n.monitor.ReplicaHealth(most)
}
