package election_test

import (
	"context"
	"fmt"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"

	"github.com/raftsman/raftsman/internal/testkit/expect"
	"github.com/raftsman/raftsman/internal/testkit/testetcd"
	"github.com/raftsman/raftsman/internal/testkit/testwait"
	"github.com/raftsman/raftsman/pkg/election"
)

// TestDocumentedClientSettings uses a plain client as the package's documentation describes it.
func TestDocumentedClientSettings(t *testing.T) {
	t.Parallel()
	const ttl = election.DefaultTTL
	for _, frozen := range []bool{false, true} {
		t.Run(fmt.Sprint("frozen=", frozen), func(t *testing.T) {
			servers := testetcd.StartCluster(t, 3)
			bad, others := testetcd.Choose(servers, true)
			c, err := clientv3.New(clientv3.Config{
				Endpoints: []string{bad.Endpoint()}, DialKeepAliveTime: ttl / 3, DialKeepAliveTimeout: ttl / 3, Logger: zap.NewNop(),
			})
			expect.NoError(t, err)
			t.Cleanup(func() { c.Close() })
			began := make(chan struct{}, 1)
			c.Watcher = watching{c.Watcher, began}
			s := session(t, c, election.SessionConfig{TTL: ttl})
			l := campaign(t, s, "a")
			<-began // so the watch is on the member that fails
			c.SetEndpoints(bad.Endpoint(), others[0].Endpoint(), others[1].Endpoint())

			if bad.Isolate(others...); frozen {
				bad.Freeze()
			}
			before := s.Deadline()
			testwait.True(t, "renewals", func() bool { return s.Deadline().Sub(before) > ttl || !s.Valid() })
			expect.NoError(t, l.Err())
			testwait.For(t, "a repeated request", func() error {
				ctx, cancel := context.WithTimeout(t.Context(), time.Second)
				defer cancel()
				_, err := c.Delete(ctx, l.Token.Key)
				return err
			})
			ends(t, l.Context().Done(), l.Err, election.ErrKeyLost)
		})
	}
}
