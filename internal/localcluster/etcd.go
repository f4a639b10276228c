package localcluster

import (
	"bytes"
	"context"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"sync"
	"time"

	"go.etcd.io/etcd/server/v3/embed"

	"github.com/raftsman/raftsman/internal/base/pace"
	"github.com/raftsman/raftsman/internal/etcd/etcdmember"
	"github.com/raftsman/raftsman/internal/etcd/localetcd"
)

// runEtcd starts etcd, and supervises it until stop if it uses TLS.
func (c *Cluster) runEtcd(ctx context.Context, tls *etcdmember.TLS) (etcd *embed.Etcd, stop func(), err error) {
	etcd, err = c.startEtcd(ctx, tls)
	if err != nil {
		return nil, nil, err
	}
	if tls == nil {
		return etcd, etcd.Close, nil
	}
	return etcd, c.superviseEtcd(ctx, etcd, tls), nil
}

// superviseEtcd restarts etcd when the trusted CAs have changed, which it reads only at its start,
// and when its listener has failed.
func (c *Cluster) superviseEtcd(ctx context.Context, etcd *embed.Etcd, tls *etcdmember.TLS) (stop func()) {
	trusted, _ := os.ReadFile(tls.CA) // etcd has just read it
	ctx, cancel := context.WithCancel(context.WithoutCancel(ctx))
	var watcher sync.WaitGroup
	watcher.Go(func() {
		for pace.Sleep(ctx, 200*time.Millisecond) == nil {
			now, err := os.ReadFile(tls.CA)
			select {
			case err := <-etcd.Err():
				c.log.Warn("restarting etcd, because its listener failed", "err", err)
			default:
				if err != nil || bytes.Equal(now, trusted) {
					continue
				}
			}
			trusted = now
			etcd.Close()
			if etcd, err = c.startEtcd(ctx, tls); err != nil {
				c.log.Error("etcd did not restart", "do", "restart the cluster", "err", err)
				return
			}
		}
		etcd.Close()
	})
	return func() { cancel(); watcher.Wait() }
}

func (c *Cluster) startEtcd(ctx context.Context, tls *etcdmember.TLS) (*embed.Etcd, error) {
	addr := c.Etcd.Listen
	if c.opts.EtcdPort != 0 {
		if ln, err := net.Listen("tcp", addr); err != nil {
			return nil, &PortError{"etcd", fmt.Errorf("can't listen on %s for etcd: %w", addr, err)}
		} else if err := ln.Close(); err != nil {
			return nil, err
		}
	}
	return localetcd.Start(ctx, addr, filepath.Join(c.opts.Dir, "etcd"), localetcd.Options{TLS: tls, Disposable: c.opts.Disposable})
}
