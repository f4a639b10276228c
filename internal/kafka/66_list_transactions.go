package kafka

import (
	"context"
	"regexp"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/client/tagged"
	"github.com/raftsman/raftsman/internal/coordinator/txn"
	"github.com/raftsman/raftsman/internal/security/auth"
)

// ListTransactions (key 66) (KIP-664)
//
//	1    a filter by duration (KIP-994)
//	2    a filter by a regular expression for the whole id (KIP-1152)
//
// A node lists the ids that it coordinates: clients ask all nodes. With a txn.Hold the request
// holds commits back for a backup instead, and with a txn.CompactionHold compactions.
var listTransactionsAPI = declaration{
	handler:  background((*controlServer).listTransactions),
	versions: versions(0, 2),
	shape:    mustShape("[s] [8] 8@1+ s@2+"),
	area:     transactionsArea,
	rule:     rule{transaction: auth.Describe, cluster: auth.ClusterAction}, // the latter to hold commits
	audit:    notAudited,
	route:    route{to: ToCustomRoute},
	refusal:  noRefusal,
	confirm:  notForGroups,
	minority: respondsAsUsual,

	responseShape: mustShape("4 2 [s] [{ s 8 s }]"),
	listsAll:      true,
}

// maxIDPattern bounds the work of compiling a client's regular expression.
const maxIDPattern = 4 << 10

func (s *controlServer) listTransactions(ctx context.Context, x *exchange, req *kmsg.ListTransactionsRequest) *kmsg.ListTransactionsResponse {
	resp := kmsg.NewPtrListTransactionsResponse()
	var err error
	compaction, holdsCompaction := txn.CompactionHoldOf(req)
	switch hold, holds := txn.HoldOf(req); {
	case s.opts.Transactions == nil:
		err = x.hasTransactions()
	case holds:
		err = s.holdCommits(ctx, x, hold, resp)
	case holdsCompaction:
		err = s.holdCompaction(ctx, x, compaction, resp)
	default:
		err = s.listMatching(ctx, x, req, resp)
	}
	resp.ErrorCode = x.txnFailed("", err)
	return resp
}

func (s *controlServer) holdCommits(ctx context.Context, x *exchange, hold txn.Hold, resp *kmsg.ListTransactionsResponse) error {
	if err := x.cluster(); err != nil {
		return err
	}
	quiets, err := s.opts.Transactions.HoldCommits(ctx, hold)
	txn.AddQuiets(resp, quiets)
	return err
}

func (s *controlServer) holdCompaction(ctx context.Context, x *exchange, hold txn.CompactionHold, resp *kmsg.ListTransactionsResponse) error {
	if err := x.cluster(); err != nil {
		return err
	}
	txn.AddLeaderships(resp, s.opts.Transactions.HoldCompaction(ctx, hold))
	return nil
}

func (s *controlServer) listMatching(ctx context.Context, x *exchange, req *kmsg.ListTransactionsRequest, resp *kmsg.ListTransactionsResponse) error {
	named, err := idFilter(req.TransactionalIDPattern)
	if err != nil {
		return err
	}
	endListing, err := x.beginListing(ctx)
	if err != nil {
		return err
	}
	defer endListing()
	phases := make(map[txn.Phase]bool)
	for _, name := range req.StateFilters {
		if phase, err := kmsg.ParseTransactionState(name); err == nil && phase.String() == name {
			phases[phase] = true
		} else {
			resp.UnknownStateFilters = append(resp.UnknownStateFilters, name)
		}
	}
	slices.Sort(req.ProducerIDFilters)
	now := s.now().UnixMilli()
	found, covered, err := s.opts.Transactions.ListTransactions(ctx, func(t txn.State) bool {
		_, listed := slices.BinarySearch(req.ProducerIDFilters, t.Producer.ID)
		return (len(req.StateFilters) == 0 || phases[t.Phase]) && (len(req.ProducerIDFilters) == 0 || listed) &&
			(req.DurationFilterMillis < 0 || now-t.Started > req.DurationFilterMillis)
	})
	if tagged.WantTransactionCoverage.In(req) {
		tagged.TransactionCoverage.Set(resp, covered)
	}
	found = slices.DeleteFunc(found, func(t txn.Summary) bool {
		return !named(t.ID) || !x.sees(x.api.rule.transaction, auth.TransactionalID(t.ID))
	})
	slices.SortFunc(found, func(a, b txn.Summary) int { return strings.Compare(a.ID, b.ID) })
	resp.TransactionStates = make([]kmsg.ListTransactionsResponseTransactionState, len(found))
	for i, t := range found {
		resp.TransactionStates[i] = kmsg.ListTransactionsResponseTransactionState{TransactionalID: t.ID, ProducerID: t.ProducerID, TransactionState: t.Phase.String()}
	}
	return err
}

func idFilter(pattern *string) (func(string) bool, error) {
	if pattern == nil || *pattern == "" {
		return func(string) bool { return true }, nil
	}
	if len(*pattern) > maxIDPattern {
		return nil, kerr.InvalidRegularExpression
	}
	re, err := regexp.Compile(*pattern)
	if err != nil {
		return nil, kerr.InvalidRegularExpression
	}
	re.Longest()
	return func(id string) bool {
		at := re.FindStringIndex(id)
		return at != nil && at[0] == 0 && at[1] == len(id)
	}, nil
}
