package node

import (
	"context"
	"maps"
	"sync"
	"time"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/raftnet"
	"github.com/raftsman/raftsman/pkg/replication"
)

const (
	kindEcho      = replication.KindUser + 1
	kindRecovered = replication.KindUser + 16
	kindWhoLeads  = replication.KindUser + 17
	kindDisk      = replication.KindUser + 18
	kindHeld      = replication.KindUser + 19 // which replicas of a partition are on your disk: JSON

	// A node has echoTimeout to answer, or echoSlack times what the slowest one took last,
	// up to echoMost: the client waits no longer than kafka.Limits.LeaderWait in all. Where
	// round trips take too long for that, nobody is asked.
	echoTimeout = 100 * time.Millisecond
	echoSlack   = 4
	echoMost    = 300 * time.Millisecond
	// awaitPause is how often a leader is looked for that is waited for.
	awaitPause = 20 * time.Millisecond
	// electionPatience is how long after a node was lost an election may be
	// under way; later, waiting for a leader is of no use.
	electionPatience = 3 * time.Second
)

// verifier knows which nodes answer. A client that lost its leader may ask for the new
// one before this node has noticed the loss, and many ask again after seconds only if
// they are sent to a dead node, or told of no leader: an answer to another client, some
// milliseconds before, does not count for it.
type verifier struct {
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
	unled map[partitionID]time.Time
}

func (v *verifier) noteLoss() {
	v.mu.Lock()
	v.lost = time.Now()
	v.mu.Unlock()
}

// electing says whether a node was lost lately.
func (v *verifier) electing() bool {
	v.mu.Lock()
	defer v.mu.Unlock()
	return time.Since(v.lost) < electionPatience || time.Since(v.lastLoss()) < electionPatience
}

// expects says whether a partition that no node has led yet may be about to get
// its first leader: for a while from when it was first asked for.
func (v *verifier) expects(id partitionID) bool {
	v.mu.Lock()
	defer v.mu.Unlock()
	since, ok := v.unled[id]
	if !ok {
		if v.unled == nil {
			v.unled = make(map[partitionID]time.Time)
		}
		since = time.Now()
		v.unled[id] = since
	}
	return time.Since(since) < electionPatience
}

// forget drops the partitions that do not exist any more.
func (v *verifier) forget(exists func(partitionID) bool) {
	v.mu.Lock()
	defer v.mu.Unlock()
	maps.DeleteFunc(v.unled, func(id partitionID, _ time.Time) bool { return !exists(id) })
}

// echoTurn is a question that has not been sent yet: whoever wants to know whether the
// node answers now shares it.
type echoTurn struct {
	done chan struct{}
	err  error
}

// ask asks a node whether it is there, after the call of this and not before.
func (v *verifier) ask(node int32) *echoTurn {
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
			v.noteLoss()
		}
	})
	return t
}

// answer says whether all the nodes answer, of which those in sure have done so.
func (v *verifier) answer(ctx context.Context, nodes, sure map[int32]bool) bool {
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

// AwaitLeaders implements kafka.Backend.
func (b backend) AwaitLeaders(ctx context.Context, topics []string) {
	retry := time.NewTicker(awaitPause)
	defer retry.Stop()
	sure := make(map[int32]bool)
	for {
		changed := b.n.changes.wait()
		nodes, missing, first := b.leadersOf(topics)
		if missing && !first && !b.n.verifier.electing() {
			return
		}
		if b.n.verifier.answer(ctx, nodes, sure) && !missing && !first {
			return
		}
		select {
		case <-ctx.Done():
			return
		case <-changed:
		case <-retry.C:
		}
	}
}

// leadersOf returns the other nodes that lead partitions of topics, whether a
// placed partition has no leader that is alive, and whether a new partition is
// about to get its first one.
func (b backend) leadersOf(topics []string) (nodes map[int32]bool, missing, first bool) {
	v := b.n.store.View()
	if topics == nil {
		topics = v.TopicNames()
	}
	nodes = make(map[int32]bool)
	for _, name := range topics {
		t, ok := v.Topics[name]
		if !ok {
			continue
		}
		for _, p := range b.topic(v, name, t).Partitions {
			switch {
			case p.Leader < 0:
				_, placed := v.Assignments[cluster.TopicPartition{Topic: name, Partition: p.Index}]
				missing = missing || placed
				id := partitionID{t.ID, p.Index}
				if _, led := b.n.leaders.of(id); !led {
					first = b.n.verifier.expects(id) || first
				}
			case p.Leader != b.NodeID() && !b.n.onlyOthersReach(p.Leader):
				nodes[p.Leader] = true
			}
		}
	}
	return nodes, missing, first
}

const bearingsTimeout = 1500 * time.Millisecond

// takeBearings waits a moment, before the first client is let in, until this
// node knows who leads: it can then send the clients of its former life to the
// right place at once.
func (n *Node) takeBearings(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, bearingsTimeout)
	defer cancel()
	for {
		changed := n.changes.wait()
		n.mu.Lock()
		settled := n.settled
		n.mu.Unlock()
		if _, missing, _ := (backend{n}).leadersOf(nil); settled && !missing {
			return
		}
		select {
		case <-ctx.Done():
			return
		case <-changed:
		}
	}
}

func (n *Node) newVerifier() *verifier {
	n.host.Net().Handle(byte(kindEcho), func(int32, []byte) ([]byte, error) { return nil, nil })
	return &verifier{
		turns: make(map[int32]*echoTurn), asked: make(map[int32]chan struct{}), lastLoss: n.host.Net().LastLoss, delay: n.host.Net().Delay,
		call: func(ctx context.Context, node int32) error {
			_, err := n.host.Net().Call(ctx, node, raftnet.Control, byte(kindEcho), nil)
			return err
		},
	}
}
