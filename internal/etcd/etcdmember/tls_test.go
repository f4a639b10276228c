package etcdmember

import (
	"log/slog"
	"testing"

	"go.etcd.io/etcd/client/pkg/v3/transport"
	"go.etcd.io/etcd/server/v3/embed"

	"github.com/raftsman/raftsman/internal/bootstrap/enroll"
)

func TestRenewalBetweenReadsOfTheKeyPair(t *testing.T) {
	t.Parallel()
	before, after := enroll.DirOf(t.TempDir()), enroll.DirOf(t.TempDir())
	for _, dir := range []enroll.Dir{before, after} {
		if _, err := enroll.Open(t.Context(), enroll.Options{Dir: dir, Cluster: "test", Node: 1, Bootstrap: true, Logger: slog.New(slog.DiscardHandler)}); err != nil {
			t.Fatal(err)
		}
	}
	cfg := embed.NewConfig()
	(&TLS{KeyPair: before.KeyPair(), CA: before.Bundle(), Name: "etcd"}).Apply(cfg)
	for port, info := range map[string]transport.TLSInfo{"client": cfg.ClientTLSInfo, "peer": cfg.PeerTLSInfo} {
		info.KeyFile = after.KeyPair() // what the second read finds
		if _, err := info.ServerConfig(); err != nil {
			t.Errorf("the %s port: %v", port, err)
		}
	}
}
