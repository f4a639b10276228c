// Package localetcd runs a single member of etcd in this process, for clusters that
// live on one machine.
package localetcd

import (
	"context"
	"fmt"
	"net/url"

	"go.etcd.io/etcd/server/v3/embed"
	"go.uber.org/zap"

	"github.com/raftsman/raftsman/internal/cluster/etcdmember"
)

// Start runs a member that serves clients at addr, HOST:PORT, with quick ticks: it
// has no peers to wait for. It returns when the member is ready; the caller closes it.
func Start(ctx context.Context, addr, dir string) (*embed.Etcd, error) {
	return StartTLS(ctx, addr, dir, nil)
}

// StartTLS is Start with both ports secured, unless tls is nil.
func StartTLS(ctx context.Context, addr, dir string, tls *etcdmember.TLS) (*embed.Etcd, error) {
	client := url.URL{Scheme: "http", Host: addr}
	peer := url.URL{Scheme: "http", Host: "127.0.0.1:0"}
	if tls != nil {
		if peer.Scheme = "https"; !tls.Plaintext {
			client.Scheme = "https"
		}
	}
	cfg := embed.NewConfig()
	cfg.Name, cfg.Dir = "dev", dir
	cfg.TickMs, cfg.ElectionMs = 10, 100
	cfg.ListenClientUrls, cfg.AdvertiseClientUrls = []url.URL{client}, []url.URL{client}
	cfg.ListenPeerUrls, cfg.AdvertisePeerUrls = []url.URL{peer}, []url.URL{peer}
	cfg.InitialCluster = cfg.InitialClusterFromName(cfg.Name)
	cfg.ZapLoggerBuilder = embed.NewZapLoggerBuilder(zap.NewNop())
	tls.Apply(cfg)
	e, err := embed.StartEtcd(cfg)
	if err != nil {
		return nil, fmt.Errorf("start etcd on %s: %w", addr, err)
	}
	select {
	case <-e.Server.ReadyNotify():
		return e, nil
	case err := <-e.Err():
		e.Close()
		return nil, fmt.Errorf("start etcd: %w", err)
	case <-ctx.Done():
		e.Close()
		return nil, ctx.Err()
	}
}
