package node_test

import (
	"context"
	"crypto/tls"
	"fmt"
	"log/slog"
	"net/http"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/raftsman/raftsman/internal/base/dial"
	"github.com/raftsman/raftsman/internal/bootstrap/enroll"
	"github.com/raftsman/raftsman/internal/bootstrap/seed"
	"github.com/raftsman/raftsman/internal/client/adminclient"
	"github.com/raftsman/raftsman/internal/etcd/etcdmember"
	"github.com/raftsman/raftsman/internal/storage/vfs"
	"github.com/raftsman/raftsman/internal/testkit/freeport"
	"github.com/raftsman/raftsman/internal/testkit/testetcd"
	"github.com/raftsman/raftsman/internal/testkit/testwait"
	"github.com/raftsman/raftsman/pkg/node"
)

// seededNode runs with the same settings at every start.
type seededNode struct {
	t    *testing.T
	cfg  node.Config
	join node.Join
	stop func()
	made chan *node.Node
}

func noError(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func seededNodes(t *testing.T, count int, cfg node.Config) (nodes []*seededNode) {
	seeds, err := freeport.Addrs(count)
	noError(t, err)
	for i, addr := range seeds {
		addrs, err := freeport.Addrs(4)
		noError(t, err)
		port := func(i int) int { return int(netip.MustParseAddrPort(addrs[i]).Port()) }
		cfg.NodeID, cfg.DataDir, cfg.HTTPAddr, cfg.PeerAddr = int32(i+1), t.TempDir(), addr, addrs[0]
		cfg.Listeners, cfg.WAL.FileSize = []node.KafkaListener{{Name: "default", Addr: addrs[1]}}, 8<<20
		cfg.Logger = slog.New(slog.NewTextHandler(t.Output(), nil)).With("at", i+1)
		nodes = append(nodes, &seededNode{t: t, cfg: cfg, join: node.Join{Seeds: strings.Join(seeds, ","), EtcdClientPort: port(2), EtcdPeerPort: port(3)}})
	}
	return nodes
}

func (s *seededNode) start() {
	ctx, cancel := context.WithCancel(s.t.Context())
	var wg sync.WaitGroup
	s.made, s.stop = make(chan *node.Node, 1), func() { cancel(); wg.Wait() }
	s.t.Cleanup(s.stop)
	wg.Go(func() {
		if err := node.Serve(ctx, s.cfg, s.join, func(n *node.Node, ctx context.Context) error { s.made <- n; return n.Run(ctx) }); err != nil {
			s.t.Errorf("node %d: %v", s.cfg.NodeID, err)
		}
	})
}

func (s *seededNode) wipe() {
	s.stop()
	noError(s.t, os.RemoveAll(s.cfg.DataDir))
}

// await repeats a request as the administrator until the status line or the body has a text.
func (s *seededNode) await(method, path, body, want string) {
	s.t.Helper()
	client := adminclient.Once(dial.TCP(0))
	if s.cfg.Security.JoinSecretFile != "" {
		login := http.Request{Header: make(http.Header)}
		login.SetBasicAuth("admin", s.cfg.Security.AdminPassword)
		client = adminclient.Secured(dial.TCP(0), &tls.Config{InsecureSkipVerify: true}, func() (string, error) { return login.Header.Get("Authorization"), nil })
	}
	defer client.Close()
	testwait.For(s.t, fmt.Sprintf("%q in %s of node %d", want, path, s.cfg.NodeID), func() error {
		resp, err := client.Do(s.t.Context(), adminclient.Request{Method: method, Addr: s.cfg.HTTPAddr, Path: path, Body: []byte(body)}, 1<<20)
		if got := resp.Status + string(resp.Body); !strings.Contains(got, want) {
			return fmt.Errorf("%s, %v", got, err)
		}
		return nil
	})
}

// clusterID waits until the node has started. It is called once for a start.
func (s *seededNode) clusterID() string {
	s.t.Helper()
	s.await("GET", "/startupz", "", "200 OK")
	n := <-s.made
	noError(s.t, n.WaitReady(s.t.Context()))
	return n.ClusterID()
}

func (s *seededNode) wantCluster(id string) {
	s.t.Helper()
	if got := s.clusterID(); got != id {
		s.t.Fatalf("node %d is in cluster %s, want %s", s.cfg.NodeID, got, id)
	}
}

func sharedSecrets(t *testing.T) node.Security {
	s := node.Security{AdminPassword: "given", JoinSecretFile: filepath.Join(t.TempDir(), "join"), GatewaySecretFile: filepath.Join(t.TempDir(), "gateway")}
	noError(t, os.WriteFile(s.JoinSecretFile, []byte("the secret of nodes"), 0o600))
	noError(t, os.WriteFile(s.GatewaySecretFile, []byte("the secret of gateways"), 0o600))
	return s
}

func TestFirstSeedRejoinsWithAnEmptyDisk(t *testing.T) {
	t.Parallel()
	nodes := seededNodes(t, 3, node.Config{Security: sharedSecrets(t)})
	first := nodes[0]
	first.start()
	nodes[1].start()
	first.await("GET", "/readyz", "", "waiting for the seeds: "+nodes[2].cfg.HTTPAddr)
	first.await("GET", "/healthz", "", "200 OK")
	nodes[2].start()
	id := first.clusterID()
	for _, n := range nodes[1:] {
		n.wantCluster(id)
	}
	first.wipe()
	noError(t, os.WriteFile(first.cfg.Security.JoinSecretFile, []byte("a secret that was rotated"), 0o600))
	first.start()
	first.wantCluster(id)
	first.await("GET", "/whoami", "", "User:admin")
}

func TestSeedsCreateNoClusterInAnEmptiedEtcd(t *testing.T) {
	t.Parallel()
	etcd := testetcd.Start(t)
	nodes := seededNodes(t, 2, node.Config{Etcd: node.Etcd{Endpoints: []string{etcd.Endpoint()}}})
	first, second := nodes[0], nodes[1]
	first.start()
	second.start()
	id := first.clusterID()
	second.wantCluster(id)

	emptied := testetcd.Start(t) // which the second node has not noticed
	first.wipe()
	first.cfg.Etcd.Endpoints = []string{emptied.Endpoint()}
	first.start()
	first.await("GET", "/readyz", "", "to hold cluster "+id)
	first.stop()
	second.stop()
	first.start()
	first.await("GET", "/readyz", "", "waiting for the seeds: "+second.cfg.HTTPAddr)
	if resp, err := emptied.Client(t).Get(t.Context(), "/", clientv3.WithPrefix()); err != nil || resp.Count > 0 {
		t.Errorf("etcd has %v, %v", resp, err)
	}
}

func TestSeedsCreateNoClusterBesideAPreparedRestore(t *testing.T) {
	t.Parallel()
	nodes := seededNodes(t, 2, node.Config{Security: sharedSecrets(t)})
	noError(t, (&enroll.Restore{Backup: "last"}).Prepare(nodes[1].cfg.DataDir))
	nodes[0].start()
	nodes[1].start()
	nodes[0].await("GET", "/readyz", "", "name it first in --seeds")
}

func TestEmptySeedsRefuseTheEtcdOfASecuredCluster(t *testing.T) {
	t.Parallel()
	only := seededNodes(t, 1, node.Config{Security: sharedSecrets(t), Etcd: node.Etcd{Endpoints: []string{testetcd.Start(t).Endpoint()}}})[0]
	only.start()
	only.clusterID()
	only.await("POST", enroll.PathRotate, `{"force":true}`, "200 OK")
	only.wipe()
	only.cfg.NodeID = 0
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	if err := node.Serve(ctx, only.cfg, only.join, (*node.Node).Run); err == nil || !strings.Contains(err.Error(), "another --etcd-prefix") {
		t.Errorf("got %v, want a refusal that names the remedy", err)
	}
}

func TestSecretsReplaceCertificatesOfARetiredCA(t *testing.T) {
	t.Parallel()
	secrets := sharedSecrets(t)
	nodes := seededNodes(t, 2, node.Config{Security: secrets, Etcd: node.Etcd{Endpoints: []string{testetcd.Start(t).Endpoint()}}})
	first, away := nodes[0], nodes[1]
	first.start()
	away.start()
	id := first.clusterID()
	away.wantCluster(id)
	away.stop()

	gateway := seed.Gateway{
		Client: seed.Client{Seeds: []string{first.cfg.HTTPAddr}, Cluster: "default", Dial: dial.TCP(0), Secret: seed.Secret(secrets.GatewaySecretFile)},
		Name:   "edge", Hosts: []string{"kafka.example.com"}, Dir: enroll.Dir(t.TempDir()), Logger: first.cfg.Logger,
	}
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	noError(t, gateway.Enroll(ctx))
	if _, err := gateway.Token(ctx, first.cfg.HTTPAddr); err == nil {
		t.Error("the gateway's secret got a join token")
	}

	first.await("POST", enroll.PathRotate, `{"force":true}`, "200 OK")
	first.await("POST", enroll.PathRetire, `{"force":true}`, "200 OK")
	testwait.True(t, "the new certificate", func() bool { return gateway.Ask(ctx)[0].Generation == 3 })
	current, err := seed.FetchCA(ctx, first.cfg.HTTPAddr, secrets.JoinSecretFile)
	noError(t, err)
	noError(t, gateway.Enroll(ctx))
	away.start()
	for _, dir := range []enroll.Dir{gateway.Dir, enroll.DirOf(away.cfg.DataDir)} {
		testwait.True(t, "the new CA in "+dir.Bundle(), func() bool {
			text, _ := os.ReadFile(dir.Bundle())
			return string(text) == string(current)
		})
	}
	away.wantCluster(id)
}

func TestAllSeedsMoveAtOnce(t *testing.T) {
	t.Parallel()
	cfg := node.Config{Security: sharedSecrets(t)}
	nodes := seededNodes(t, 3, cfg)
	for _, n := range nodes {
		n.start()
	}
	id := nodes[0].clusterID()
	for _, n := range nodes {
		testwait.True(t, "three etcd members", func() bool {
			r, err := etcdmember.ReadRecord(vfs.OS, n.cfg.DataDir)
			return err == nil && r != nil && len(r.Endpoints) == 3
		})
	}
	moved := seededNodes(t, 3, cfg)
	for i, n := range nodes {
		n.stop()
		moved[i].cfg.DataDir = n.cfg.DataDir
	}
	for _, n := range moved {
		n.start()
	}
	for _, n := range moved {
		n.wantCluster(id)
		n.await("GET", "/health.json", "", `"state": "healthy"`)
	}
}
