package kafka

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/coordinator/txn"
	"github.com/raftsman/raftsman/internal/kafka/backend"
	"github.com/raftsman/raftsman/internal/security/auth"
)

// Administrators reset offsets, remove group members and abort transactions with the APIs that
// consumers and producers use all the time. This file tells the two uses apart for the audit log.

// administrative reports whether the response to a request goes to exchange.audit.
func administrative(a *api, request kmsg.Request) bool {
	switch req := request.(type) {
	case *kmsg.OffsetCommitRequest:
		return req.Generation < 0 // not from a member
	case *kmsg.LeaveGroupRequest:
		return true
	}
	return a.rule.changes
}

// commitSeriesGap is the longest pause within a commitSeries.
const commitSeriesGap = 10 * time.Minute

// commitSeries recognises a consumer that assigns its own partitions. Its commits look like
// resets, but it keeps sending them for one group on one connection.
type commitSeries struct {
	mu    sync.Mutex
	group string
	last  time.Time
}

// continues notes a commit, and reports whether it follows another one.
func (s *commitSeries) continues(group string, now time.Time) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	follows := s.group == group && now.Sub(s.last) < commitSeriesGap
	s.group, s.last = group, now
	return follows
}

func (x *exchange) auditGroups(response kmsg.Response, note auditNote) bool {
	switch req := x.change.(type) {
	case *kmsg.OffsetCommitRequest:
		x.auditCommit(req, response.(*kmsg.OffsetCommitResponse), note)
	case *kmsg.LeaveGroupRequest:
		resp := response.(*kmsg.LeaveGroupResponse)
		for i, m := range req.Members[:min(len(req.Members), len(resp.Members))] {
			if m.MemberID == "" && m.InstanceID != nil { // a member would know its id
				note(auth.Group(req.Group), resp.Members[i].ErrorCode, "remove instance %s", *m.InstanceID)
			} else if m.Reason != nil && strings.Contains(*m.Reason, "admin") { // the default of Kafka's admin client
				note(auth.Group(req.Group), resp.Members[i].ErrorCode, "remove member %s", m.MemberID)
			}
		}
	default:
		return false
	}
	return true
}

// auditCommit records the offsets that were stored. The response is in the order of the request.
func (x *exchange) auditCommit(req *kmsg.OffsetCommitRequest, resp *kmsg.OffsetCommitResponse, note auditNote) {
	first := true
	for i, t := range resp.Topics {
		for j, p := range t.Partitions {
			if p.ErrorCode != 0 {
				continue
			}
			if first && x.conn.commits.continues(req.Group, x.started) {
				x.conn.srv.opts.Gate.ChangedRoutinely(x.caller, x.api.name, auth.Group(req.Group))
				return
			}
			first = false
			note(auth.Group(req.Group), 0, "%s/%d=%d", t.Topic, p.Partition, req.Topics[i].Partitions[j].Offset)
		}
	}
}

// initAudited initialises a transactional id, and records it if that fences another producer.
func (s *controlServer) initAudited(ctx context.Context, x *exchange, by backend.Transactor, timeout time.Duration) (txn.Producer, error) {
	if s.opts.Gate == nil {
		return s.opts.Transactions.InitTransactions(ctx, by, timeout)
	}
	before, describeErr := s.opts.Transactions.DescribeTransaction(ctx, by.ID)
	p, err := s.opts.Transactions.InitTransactions(ctx, by, timeout)
	switch id := auth.TransactionalID(by.ID); {
	case describeErr == nil && before.Phase == txn.Ongoing:
		outcome := err
		if errors.Is(err, kerr.ConcurrentTransactions) { // the abort is decided, and its markers are being written
			outcome = nil
		}
		x.changed(id, fmt.Sprintf("abort the transaction of producer %d", before.Producer.ID), outcome)
	case err == nil && (describeErr != nil || before.Known()):
		s.opts.Gate.ChangedRoutinely(x.caller, x.api.name, id)
	}
	return p, err
}
