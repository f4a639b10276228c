package kafka

import (
	"context"
	"net"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/kafka/backend"
	"github.com/raftsman/raftsman/internal/security/auth"
)

// The console leads its connections for all brokers to its own node.
func TestConnectStandsForEveryBroker(t *testing.T) {
	r := newRig(t, nil)
	r.back.brokers = append(r.back.brokers, backend.Broker{ID: 2, Host: "other", Port: 9093})
	inside := func(context.Context, string, string) (net.Conn, error) {
		return r.srv.Connect(auth.Caller{Principal: auth.Anonymous}), nil
	}
	client, err := kgo.NewClient(kgo.SeedBrokers(r.addr), kgo.Dialer(inside))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	if _, err := kmsg.NewPtrDescribeClusterRequest().RequestWith(t.Context(), client.Broker(2)); err != nil {
		t.Error(err)
	}
}
