package cluster

import (
	"errors"
	"strings"
	"sync/atomic"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// etcd's default limits for a transaction are 128 conditions or operations, and 1.5 MiB.
const (
	maxTxnOps   = 120
	maxTxnBytes = 1 << 20
	// maxHalvings leaves 7 operations, or 64 KiB.
	maxHalvings = 4
)

// txnLimits are the size of the transactions into which many changes are packed. No request tells
// etcd's limits, so they are halved when it refuses one. A transaction always takes its first change.
type txnLimits struct{ opsHalved, bytesHalved atomic.Int32 }

// txnSize is a value of txnLimits.
type txnSize struct{ ops, bytes int }

func (l *txnLimits) current() txnSize {
	return txnSize{maxTxnOps >> l.opsHalved.Load(), maxTxnBytes >> l.bytesHalved.Load()}
}

// shrink reports whether err refuses the size of a transaction that was packed by used, and the limits are now smaller.
func (l *txnLimits) shrink(used txnSize, err error) bool {
	halve := func(halved *atomic.Int32, most, limit int) {
		if n := halved.Load(); most>>n == limit && n < maxHalvings {
			halved.CompareAndSwap(n, n+1)
		}
	}
	switch exceededLimit(err) {
	case opsLimit:
		halve(&l.opsHalved, maxTxnOps, used.ops)
	case bytesLimit:
		halve(&l.bytesHalved, maxTxnBytes, used.bytes)
	default:
		return false
	}
	return l.current() != used
}

const opsLimit, bytesLimit = "--max-txn-ops", "--max-request-bytes"

// exceededLimit returns the flag of etcd by which it has refused a request, or "".
func exceededLimit(err error) string {
	switch {
	case errors.Is(err, rpctypes.ErrTooManyOps):
		return opsLimit
	case errors.Is(err, rpctypes.ErrRequestTooLarge), status.Code(err) == codes.ResourceExhausted && strings.Contains(err.Error(), "larger than max"): // from gRPC
		return bytesLimit
	}
	return ""
}
