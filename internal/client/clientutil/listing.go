package clientutil

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/base/pace"
	"github.com/raftsman/raftsman/internal/client/tagged"
)

const (
	// listingPatience is how long an incomplete listing is repeated, so that an election does not fail it.
	listingPatience = 3 * time.Second
	// The time for an attempt doubles from the first limit to the last.
	firstListingLimit = 4 * time.Second
	lastListingLimit  = 32 * time.Second
)

// ListGroups lists the groups in some states, or all. Unlike kadm's, it fails if a part is missing, and then
// returns the other parts too.
func ListGroups(ctx context.Context, client *kgo.Client, states ...string) (kadm.ListedGroups, error) {
	req := kmsg.NewPtrListGroupsRequest()
	req.StatesFilter = states
	return listGroups(ctx, client, req)
}

func listGroups(ctx context.Context, client *kgo.Client, req *kmsg.ListGroupsRequest) (kadm.ListedGroups, error) {
	shards, err := askForGroups(ctx, client, req)
	return groupsIn(shards), err
}

func askForGroups(ctx context.Context, client *kgo.Client, req *kmsg.ListGroupsRequest) ([]kgo.ResponseShard, error) {
	tagged.WantGroupCoverage.Mark(req)
	return listWhole(ctx, client, req, func(resp kmsg.Response, tally *Tally) {
		tally.AddGroups(resp.(*kmsg.ListGroupsResponse))
	})
}

func groupsIn(shards []kgo.ResponseShard) kadm.ListedGroups {
	listed := kadm.ListedGroups{}
	for _, shard := range shards {
		for _, g := range shard.Resp.(*kmsg.ListGroupsResponse).Groups {
			listed[g.Group] = kadm.ListedGroup{Coordinator: shard.Meta.NodeID, Group: g.Group, ProtocolType: g.ProtocolType, State: g.GroupState}
		}
	}
	return listed
}

// listTransactionalIDs returns the sorted ids of some producers in some states. nil is any.
func listTransactionalIDs(ctx context.Context, client *kgo.Client, producers []int64, states []string) ([]string, error) {
	req := kmsg.NewPtrListTransactionsRequest()
	req.ProducerIDFilters = producers
	req.StateFilters = states
	tagged.WantTransactionCoverage.Mark(req)
	shards, err := listWhole(ctx, client, req, func(resp kmsg.Response, tally *Tally) {
		tally.AddTransactions(resp.(*kmsg.ListTransactionsResponse))
	})
	ids := make(map[string]bool)
	for _, shard := range shards {
		for _, t := range shard.Resp.(*kmsg.ListTransactionsResponse).TransactionStates {
			ids[t.TransactionalID] = true
		}
	}
	return slices.Sorted(maps.Keys(ids)), err
}

// listWhole sends a request to all nodes until their responses are whole, and returns those of the last attempt.
func listWhole(ctx context.Context, client *kgo.Client, req kmsg.Request, add func(kmsg.Response, *Tally)) ([]kgo.ResponseShard, error) {
	began := time.Now()
	limit := firstListingLimit
	for {
		responded, err := listOnce(ctx, client, req, add, limit)
		if errors.Is(err, context.DeadlineExceeded) && ctx.Err() == nil { // a node hangs, or has much to list
			limit *= 2
			if limit <= lastListingLimit {
				continue
			}
		}
		_, incomplete := errors.AsType[*IncompleteError](err) // the client has repeated other failures itself
		if !incomplete || time.Since(began) > listingPatience || pace.Sleep(ctx, retryPause) != nil {
			return responded, err
		}
	}
}

// listOnce waits for each node at most for limit, so that one that hangs does not fail a list that the others cover.
func listOnce(ctx context.Context, client *kgo.Client, req kmsg.Request, add func(kmsg.Response, *Tally), limit time.Duration) ([]kgo.ResponseShard, error) {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	var tally Tally
	var responded []kgo.ResponseShard
	for _, shard := range client.RequestSharded(ctx, req) {
		switch {
		case shard.Err == nil:
			add(shard.Resp, &tally)
			responded = append(responded, shard)
		case shard.Meta.NodeID < 0: // the nodes are not known
			tally.Fail(shard.Err)
		default:
			tally.Fail(fmt.Errorf("node %d: %w", shard.Meta.NodeID, shard.Err))
		}
	}
	return responded, tally.Err()
}
