package cluster

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/raftsman/raftsman/internal/base/jobs"
	"github.com/raftsman/raftsman/internal/testkit/expect"
)

// hangingKV never answers a transaction.
type hangingKV struct{ clientv3.KV }

func (hangingKV) Txn(ctx context.Context) clientv3.Txn { return hangingTxn{ctx} }

type hangingTxn struct{ ctx context.Context }

func (h hangingTxn) If(...clientv3.Cmp) clientv3.Txn  { return h }
func (h hangingTxn) Then(...clientv3.Op) clientv3.Txn { return h }
func (h hangingTxn) Else(...clientv3.Op) clientv3.Txn { return h }
func (h hangingTxn) Commit() (*clientv3.TxnResponse, error) {
	<-h.ctx.Done()
	return nil, h.ctx.Err()
}

func TestOnlyALongWaitCountsAgainstTheNode(t *testing.T) {
	for timeout, failures := range map[time.Duration]int{time.Millisecond: 0, time.Second: 0, 2 * time.Second: 1, time.Minute: 1} {
		synctest.Test(t, func(t *testing.T) {
			board := new(jobs.Board)
			s, err := New(Options{Client: &clientv3.Client{KV: hangingKV{}}, Cluster: "test", Board: board})
			expect.NoError(t, err)
			s.guard = &Meta{}
			s.connected.Store(true)
			ctx, cancel := context.WithTimeout(t.Context(), timeout)
			defer cancel()
			_, err = s.CreateTopic(ctx, "t", 1, 1, nil)
			expect.That(timeout, err, len(board.Failures(jobs.EtcdWrites))).Is(t, timeout, ErrUnavailable, failures)
		})
	}
}
