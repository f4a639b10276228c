package rpc_test

import (
	"testing"

	"connectrpc.com/connect"

	v1 "github.com/raftsman/raftsman/api/raftsman/v1"
	"github.com/raftsman/raftsman/internal/testkit/testcluster"
	"github.com/raftsman/raftsman/internal/testkit/testwait"
	"github.com/raftsman/raftsman/pkg/node"
)

// TestTopicsThoughAnswersAreLost: a topic is created and deleted once, and said to be,
// though the other node's answers are lost and its connections break.
func TestTopicsThoughAnswersAreLost(t *testing.T) {
	t.Parallel()
	relays := make(map[int32]*testcluster.Relay)
	c := testcluster.Start(t, 2, func(cfg *node.Config) {
		r, err := testcluster.NewRelay(cfg.Listeners[0].Addr)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(r.Close)
		relays[cfg.NodeID], cfg.Listeners[0].Advertise = r, r.Addr()
	})
	cl := dial(t, c.Member(1).Node.HTTPAddr())
	s, err := cl.GetStatus(t.Context(), connect.NewRequest(&v1.GetStatusRequest{}))
	if err != nil {
		t.Fatal(err)
	}
	winner := s.Msg.Winner // Kafka clients send it what changes topics
	cl = dial(t, c.Member(3-winner).Node.HTTPAddr())
	through := func(what string, ask func() error) {
		t.Helper()
		r := relays[winner]
		before := r.Swallowed()
		r.Turn(testcluster.Open, testcluster.Swallow, 0)
		done := make(chan error, 1)
		go func() { done <- ask() }()
		testwait.True(t, what+": an answer, or one that is lost", func() bool { return len(done) > 0 || r.Swallowed() > before })
		r.Turn(testcluster.Open, testcluster.Open, 0)
		r.Drop()
		if err := <-done; err != nil {
			t.Errorf("%s: %v", what, err)
		}
	}
	create := func(dry bool) error {
		_, err := cl.CreateTopic(t.Context(), connect.NewRequest(&v1.CreateTopicRequest{Name: "orders", ValidateOnly: dry}))
		return err
	}
	if err := create(true); err != nil { // whoever connects for it has done so now
		t.Fatal(err)
	}
	through("create", func() error { return create(false) })
	through("delete", func() error {
		_, err := cl.DeleteTopic(t.Context(), connect.NewRequest(&v1.DeleteTopicRequest{Name: "orders"}))
		return err
	})
}
