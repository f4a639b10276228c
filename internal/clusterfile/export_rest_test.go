package clusterfile

import (
	"context"
	"maps"
	"net"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/raftsman/raftsman/internal/testkit/expect"
)

func TestExportDoesNotWaitForABrokerThatHangs(t *testing.T) {
	t.Parallel()
	hang := func(ctx context.Context, _, _ string) (net.Conn, error) {
		<-ctx.Done()
		return nil, ctx.Err()
	}
	client, err := kgo.NewClient(kgo.SeedBrokers("hung.invalid:9092"), kgo.Dialer(hang))
	expect.NoError(t, err)
	defer client.Close()
	ctx, cancel := context.WithTimeout(t.Context(), 4*restTimeout)
	defer cancel()
	s := newState()
	expect.NoError(t, (&Cluster{Client: client}).accountForRest(ctx, s))
	expect.That(slices.Collect(maps.Keys(s.open))).Is(t, []string{"unknown"})
}
