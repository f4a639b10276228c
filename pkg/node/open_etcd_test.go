package node_test

import (
	"context"
	"errors"
	"net"
	"net/http"
	"os"
	"strings"
	"testing"

	"github.com/raftsman/raftsman/internal/base/dial"
	"github.com/raftsman/raftsman/internal/testkit/testetcd"
	"github.com/raftsman/raftsman/pkg/node"
)

const remoteEtcd = "http://192.0.2.1:2379"

// nodeWithRemoteEtcd returns a secured node that reaches etcd at remoteEtcd, with the login of testetcd's Protect.
func nodeWithRemoteEtcd(t *testing.T, etcd *testetcd.Server) *seededNode {
	local := strings.TrimPrefix(etcd.Endpoint(), "http://")
	return seededNodes(t, 1, node.Config{Security: sharedSecrets(t), Etcd: node.Etcd{
		Endpoints: []string{remoteEtcd}, User: "root:secret",
		Dial: func(ctx context.Context, _ string) (net.Conn, error) { return dial.TCP(0)(ctx, local) },
	}})[0]
}

func (s *seededNode) serve() error {
	return node.Serve(s.t.Context(), s.cfg, s.join, (*node.Node).Run)
}

func TestSecuredNodeNeedsCredentialsForARemoteEtcd(t *testing.T) {
	t.Parallel()
	s := nodeWithRemoteEtcd(t, testetcd.Reserve(t))
	s.cfg.Etcd.User = ""
	s.cfg.Insecure = true // it says nothing about etcd
	s.cfg.Etcd.Endpoints = []string{"http://127.0.0.1:2379", remoteEtcd}
	wantRefusal(t, node.Check(t.Context(), s.cfg, s.join), remoteEtcd, "--insecure-etcd")
	wantRefusal(t, s.serve(), remoteEtcd, "--etcd-cert", "--etcd-user", "--insecure-etcd")
	if files, _ := os.ReadDir(s.cfg.DataDir); len(files) > 0 {
		t.Errorf("the refused node has written %v", files)
	}
}

func TestSecuredNodeRefusesALoginThatEtcdIgnores(t *testing.T) {
	t.Parallel()
	etcd := testetcd.Start(t)
	s := nodeWithRemoteEtcd(t, etcd)
	wantRefusal(t, node.Check(t.Context(), s.cfg, s.join), "serves anybody")
	wantRefusal(t, s.serve(), "serves anybody")

	etcd.Protect(t)
	noError(t, node.Check(t.Context(), s.cfg, s.join))
	mistyped := s.cfg
	mistyped.Etcd.User = "root:wrong"
	wantRefusal(t, node.Check(t.Context(), mistyped, s.join), "etcd refuses this node")
	s.start()
	s.clusterID()

	etcd.Stop()
	if err := node.Check(t.Context(), s.cfg, s.join); !errors.Is(err, node.ErrEtcdUnchecked) {
		t.Errorf("while etcd is down: %v", err)
	}
}

func TestFirstSecuredStartRefusesAnOpenEtcdThatComesLate(t *testing.T) {
	t.Parallel()
	etcd := testetcd.Reserve(t)
	s := nodeWithRemoteEtcd(t, etcd)
	ended := make(chan error, 1)
	go func() { ended <- s.serve() }()
	s.await(http.MethodGet, "/readyz", "", "waiting for etcd")
	etcd.Restart(t)
	wantRefusal(t, <-ended, "serves anybody")
}

func TestOpenEtcdStopsNoRestartWhileItIsDown(t *testing.T) {
	t.Parallel()
	etcd := testetcd.Start(t)
	s := nodeWithRemoteEtcd(t, etcd)
	s.cfg.Etcd.User = ""
	s.cfg.InsecureEtcd = true
	s.start()
	id := s.clusterID()
	s.stop()

	s.cfg.InsecureEtcd = false
	wantRefusal(t, s.serve(), "serves anybody")
	etcd.Stop()
	wantRefusal(t, node.Check(t.Context(), s.cfg, s.join), "--insecure-etcd")
	s.start()
	s.wantCluster(id)
	etcd.Restart(t)
	s.await(http.MethodGet, "/nodes", "", "200 OK")
	s.await(http.MethodGet, "/health.json", "", "etcd serves anybody")
}
