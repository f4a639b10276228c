package proxy

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/raftsman/raftsman/internal/kafka"
	"github.com/raftsman/raftsman/internal/kafka/backend"
)

// A client's share session has one session at each of its leaders, on a link of its own. Closing the
// link releases the member's records there.
//
// Records must not wait in the gateway: their locks would run out, and use up deliveries. So the
// gateway fetches from one node at a time, without waiting, and responds with the first records. At a
// node that has none it leaves a watch: a request for no records, which returns when there may be some.
// A watch that returns late counts for the client's next fetch.
//
// A node fixes a group's start in a partition when a session first names it. So new partitions are
// announced to their leaders at once, in a request for no records.
//
// Acknowledgements are sent once, and succeed only if their node says so.

// shareRetry is the pause before a missing leader or a failed node is tried again.
const shareRetry = 100 * time.Millisecond

// The epochs that open and close a share session.
const shareOpens, shareCloses = 0, -1

// shareSession implements kafka.ShareForwarder.
type shareSession struct {
	s     *session
	class class
	nodes map[int32]*shareNode
	bell  chan struct{} // a watch has returned

	served     int32 // the node that had records last
	lockMillis int32
	refreshed  time.Time
}

// OpenShare implements kafka.ForwardSession.
func (s *session) OpenShare() kafka.ShareForwarder {
	return &shareSession{s: s, class: classOther + class(s.shares.Add(1)), nodes: map[int32]*shareNode{}, bell: make(chan struct{}, 1)}
}

func (ss *shareSession) Close() {
	for id := range ss.nodes {
		ss.drop(id)
	}
}

// shareOp is a client's request under way.
type shareOp struct {
	*shareSession
	call *kafka.ShareCall

	wanted     map[int32][]kafka.SharePartition // the partitions to fetch, by leader
	errs       map[kafka.SharePartition]error   // of the latest attempt to fetch each
	uninformed []int32                          // leaders that may not have begun a partition, and that the fetch may not reach
	delivered  bool
	refusal    error // of the whole request
}

func (ss *shareSession) Serve(ctx context.Context, call *kafka.ShareCall) error {
	op := &shareOp{shareSession: ss, call: call, errs: map[kafka.SharePartition]error{}}
	began, opens := time.Now(), call.Request.ShareSessionEpoch == shareOpens
	for _, n := range ss.nodes {
		if n.failed || opens || call.MaxWait() == 0 && call.Request.MaxRecords > 0 {
			n.watch = nil
		}
	}
	due := op.plan(ctx)
	if home, ok := ss.s.g.view.home(); ok && opens && len(op.wanted) == 0 { // only a node can authorize the group
		op.start(ctx, home, nil, onlyAcks)()
	}
	for due = op.acknowledge(ctx, due); op.fetch(ctx, op.announce(ctx, due)) && op.wait(ctx, began); {
		due = op.plan(ctx)
	}
	if op.refusal != nil && !op.delivered {
		return op.refusal
	}
	for p, err := range op.errs {
		call.Result(p).Err = err
	}
	call.LockMillis = ss.lockMillis
	return nil
}

// plan finds the leaders, and returns those that may have records, in rotating order.
func (op *shareOp) plan(ctx context.Context) (due []int32) {
	fetches := op.call.Request.MaxRecords > 0
	if !fetches && !op.call.Adds {
		return nil
	}
	op.wanted = op.route(ctx, op.call.Partitions(), func(p kafka.SharePartition, err error) { op.errs[p] = err })
	for id, partitions := range op.wanted {
		if n := op.nodes[id]; fetches && (n == nil || !n.watches(partitions)) {
			due = append(due, id)
		}
	}
	slices.Sort(due)
	next, _ := slices.BinarySearch(due, op.served+1)
	due = slices.Concat(due[next:], due[:next])
	op.uninformed = nil
	for id, partitions := range op.wanted {
		n, turn := op.nodes[id], slices.Index(due, id)
		if (turn > 0 || !fetches) && (n == nil || n.failed || !slices.Equal(n.fetched, partitions)) {
			op.uninformed = append(op.uninformed, id)
		}
	}
	return due
}

// announce sends the uninformed nodes their partitions. It returns the nodes that are still due.
func (op *shareOp) announce(ctx context.Context, due []int32) []int32 {
	var waits []func()
	for _, id := range op.uninformed {
		waits = append(waits, op.start(ctx, id, nil, withPartitions))
	}
	for _, wait := range waits {
		wait()
	}
	return slices.DeleteFunc(due, func(id int32) bool { return op.nodes[id] == nil && slices.Contains(op.uninformed, id) })
}

