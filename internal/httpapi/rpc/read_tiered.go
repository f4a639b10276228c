package rpc

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"connectrpc.com/connect"
	"github.com/twmb/franz-go/pkg/kerr"
)

// avoidFor outlasts one attempt at each replica while the store hangs.
const avoidFor = time.Minute

// tiered reports whether the topic may have records in tiered storage.
func (r *reading) tiered() bool {
	info, _ := r.g.backend.Topic(r.topic)
	return strings.EqualFold(info.Config["remote.storage.enable"], "true")
}

// localAt returns the partitions whose positions are certainly on the replicas' disks.
func (r *reading) localAt(ctx context.Context, positions map[int32]int64) (local []int32) {
	// Cancelling a request would close a connection that other callers share.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), adminRetry)
	defer cancel()
	starts, _ := r.g.admin.ListLocalLogStartOffsets(ctx, r.topic) // a partition without a result is left out
	for p, position := range positions {
		if start, ok := starts.Lookup(r.topic, p); ok && start.Err == nil && start.Offset <= position {
			local = append(local, p)
		}
	}
	return local
}

// storeFailed reports whether this node or another could not read a tiered topic's records.
func (r *reading) storeFailed(err error) bool {
	forwarded := connect.IsWireError(err) && strings.Contains(err.Error(), kerr.KafkaStorageError.Error())
	return (forwarded || errors.Is(err, kerr.KafkaStorageError)) && r.tiered()
}

// storeFailures makes one reading try each replica once. An outage of the store hits all nodes, so
// barring them would leave none for the readers of local records.
type storeFailures struct {
	at   map[int32]time.Time // by node
	last error
}

func (f *storeFailures) note(node int32, err error) {
	if f.at == nil {
		f.at = make(map[int32]time.Time)
	}
	f.at[node], f.last = time.Now(), err
}

// untried returns the nodes that have not failed lately.
func (f *storeFailures) untried(nodes []int32) []int32 {
	if f.at == nil {
		return nodes
	}
	return slices.DeleteFunc(slices.Clone(nodes), func(node int32) bool { return time.Since(f.at[node]) < avoidFor })
}
