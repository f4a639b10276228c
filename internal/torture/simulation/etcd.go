//go:build simulation

package simulation

import (
	"fmt"
	"net"
	"time"

	bolt "go.etcd.io/bbolt"
	"go.etcd.io/etcd/client/pkg/v3/types"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/server/v3/config"
	"go.etcd.io/etcd/server/v3/embed"
	"go.etcd.io/etcd/server/v3/etcdserver"
	"go.etcd.io/etcd/server/v3/etcdserver/api/v3client"
	"go.etcd.io/etcd/server/v3/etcdserver/api/v3rpc"
	"go.uber.org/zap"
	"google.golang.org/grpc"

	"github.com/raftsman/raftsman/internal/testkit/simnet"
)

const etcdAddr = "10.0.0.0:2379"

// etcd is a real one, with its files on the real disk and its clients on the
// simulated network.
type etcd struct {
	server *etcdserver.EtcdServer
	grpc   *grpc.Server
	served chan error
	client *clientv3.Client // straight to the server
}

func startEtcd(n *simnet.Network, dir string) (*etcd, error) {
	url := types.MustNewURLs([]string{"http://" + etcdAddr})
	d := embed.NewConfig()
	s, err := etcdserver.NewServer(config.ServerConfig{
		Name: "etcd", DataDir: dir, ClientURLs: url, PeerURLs: url, InitialPeerURLsMap: types.URLsMap{"etcd": url}, InitialClusterToken: "simulation", NewCluster: true,
		TickMs: 1000, ElectionTicks: 5, InitialElectionTickAdvance: true, PreVote: true, UnsafeNoFsync: true,
		SnapshotCount: d.SnapshotCount, SnapshotCatchUpEntries: d.SnapshotCatchUpEntries, MaxSnapFiles: 2, MaxWALFiles: 2,
		BackendBatchInterval: d.BackendBatchInterval, BackendFreelistType: bolt.FreelistMapType,
		MaxTxnOps: d.MaxTxnOps, MaxRequestBytes: d.MaxRequestBytes, MaxConcurrentStreams: d.MaxConcurrentStreams,
		AuthToken: d.AuthToken, BcryptCost: d.BcryptCost, TokenTTL: d.AuthTokenTTL, V2Deprecation: d.V2DeprecationEffective(),
		CompactionBatchLimit: d.CompactionBatchLimit, CompactionSleepInterval: d.CompactionSleepInterval, WatchProgressNotifyInterval: d.WatchProgressNotifyInterval,
		DowngradeCheckTime: d.DowngradeCheckTime, WarningApplyDuration: time.Hour, WarningUnaryRequestDuration: time.Hour,
		AutoCompactionMode: embed.CompactorModeRevision, AutoCompactionRetention: 1000,
		ServerFeatureGate: d.ServerFeatureGate, Metrics: d.Metrics, Logger: zap.NewNop(),
	})
	if err != nil {
		return nil, fmt.Errorf("etcd: %w", err)
	}
	s.Start()
	ln, err := n.Listen("tcp", etcdAddr)
	if err != nil {
		s.Stop()
		return nil, err
	}
	e := &etcd{server: s, grpc: v3rpc.Server(s, nil, nil), served: make(chan error, 1), client: v3client.New(s)}
	go func(ln net.Listener) { e.served <- e.grpc.Serve(ln) }(ln)
	<-s.ReadyNotify()
	return e, nil
}

func (e *etcd) close() error {
	e.grpc.Stop()
	err := <-e.served
	_ = e.client.Close() // says only that it is closed
	e.server.Stop()
	return err
}
