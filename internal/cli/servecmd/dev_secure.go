package servecmd

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"github.com/raftsman/raftsman/internal/auth/access"
	"github.com/raftsman/raftsman/internal/cluster/etcdmember"
	"github.com/raftsman/raftsman/internal/pace"
	"github.com/raftsman/raftsman/internal/pki"
	"github.com/raftsman/raftsman/internal/pki/enroll"
	"github.com/raftsman/raftsman/internal/profile"
)

const devCluster = "default"

func nodeDir(dir string, i int) string { return filepath.Join(dir, fmt.Sprintf("node-%d", i+1)) }

// certify creates the CA in the first node's directory, and gives every node a certificate, as
// join tokens would. It returns the TLS of etcd, which uses the first node's certificate, or nil.
func (d *devFlags) certify(ctx context.Context, dir string, log *slog.Logger) (*etcdmember.TLS, error) {
	first := enroll.DirOf(nodeDir(dir, 0))
	if d.security.Enabled = d.security.Enabled || first.RequiresSecurity(); !d.security.Enabled {
		return nil, nil
	}
	d.security.ClientDir, d.security.EtcdUsesNodeCerts = filepath.Join(dir, "client"), true
	hosts := []string{"localhost", "127.0.0.1"}
	if d.advertise(d.etcdPort, 0) != "" {
		hosts = append(hosts, d.host)
	}
	if _, err := enroll.Open(ctx, enroll.Options{Dir: first, Cluster: devCluster, Node: 1, Hosts: hosts, Bootstrap: true, Logger: log}); err != nil {
		return nil, err
	}
	authority, err := first.Authority()
	if err == nil && authority == nil {
		err = fmt.Errorf("%s lacks the CA's key: restore it, or use another --data-dir", first)
	}
	for i := 1; i < d.nodes && err == nil; i++ {
		err = enroll.DirOf(nodeDir(dir, i)).IssueLocally(authority, int32(i+1), hosts)
	}
	return &etcdmember.TLS{
		KeyPair: first.KeyPair(), CA: first.Bundle(), Name: pki.EtcdName(devCluster), Plaintext: d.security.AllowPlaintext,
		Admit: access.NewEtcdGuard(first.Path("deny"), devCluster, nil).Admit,
	}, err
}

// runEtcd starts etcd. Until stop it restarts it whenever the trusted CAs have changed, which etcd
// reads only at its start.
func (d *devFlags) runEtcd(ctx context.Context, dir string, tls *etcdmember.TLS, log *slog.Logger) (stop func(), err error) {
	etcd, err := d.startEtcd(ctx, dir, tls)
	if err != nil {
		return nil, err
	}
	if tls == nil {
		return etcd.Close, nil
	}
	trusted, _ := os.ReadFile(tls.CA) // etcd has just read it
	ctx, cancel := context.WithCancel(context.WithoutCancel(ctx))
	var watcher sync.WaitGroup
	watcher.Go(func() {
		for pace.Sleep(ctx, 200*time.Millisecond) == nil {
			now, err := os.ReadFile(tls.CA)
			if err != nil || bytes.Equal(now, trusted) {
				continue
			}
			trusted = now
			etcd.Close()
			if etcd, err = d.startEtcd(ctx, dir, tls); err != nil {
				log.Error("etcd did not restart with the new CAs", "do", "restart raftsman dev", "err", err)
				return
			}
		}
		etcd.Close()
	})
	return func() { cancel(); watcher.Wait() }, nil
}

// writeProfile gives the client settings this run's addresses, and returns the profile's name. It
// is empty without security, or if the settings were moved away.
func (d *devFlags) writeProfile() (string, error) {
	if !d.security.Enabled {
		return "", nil
	}
	name := filepath.Join(d.security.ClientDir, profile.FileName)
	p, err := profile.Read(name)
	if errors.Is(err, os.ErrNotExist) {
		return "", nil
	} else if err != nil {
		return "", err
	}
	reachable := *d
	if d.advertise(d.kafkaPort, 0) == "" {
		reachable.host = "127.0.0.1"
	}
	p.Brokers, p.HTTP = strings.Split(reachable.list(d.kafkaPort), ","), strings.Split(reachable.list(d.httpPort), ",")
	p.EtcdEndpoints = []string{"https://" + reachable.addr(d.etcdPort, 0)}
	return name, p.WriteDir(d.security.ClientDir)
}
