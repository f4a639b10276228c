// Package localetcd runs a single member of etcd in this process, for clusters that
// live on one machine.
package localetcd

import (
	"context"
	"fmt"
	"log/slog"
	"net/url"
	"os"
	"path/filepath"

	"go.etcd.io/bbolt"
	"go.etcd.io/etcd/server/v3/embed"
	"go.etcd.io/etcd/server/v3/storage/datadir"

	"github.com/raftsman/raftsman/internal/etcd/etcdmember"
)

// Options of a member.
type Options struct {
	// TLS secures the client port, unless it is nil.
	TLS *etcdmember.TLS
	// Disposable is for data that ends with the process: it is never synced, and its files start small.
	Disposable bool
}

// Start runs a member that serves clients at addr, HOST:PORT, with quick ticks: it
// has no peers to wait for. It returns when the member is ready; the caller closes it.
func Start(ctx context.Context, addr, dir string, opts Options) (*embed.Etcd, error) {
	tls := opts.TLS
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
	cfg.ListenPeerUrls, cfg.AdvertisePeerUrls = nil, []url.URL{peer} // it never has peers
	cfg.InitialCluster = cfg.InitialClusterFromName(cfg.Name)
	cfg.ZapLoggerBuilder = embed.NewZapLoggerBuilder(etcdmember.NewLog(slog.New(slog.DiscardHandler), nil))
	etcdmember.RefuseWebPages(cfg)
	tls.Apply(cfg)
	if opts.Disposable {
		cfg.UnsafeNoFsync = true
		if err := createDatabase(datadir.ToBackendFileName(dir)); err != nil {
			return nil, fmt.Errorf("create etcd's database: %w", err)
		}
	}
	if err := etcdmember.HoldSoleVersion(dir); err != nil {
		return nil, err
	}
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

// createDatabase creates an empty database with room for 1 MiB, unless there is one. bbolt extends
// a file that has no room by 16 MiB.
func createDatabase(name string) error {
	if _, err := os.Stat(name); err == nil {
		return nil
	}
	if err := os.MkdirAll(filepath.Dir(name), 0o700); err != nil {
		return err
	}
	db, err := bbolt.Open(name, 0o600, nil)
	if err != nil {
		return err
	}
	if err := db.Close(); err != nil {
		return err
	}
	return os.Truncate(name, 1<<20)
}
