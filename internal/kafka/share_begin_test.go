package kafka

import (
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/kafka/backend"
)

// lateShares begins the second partition at the third attempt. The first attempt fails.
type lateShares struct {
	endlessShares
	begins atomic.Int32
}

func (l *lateShares) Begin(backend.Partition, string) (bool, error) {
	n := l.begins.Add(1)
	if n == 2 {
		return false, kerr.NotLeaderForPartition
	}
	return n != 3, nil
}

func TestShareFetchBeginsPartitionsThatItDoesNotRead(t *testing.T) {
	for name, limit := range map[string]func(*kmsg.ShareFetchRequest, *lateShares){
		"records":    func(req *kmsg.ShareFetchRequest, _ *lateShares) { req.MaxRecords = 1 },
		"bytes":      func(req *kmsg.ShareFetchRequest, _ *lateShares) { req.MaxBytes = 1 },
		"alone":      func(_ *kmsg.ShareFetchRequest, l *lateShares) { l.alone.Store(true) },
		"no records": func(req *kmsg.ShareFetchRequest, _ *lateShares) { req.MaxRecords = 0 },
	} {
		t.Run(name, func(t *testing.T) {
			shares := new(lateShares)
			r := newRig(t, func(o *Options) { shares.serve(o); o.Shares = shares })
			r.back.mustCreate("t", 2)
			c, req := r.dial(), shareFetchReq("m", 0, topicID(r, "t"), 0, 1)
			limit(req, shares)
			wantCode(t, "the second partition", c.shareFetch(req).Topics[0].Partitions[1].ErrorCode, kerr.NotLeaderForPartition)
			for _, want := range []int32{3, 4, 4} {
				req.ShareSessionEpoch, req.Topics = req.ShareSessionEpoch+1, nil
				if c.shareFetch(req); shares.begins.Load() != want {
					t.Fatalf("%d attempts to begin, want %d", shares.begins.Load(), want)
				}
			}
		})
	}
}
