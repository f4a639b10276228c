package node_test

import (
	"context"
	"errors"
	"log/slog"
	"testing"

	"github.com/raftsman/raftsman/internal/testkit/freeport"
	"github.com/raftsman/raftsman/pkg/node"
)

// withoutEtcd returns a node that can never become ready.
func withoutEtcd(t *testing.T) *node.Node {
	cfg := node.Config{
		DataDir: t.TempDir(), Listeners: []node.KafkaListener{{Name: "default", Addr: "127.0.0.1:0"}},
		HTTPAddr: "127.0.0.1:0", PeerAddr: "127.0.0.1:0", Logger: slog.New(slog.DiscardHandler),
	}
	var err error
	if cfg.Etcd.Endpoints, err = freeport.Addrs(1); err != nil {
		t.Fatal(err)
	}
	n, err := node.New(cfg)
	if err != nil {
		t.Fatal(err)
	}
	return n
}

func TestWaitReadyEndsWithRun(t *testing.T) {
	t.Parallel()
	n := withoutEtcd(t)
	ctx, stop := context.WithCancel(t.Context())
	done := make(chan error, 1)
	go func() { done <- n.Run(ctx) }()

	if err := n.WaitReady(canceled(t)); !errors.Is(err, context.Canceled) {
		t.Errorf("with a canceled context: %v", err)
	}
	stop()
	got, ended := n.WaitReady(t.Context()), <-done
	if ended == nil {
		ended = node.ErrStopped
	}
	if !errors.Is(got, ended) {
		t.Errorf("WaitReady returned %v, want %v", got, ended)
	}
}

func canceled(t *testing.T) context.Context {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	return ctx
}
