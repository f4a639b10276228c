package peers

import (
	"context"
	"errors"
	"maps"
	"sync"
	"time"

	"github.com/raftsman/raftsman/internal/raftnet"
	"github.com/raftsman/raftsman/internal/raftnet/peercall"
)

const (

	// A node has echoTimeout to answer, or echoSlack times what the slowest one took last,
	// up to echoMost: the client waits no longer than kafka.Limits.LeaderWait in all. Where
	// round trips take too long for that, nobody is asked.
	echoTimeout = 100 * time.Millisecond
	echoSlack   = 4
	echoMost    = 300 * time.Millisecond
	// electionTimeout is how long after a node was lost an election may be
	// under way; later, waiting for a leader is of no use.
	electionTimeout = 3 * time.Second
)

// Liveness knows which nodes answer. A client that lost its leader may ask for the new
// one before this node has noticed the loss, and many ask again after seconds only if
// they are sent to a dead node, or told of no leader: an answer to another client, some
// milliseconds before, does not count for it.
type Liveness struct {
	call     func(ctx context.Context, node int32) error
	lastLoss func() time.Time     // of a peer's connection
	delay    func() time.Duration // of the slowest peer's last pong

	wg    sync.WaitGroup // questions; they end with the network
	mu    sync.Mutex
	turns map[int32]*echoTurn     // by node: those that have not begun
	asked map[int32]chan struct{} // by node: full while it is being asked
	lost  time.Time               // when leaderships were last given away, or a node did not answer
	// unled are the partitions that no node has led yet, as far as is known
	// here, and when a client first asked for them.
	unled map[PartitionID]time.Time
}

func (v *Liveness) NoteLoss() {
	v.mu.Lock()
	v.lost = time.Now()
	v.mu.Unlock()
}

// Electing says whether a node was lost lately.
func (v *Liveness) Electing() bool {
	v.mu.Lock()
	defer v.mu.Unlock()
	return time.Since(v.lost) < electionTimeout || time.Since(v.lastLoss()) < electionTimeout
}

// Expects says whether a partition that no node has led yet may be about to get
// its first leader: for a while from when it was first asked for.
func (v *Liveness) Expects(id PartitionID) bool {
	v.mu.Lock()
	defer v.mu.Unlock()
	since, ok := v.unled[id]
	if !ok {
		if v.unled == nil {
			v.unled = make(map[PartitionID]time.Time)
		}
		since = time.Now()
		v.unled[id] = since
	}
	return time.Since(since) < electionTimeout
}

// Forget drops the partitions that do not exist any more.
func (v *Liveness) Forget(exists func(PartitionID) bool) {
	v.mu.Lock()
	defer v.mu.Unlock()
	maps.DeleteFunc(v.unled, func(id PartitionID, _ time.Time) bool { return !exists(id) })
}

// echoTurn is a question that has not been sent yet: whoever wants to know whether the
// node answers now shares it.
type echoTurn struct {
	done chan struct{}
	err  error
}

// ask asks a node whether it is there, after the call of this and not before.
func (v *Liveness) ask(node int32) *echoTurn {
	v.mu.Lock()
	defer v.mu.Unlock()
	if t := v.turns[node]; t != nil {
		return t
	}
	t := &echoTurn{done: make(chan struct{})}
	v.turns[node] = t
	before := v.asked[node]
	if before == nil {
		before = make(chan struct{}, 1)
		v.asked[node] = before
	}
	v.wg.Go(func() {
		defer close(t.done)
		before <- struct{}{}
		defer func() { <-before }()
		v.mu.Lock()
		delete(v.turns, node)
		v.mu.Unlock()
		ctx, cancel := context.WithTimeout(context.Background(), min(max(echoTimeout, echoSlack*v.delay()), echoMost))
		defer cancel()
		if t.err = v.call(ctx, node); t.err != nil {
			v.NoteLoss()
		}
	})
	return t
}

// Answer says whether all the nodes answer, of which those in sure have done so.
func (v *Liveness) Answer(ctx context.Context, nodes, sure map[int32]bool) bool {
	if v.delay() > echoMost/2 {
		return true
	}
	asked := make(map[int32]*echoTurn)
	for node := range nodes {
		if !sure[node] {
			asked[node] = v.ask(node)
		}
	}
	for node, t := range asked {
		select {
		case <-t.done:
			if t.err != nil {
				return false
			}
			sure[node] = true
		case <-ctx.Done():
			return false
		}
	}
	return true
}

var echoCall = peercall.NewCall(peercall.KindEcho, peercall.Empty(), peercall.Empty())

// NewLiveness handles the echoes of other nodes, and sends its own, through net.
func NewLiveness(net *raftnet.Net) *Liveness {
	echoCall.Handle(net, func(int32, peercall.None) (peercall.None, error) { return peercall.None{}, nil })
	return &Liveness{
		call:     func(ctx context.Context, node int32) error { return sendEcho(ctx, net, node) },
		lastLoss: net.LastLoss,
		delay:    net.Delay,
		turns:    make(map[int32]*echoTurn),
		asked:    make(map[int32]chan struct{}),
	}
}

// sendEcho returns nil if a node proves that it is up: by a response, a refusal or a new pong.
func sendEcho(ctx context.Context, net *raftnet.Net, node int32) error {
	sent := time.Now()
	_, err := echoCall.Do(ctx, net, node, peercall.None{})
	lastPong, _ := net.LastPong(node)
	if lastPong.After(sent) || errors.Is(err, raftnet.ErrNoHandler) {
		return nil
	}
	return err
}

// Wait returns when all echoes have ended, which they do when the network closes.
func (v *Liveness) Wait() { v.wg.Wait() }
