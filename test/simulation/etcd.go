//go:build simulation

package simulation

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"sync"
	"time"

	bolt "go.etcd.io/bbolt"
	"go.etcd.io/etcd/client/pkg/v3/types"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/server/v3/config"
	"go.etcd.io/etcd/server/v3/embed"
	"go.etcd.io/etcd/server/v3/etcdserver"
	"go.etcd.io/etcd/server/v3/etcdserver/api/etcdhttp"
	"go.etcd.io/etcd/server/v3/etcdserver/api/v3client"
	"go.etcd.io/etcd/server/v3/etcdserver/api/v3rpc"
	"go.uber.org/zap"
	"google.golang.org/grpc"

	"github.com/raftsman/raftsman/internal/testkit/simnet"
	"github.com/raftsman/raftsman/internal/testkit/simtest"
)

var etcdHosts = []simnet.Host{etcdHost, 231, 232}

// etcd is a real one, with its files on the real disk and its clients on the cluster's network. Its members
// dial each other through package net, so several of them need simtest's network.
type etcd struct {
	*etcdMember // the first, which no fault singles out
	members     []*etcdMember
	client      *clientv3.Client // straight to the first
}

type etcdMember struct {
	at      simnet.Host
	server  *etcdserver.EtcdServer
	grpc    *grpc.Server
	peers   http.Server
	serving sync.WaitGroup
}

func etcdURL(at simnet.Host, port int) types.URLs {
	return types.MustNewURLs([]string{"http://" + at.Addr(port).String()})
}

func etcdConfig(at simnet.Host, dir string, hosts []simnet.Host) config.ServerConfig {
	d := embed.NewConfig()
	cfg := config.ServerConfig{
		Name: fmt.Sprint("etcd", at), DataDir: dir, ClientURLs: etcdURL(at, 2379), PeerURLs: etcdURL(at, 2380),
		InitialPeerURLsMap: types.URLsMap{}, InitialClusterToken: "simulation", NewCluster: true,
		TickMs: 1000, ElectionTicks: 5, InitialElectionTickAdvance: true, PreVote: true, UnsafeNoFsync: true,
		SnapshotCount: d.SnapshotCount, SnapshotCatchUpEntries: d.SnapshotCatchUpEntries, MaxSnapFiles: 2, MaxWALFiles: 2,
		BackendBatchInterval: d.BackendBatchInterval, BackendFreelistType: bolt.FreelistMapType,
		MaxTxnOps: d.MaxTxnOps, MaxRequestBytes: d.MaxRequestBytes, MaxConcurrentStreams: d.MaxConcurrentStreams,
		AuthToken: d.AuthToken, BcryptCost: d.BcryptCost, TokenTTL: d.AuthTokenTTL, V2Deprecation: d.V2DeprecationEffective(),
		CompactionBatchLimit: d.CompactionBatchLimit, CompactionSleepInterval: d.CompactionSleepInterval, WatchProgressNotifyInterval: d.WatchProgressNotifyInterval,
		DowngradeCheckTime: d.DowngradeCheckTime, WarningApplyDuration: time.Hour, WarningUnaryRequestDuration: time.Hour,
		AutoCompactionMode: embed.CompactorModeRevision, AutoCompactionRetention: 1000,
		ServerFeatureGate: d.ServerFeatureGate, Metrics: d.Metrics, Logger: zap.NewNop(),
	}
	for _, h := range hosts {
		cfg.InitialPeerURLsMap[fmt.Sprint("etcd", h)] = etcdURL(h, 2380)
	}
	if cfg.PeerTLSInfo.LocalAddr = at.Addr(0).IP.String(); len(hosts) > 1 {
		cfg.TickMs = 200 // gives etcd's default election timeout
	}
	return cfg
}

func startEtcd(n *simnet.Network, dir string, hosts []simnet.Host, seam ...grpc.ServerOption) (*etcd, error) {
	var all []config.ServerConfig
	for _, at := range hosts {
		all = append(all, etcdConfig(at, filepath.Join(dir, fmt.Sprint(at)), hosts))
	}
	return startEtcdMembers(n, hosts, seam, all...)
}

// clone starts one member from a copy of the first.
func (e *etcd) clone(n *simnet.Network, dir string) (*etcd, error) {
	if err := os.CopyFS(dir, os.DirFS(e.server.Cfg.DataDir)); err != nil {
		return nil, err
	}
	cfg := etcdConfig(etcdHost, dir, etcdHosts[:1])
	if len(e.members) > 1 {
		const nowhere simnet.Host = 239 // it dials the others until it has removed them
		simtest.Network().Power(nowhere, false)
		cfg.ForceNewCluster, cfg.PeerTLSInfo.LocalAddr = true, nowhere.Addr(0).IP.String()
	}
	return startEtcdMembers(n, etcdHosts, nil, cfg)
}

func startEtcdMembers(n *simnet.Network, hosts []simnet.Host, seam []grpc.ServerOption, all ...config.ServerConfig) (*etcd, error) {
	e := new(etcd)
	for i, cfg := range all {
		s, err := etcdserver.NewServer(cfg)
		if err != nil {
			return nil, errors.Join(fmt.Errorf("etcd: %w", err), e.close())
		}
		s.Start()
		m := &etcdMember{at: hosts[i], server: s, grpc: v3rpc.Server(s, nil, nil, seam...)}
		e.members = append(e.members, m)
		if err := m.serve(n, len(all) > 1); err != nil {
			return nil, errors.Join(err, e.close())
		}
	}
	for _, m := range e.members {
		<-m.server.ReadyNotify()
	}
	e.etcdMember, e.client = e.members[0], v3client.New(e.members[0].server)
	return e, nil
}

func (m *etcdMember) serve(n *simnet.Network, hasPeers bool) error {
	clients, err := n.Listen("tcp", m.at.Addr(2379).String())
	if err != nil {
		return err
	}
	m.serving.Go(func() { _ = m.grpc.Serve(clients) }) // a simulated listener fails only when it is closed
	if !hasPeers {
		return nil
	}
	peers, err := simtest.Network().Listen("tcp", m.at.Addr(2380).String())
	if err == nil {
		m.peers.Handler = etcdhttp.NewPeerHandler(zap.NewNop(), m.server)
		m.serving.Go(func() { _ = m.peers.Serve(peers) })
	}
	return err
}

// endpoints ends with the member that no fault singles out.
func (e *etcd) endpoints() (urls []string) {
	for _, m := range e.members {
		urls = append([]string{etcdURL(m.at, 2379).String()}, urls...)
	}
	return urls
}

func (e *etcd) hosts() []simnet.Host { return etcdHosts[:len(e.members)] }

// lead makes a member etcd's leader.
func (m *etcdMember) lead() error {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	return m.server.MoveLeader(ctx, m.server.Lead(), uint64(m.server.MemberID()))
}

func (e *etcd) close() (err error) {
	if e.client != nil {
		_ = e.client.Close() // says only that it is closed
	}
	for _, m := range e.members {
		m.grpc.Stop()
		err = errors.Join(err, m.peers.Close())
		m.server.HardStop()
		m.serving.Wait()
	}
	return err
}
