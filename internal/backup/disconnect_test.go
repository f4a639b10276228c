package backup

import (
	"context"
	"net"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/raftsman/raftsman/internal/base/dial"
	"github.com/raftsman/raftsman/internal/testkit/testcluster"
)

// brittleConn loses the response to the request that brings a shared counter to zero.
type brittleConn struct {
	net.Conn
	left *atomic.Int32
}

func (c brittleConn) Write(p []byte) (int, error) {
	if c.left.Add(-1) == 0 {
		defer c.Close()
	}
	return c.Conn.Write(p)
}

func TestBackupSurvivesTheLossOfAnyResponse(t *testing.T) {
	t.Parallel()
	ctx, c := t.Context(), testcluster.Start(t, 1, nil)
	noError(t, c.Client().ProduceSync(ctx, &kgo.Record{Topic: "orders"}).FirstErr())
	var offsets kadm.Offsets
	offsets.Add(kadm.Offset{Topic: "orders", At: 1})
	noError(t, kadm.NewClient(c.Client()).CommitAllOffsets(ctx, "billing", offsets))
	_, _, err := c.Client(kgo.TransactionalID("p")).ProducerID(ctx)
	noError(t, err)

	for lost := int32(1); ; lost++ {
		left := new(atomic.Int32)
		left.Store(lost)
		client := c.Client(kgo.Dialer(func(ctx context.Context, _, addr string) (net.Conn, error) {
			conn, err := dial.TCP(0)(ctx, addr)
			return brittleConn{conn, left}, err
		}))
		m, err := Create(ctx, tempPlace(t), client, CreateOptions{})
		client.Close()
		if err != nil || len(m.Groups) != 1 || m.Topics[0].Partitions[0].Batches != 1 || !m.Atomicity.Atomic {
			t.Errorf("without response %d: %v; %+v", lost, err, m)
		}
		if left.Load() > 0 {
			return
		}
	}
}