func partOf(p kafka.SharePartition) part { return part{topicKey{id: p.TopicID}, p.Index} }

// route groups partitions by leader, and calls failed for those that have none.
func (op *shareOp) route(ctx context.Context, all []kafka.SharePartition, failed func(kafka.SharePartition, error)) map[int32][]kafka.SharePartition {
	parts := make([]part, len(all))
	for i, p := range all {
		parts[i] = partOf(p)
	}
	ctx, cancel := context.WithTimeout(ctx, refreshTimeout)
	nodes, errs := op.s.resolve(ctx, parts)
	cancel()
	byNode := map[int32][]kafka.SharePartition{}
	var leaderless []topicKey
	for i, p := range all {
		switch {
		case errs[i] == nil:
			byNode[nodes[i]] = append(byNode[nodes[i]], p)
		case final(errs[i]):
			failed(p, errs[i])
		default:
			failed(p, kerr.NotLeaderForPartition)
			leaderless = append(leaderless, parts[i].topicKey)
		}
	}
	if len(leaderless) > 0 && time.Since(op.refreshed) >= shareRetry {
		op.refreshed = time.Now()
		op.s.g.view.refresh(ctx, leaderless) // ctx has ended, so the other partitions do not wait
	}
	return byNode
}

// acknowledge sends all acknowledgements at once, and waits for their results. Those for the first node
// that is due travel with its fetch, unless its records would then wait for announce. It returns the
// nodes that are still due.
func (op *shareOp) acknowledge(ctx context.Context, due []int32) []int32 {
	byNode := op.route(ctx, slices.Collect(maps.Keys(op.call.Acks)), func(p kafka.SharePartition, err error) { op.call.Result(p).AckErr = err })
	var waits []func()
	for id := range op.nodes {
		if op.call.Request.ShareSessionEpoch == shareCloses && byNode[id] == nil {
			byNode[id] = nil
		}
	}
	rest := due
	for id, acked := range byNode {
		content := onlyAcks
		if len(due) > 0 && due[0] == id && len(op.uninformed) == 0 {
			content, rest = withFetch, due[1:]
		}
		waits = append(waits, op.start(ctx, id, acked, content))
	}
	for _, wait := range waits {
		wait()
	}
	return rest
}

// fetch tries nodes in turn, and reports whether the request still needs records.
func (op *shareOp) fetch(ctx context.Context, due []int32) bool {
	for ; !op.delivered && op.refusal == nil && ctx.Err() == nil; due = due[1:] {
		if len(due) == 0 {
			return true
		}
		op.start(ctx, due[0], nil, withFetch)()
	}
	return false
}

// wait blocks until another attempt is worthwhile, and returns false if it is time to respond instead.
func (op *shareOp) wait(ctx context.Context, began time.Time) bool {
	limit := op.call.MaxWait()
	var retry <-chan time.Time
	if len(op.errs) > 0 {
		limit, retry = min(limit, kafka.ShareErrorBackoff), time.After(shareRetry)
	}
	if limit -= time.Since(began); limit <= 0 {
		return false
	}
	select {
	case <-op.bell:
		return true
	case <-retry:
		return true
	case <-time.After(limit):
	case <-op.call.Superseded:
	case <-op.s.client.Stop:
	case <-ctx.Done():
	}
	return false
}

// fail ends the session at a node that gave no results. Its acknowledgements may or may not be stored,
// as after any NOT_LEADER_OR_FOLLOWER.
func (op *shareOp) fail(id int32, acked []kafka.SharePartition, err error) {
	op.drop(id)
	if errors.Is(err, kerr.GroupAuthorizationFailed) || errors.Is(err, kerr.UnsupportedVersion) ||
		errors.Is(err, kerr.ShareSessionLimitReached) && len(op.nodes) == 0 && len(op.wanted) <= 1 {
		op.refusal = err
	}
	lost := backend.Errorf(kerr.NotLeaderForPartition, "the gateway has no share session at the partition's leader")
	if errors.As(err, new(*kerr.Error)) { // other errors name the node's address
		lost = backend.Errorf(kerr.NotLeaderForPartition, "%v: %v", lost, err)
	}
	for _, p := range acked {
		op.call.Result(p).AckErr = lost
	}
	for _, p := range op.wanted[id] {
		op.errs[p] = lost
	}
}
