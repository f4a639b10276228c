package proxy

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/kafka"
	"github.com/raftsman/raftsman/internal/kafka/backend"
)

var errAckOmitted = backend.Errorf(kerr.UnknownServerError, "the partition's leader gave no result for the acknowledgement")

// shareNode is a share session at one node. All of its requests are ShareFetch.
type shareNode struct {
	link    *link
	epoch   int32 // of the next request
	has     map[kafka.SharePartition]bool
	fetched []kafka.SharePartition // by the last fetch or announcement
	failed  bool                   // one of those had an error
	watch   chan struct{}          // closed when the watch has returned; nil if there is none
}

// shareReply is a node's response, whose records are valid until release, or an error.
type shareReply struct {
	resp    *kmsg.ShareFetchResponse
	release func()
	flight  *flight
	err     error
}

// watches reports whether the node will announce records in these partitions.
func (n *shareNode) watches(partitions []kafka.SharePartition) bool {
	select {
	case <-n.watch:
		return false
	default:
		return n.watch != nil && slices.Equal(n.fetched, partitions)
	}
}

func (ss *shareSession) drop(id int32) {
	if n := ss.nodes[id]; n != nil {
		delete(ss.nodes, id)
		ss.s.drop(n.link, ss.class)
	}
}

// open returns the session at a node, and opens one if its link is new.
func (op *shareOp) open(ctx context.Context, id int32) (*shareNode, error) {
	if !op.s.takes(id, op.call.Request) {
		return nil, errVersion
	}
	l, err := op.s.link(id, op.class)
	if n := op.nodes[id]; err != nil || n != nil && n.link == l {
		return n, err
	}
	n := &shareNode{link: l, has: map[kafka.SharePartition]bool{}}
	op.nodes[id] = n
	r := op.ask(ctx, n, op.request(n))()
	if r.err == nil {
		r.release()
	}
	return n, r.err
}

// request returns the session's next request, which asks for nothing yet.
func (op *shareOp) request(n *shareNode) *kmsg.ShareFetchRequest {
	from := op.call.Request
	req := &kmsg.ShareFetchRequest{Version: from.Version, GroupID: from.GroupID, MemberID: from.MemberID, ShareSessionEpoch: n.epoch}
	n.epoch = kafka.NextShareEpoch(n.epoch)
	return req
}

// send calls done once. done must not block.
func (op *shareOp) send(n *shareNode, req *kmsg.ShareFetchRequest, done func(shareReply)) {
	f := newFlight(req, op.call.ClientID())
	f.deadline = time.Now().Add(time.Duration(req.MaxWaitMillis)*time.Millisecond + groupLimit)
	f.done = func(body []byte, release func(), _ bool, err error) {
		resp := &kmsg.ShareFetchResponse{Version: req.Version}
		if err == nil {
			if err = kafka.DecodeResponse(resp, body); err == nil {
				n.link.throttle(resp.ThrottleMillis)
				err = shareError(resp.ErrorCode, resp.ErrorMessage)
			}
			if err != nil {
				release()
			}
		}
		done(shareReply{resp: resp, release: release, flight: f, err: err})
	}
	op.s.g.metrics.forwarded.WithLabelValues("ShareFetch").Inc()
	if err := n.link.send(f); err != nil {
		done(shareReply{err: err})
	}
}

// ask sends a request. If ctx ends during the wait, so does the link, which releases what was acquired.
func (op *shareOp) ask(ctx context.Context, n *shareNode, req *kmsg.ShareFetchRequest) (wait func() shareReply) {
	replies := make(chan shareReply, 1)
	op.send(n, req, func(r shareReply) { replies <- r })
	return func() shareReply {
		select {
		case r := <-replies:
			return r
		case <-ctx.Done():
			n.link.fail(errLinkClosed)
			return <-replies
		}
	}
}

// shareContent is what a request to a node has besides acknowledgements.
type shareContent int

const (
	onlyAcks       shareContent = iota
	withPartitions              // the wanted partitions
	withFetch                   // those, and a request for their records
)

// start sends a node some partitions' acknowledgements, and perhaps more. wait takes the results.
func (op *shareOp) start(ctx context.Context, id int32, acked []kafka.SharePartition, content shareContent) (wait func()) {
	n, err := op.open(ctx, id)
	if err != nil {
		return func() { op.fail(id, acked, err) }
	}
	req, from := op.request(n), op.call.Request
	if req.IsRenewAck = from.IsRenewAck; from.ShareSessionEpoch == shareCloses {
		req.ShareSessionEpoch = shareCloses
	}
	op.addAcks(n, req, acked)
	if content == withFetch {
		req.MaxBytes = min(from.MaxBytes, op.s.g.answers.share())
		req.MaxRecords, req.BatchSize, req.ShareAcquireMode = from.MaxRecords, from.BatchSize, from.ShareAcquireMode
	}
	if content != onlyAcks {
		n.setPartitions(req, op.wanted[id])
		for _, p := range n.fetched {
			delete(op.errs, p)
		}
	}
	reply := op.ask(ctx, n, req)
	return func() {
		if r := reply(); r.err != nil {
			op.fail(id, acked, r.err)
		} else if op.take(n, r, acked); content == withFetch && !op.delivered && op.call.MaxWait() > 0 {
			op.leaveWatch(n)
		}
	}
}

