package backup

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/base/dial"
	"github.com/raftsman/raftsman/internal/coordinator/txn"
)

const stateTopic = "__transaction_state"

var errNoHolds = errors.New("the server cannot hold commits back, as only raftsman's nodes do")

// askNodes sends each node its own request, all at once. It returns the responses that came, and
// why the others did not.
func askNodes[R kmsg.Response](ctx context.Context, s *source, nodes []int32, request func() kmsg.Request) (all []R, err error) {
	ctx, cancel := dial.WithTimeout(ctx, askTimeout)
	defer cancel()
	var mu sync.Mutex
	var wg sync.WaitGroup
	for _, node := range nodes {
		wg.Go(func() {
			resp, failed := s.broker(node).Request(ctx, request())
			mu.Lock()
			defer mu.Unlock()
			if failed != nil {
				err = fmt.Errorf("node %d: %w", node, failed)
			} else {
				all = append(all, resp.(R))
			}
		})
	}
	wg.Wait()
	return all, err
}

func (s *source) nodes(ctx context.Context) ([]int32, error) {
	nodes, err := s.adm.ListBrokers(ctx)
	return nodes.NodeIDs(), err
}

// mayHaveTransactions is false if no transaction can have begun so far. It asks all nodes, because
// one may not know of the topic yet.
func (s *source) mayHaveTransactions(ctx context.Context) (may bool, err error) {
	err = retry(ctx, func() error {
		nodes, err := s.nodes(ctx)
		if err != nil {
			return err
		}
		all, err := askNodes[*kmsg.MetadataResponse](ctx, s, nodes, func() kmsg.Request {
			return &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: kmsg.StringPtr(stateTopic)}}}
		})
		if len(all) == 0 {
			return errors.Join(errors.New("no node answers"), err)
		}
		may = slices.ContainsFunc(all, func(resp *kmsg.MetadataResponse) bool {
			return len(resp.Topics) != 1 || resp.Topics[0].ErrorCode != kerr.UnknownTopicOrPartition.Code
		})
		return nil
	})
	if err != nil {
		err = fmt.Errorf("look for the topic %s: %w", stateTopic, err)
	}
	return may, err
}

// withoutCommits calls read while no transaction becomes visible, and returns an error if one may
// have. held is how long producers had to wait at most.
func (s *source) withoutCommits(ctx context.Context, lease time.Duration, read func(context.Context) error) (held time.Duration, err error) {
	coordinators, err := s.leaderships(ctx, stateTopic)
	if err != nil {
		return 0, fmt.Errorf("describe the topic %s: %w", stateTopic, err)
	}
	var nodes []int32
	for p, l := range coordinators {
		if l.node < 0 {
			return 0, fmt.Errorf("%s/%d has no leader", stateTopic, p.index)
		}
		if !slices.Contains(nodes, l.node) {
			nodes = append(nodes, l.node)
		}
	}
	token, began := rand.Text(), time.Now()
	leased, cancel := context.WithTimeout(ctx, lease)
	defer cancel()
	before, err := s.holdCommits(leased, nodes, txn.Hold{Token: token, Lease: lease})
	if err == nil && len(before) < max(len(coordinators), 1) {
		err = errors.New("a transaction coordinator has moved")
	}
	if err == nil {
		err = read(leased)
	}
	after, failed := s.holdCommits(context.WithoutCancel(ctx), nodes, txn.Hold{Token: token})
	switch held = time.Since(began); {
	case err != nil:
		return held, err
	case failed != nil:
		return held, failed
	case !maps.Equal(before, after):
		return held, errors.New("a transaction coordinator has moved, or has committed meanwhile")
	}
	return held, nil
}

// holdCommits returns the answers by partition of the state topic.
func (s *source) holdCommits(ctx context.Context, nodes []int32, h txn.Hold) (map[int32]txn.Quiet, error) {
	all, err := askNodes[*kmsg.ListTransactionsResponse](ctx, s, nodes, func() kmsg.Request {
		req := kmsg.NewPtrListTransactionsRequest()
		h.Set(req)
		return req
	})
	found := make(map[int32]txn.Quiet)
	for _, resp := range all {
		quiets, known := txn.QuietsOf(resp)
		if err := holdError(resp, known); err != nil {
			return nil, err
		}
		for _, q := range quiets {
			found[q.Partition] = q
		}
	}
	return found, err
}

func holdError(resp *kmsg.ListTransactionsResponse, known bool) error {
	switch err := kerr.ErrorForCode(resp.ErrorCode); {
	case errors.Is(err, kerr.ConcurrentTransactions):
		return errors.New("a commit has not reached all of its partitions")
	case err == nil && !known:
		return errNoHolds
	default:
		return err
	}
}

// holdCompaction returns what the leaders among some nodes say. Nodes that fail to answer are left
// out without an error.
func (s *source) holdCompaction(ctx context.Context, nodes []int32, h txn.CompactionHold) (map[txn.PartitionID]txn.Leadership, error) {
	all, _ := askNodes[*kmsg.ListTransactionsResponse](ctx, s, nodes, func() kmsg.Request {
		req := kmsg.NewPtrListTransactionsRequest()
		h.Set(req)
		return req
	})
	found := make(map[txn.PartitionID]txn.Leadership)
	for _, resp := range all {
		led, known := txn.LeadershipsOf(resp)
		if err := holdError(resp, known); err != nil && len(led) == 0 {
			return nil, err
		}
		for _, l := range led {
			if l.Epoch >= found[l.PartitionID].Epoch {
				found[l.PartitionID] = l
			}
		}
	}
	return found, ctx.Err()
}

// holdCompactionEverywhere asks the followers too, which may be elected during the lease.
func (s *source) holdCompactionEverywhere(ctx context.Context, h txn.CompactionHold) (map[txn.PartitionID]txn.Leadership, error) {
	nodes, err := s.nodes(ctx)
	if err != nil {
		return nil, err
	}
	return s.holdCompaction(ctx, nodes, h)
}