func (op *shareOp) addAcks(n *shareNode, req *kmsg.ShareFetchRequest, acked []kafka.SharePartition) {
	for _, p := range acked {
		rp := kmsg.ShareFetchRequestTopicPartition{Partition: p.Index}
		for _, a := range op.call.Acks[p] {
			rp.AcknowledgementBatches = append(rp.AcknowledgementBatches,
				kmsg.ShareFetchRequestTopicPartitionAcknowledgementBatch{FirstOffset: a.First, LastOffset: a.Last, AcknowledgeTypes: a.Types})
		}
		n.add(req, p, rp)
	}
}

// add names a partition in a request, which makes it part of the session.
func (n *shareNode) add(req *kmsg.ShareFetchRequest, p kafka.SharePartition, rp kmsg.ShareFetchRequestTopicPartition) {
	if len(req.Topics) == 0 || req.Topics[len(req.Topics)-1].TopicID != p.TopicID {
		req.Topics = append(req.Topics, kmsg.ShareFetchRequestTopic{TopicID: p.TopicID})
	}
	t := &req.Topics[len(req.Topics)-1]
	t.Partitions, n.has[p] = append(t.Partitions, rp), true
}

// setPartitions makes a request leave the session with exactly the wanted partitions.
func (n *shareNode) setPartitions(req *kmsg.ShareFetchRequest, wanted []kafka.SharePartition) {
	keep := make(map[kafka.SharePartition]bool, len(wanted))
	for _, p := range wanted {
		if keep[p] = true; !n.has[p] {
			n.add(req, p, kmsg.ShareFetchRequestTopicPartition{Partition: p.Index})
		}
	}
	for p := range n.has {
		if !keep[p] {
			req.ForgottenTopicsData = append(req.ForgottenTopicsData, kmsg.ShareFetchRequestForgottenTopicsData{TopicID: p.TopicID, Partitions: []int32{p.Index}})
		}
	}
	n.has, n.fetched, n.failed, n.watch = keep, wanted, false, nil
}

func (op *shareOp) leaveWatch(n *shareNode) {
	req, returned, bell := op.request(n), make(chan struct{}), op.bell
	req.MaxWaitMillis, n.watch = int32(op.call.MaxWait().Milliseconds()), returned
	op.send(n, req, func(r shareReply) {
		if close(returned); r.err == nil { // the next request meets the error again
			r.release()
		}
		select {
		case bell <- struct{}{}:
		default:
		}
	})
}

// take passes a node's results on to the client.
func (op *shareOp) take(n *shareNode, r shareReply, acked []kafka.SharePartition) {
	op.lockMillis = r.resp.AcquisitionLockTimeoutMillis
	op.call.Throttle(time.Duration(r.resp.ThrottleMillis) * time.Millisecond)
	ackErrs, delivered := map[kafka.SharePartition]error{}, false
	for _, t := range r.resp.Topics {
		for i := range t.Partitions {
			rp := &t.Partitions[i]
			p := kafka.SharePartition{TopicID: t.TopicID, Index: rp.Partition}
			ackErrs[p] = shareError(rp.AcknowledgeErrorCode, rp.AcknowledgeErrorMessage)
			if cmp.Or(rp.ErrorCode, rp.AcknowledgeErrorCode) == kerr.NotLeaderForPartition.Code {
				op.s.g.view.suspect(partOf(p), n.link.node)
				op.s.g.view.hint(partOf(p), rp.CurrentLeader.LeaderID, rp.CurrentLeader.LeaderEpoch)
			}
			if rp.ErrorCode != 0 {
				op.errs[p], n.failed = shareError(rp.ErrorCode, rp.ErrorMessage), true
			} else if len(rp.AcquiredRecords) > 0 {
				op.call.Deliver(p, rp, r.release)
				delivered, op.delivered, op.served = true, true, n.link.node
			}
		}
	}
	for _, p := range acked {
		err, listed := ackErrs[p]
		if !listed {
			err = errAckOmitted
		}
		op.call.Result(p).AckErr = err
	}
	if delivered {
		r.flight.handOver()
	} else {
		r.release()
	}
}

// shareError keeps a node's message with its code.
func shareError(code int16, message *string) error {
	if code == 0 || message == nil {
		return kerr.ErrorForCode(code)
	}
	return backend.Errorf(kerr.TypedErrorForCode(code), "%s", *message)
}
