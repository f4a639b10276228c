package node_test

import (
	"context"
	"errors"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/raftsman/raftsman/pkg/node"
)

// wantRefusal checks that err is a *node.ConfigError with all the texts.
func wantRefusal(t *testing.T, err error, texts ...string) {
	t.Helper()
	if _, ok := errors.AsType[*node.ConfigError](err); !ok {
		t.Errorf("got %v, want a refusal with %q", err, texts)
		return
	}
	for _, text := range texts {
		if !strings.Contains(err.Error(), text) {
			t.Errorf("the refusal lacks %q: %v", text, err)
		}
	}
}

func TestNodeBeyondLoopbackIsSecuredOrInsecure(t *testing.T) {
	t.Parallel()
	f := func(flag string, cfg node.Config, j node.Join) {
		t.Helper()
		cfg.DataDir = filepath.Join(t.TempDir(), "data")
		cfg.Listen = func(_, addr string) (net.Listener, error) {
			t.Errorf("the node takes %s", addr)
			return nil, errors.ErrUnsupported
		}
		run := func(*node.Node, context.Context) error { return errors.New("the node runs") }
		wantRefusal(t, node.Check(t.Context(), cfg, j), flag, "--secure", "--insecure")
		wantRefusal(t, node.Serve(t.Context(), cfg, j, run), flag, "--secure", "--insecure")
		if j == (node.Join{}) {
			_, err := node.New(cfg)
			wantRefusal(t, err, flag)
		}
		if _, err := os.Stat(cfg.DataDir); err == nil {
			t.Error("the refused node has made its data directory")
		}

		secured := cfg
		secured.Security.Enabled = true
		noError(t, node.Check(t.Context(), secured, j))
		secured.Security.AllowPlaintext = true
		wantRefusal(t, node.Check(t.Context(), secured, j), flag, "--allow-plaintext", "--insecure")
		secured.Insecure = true
		noError(t, node.Check(t.Context(), secured, j))
		cfg.Insecure = true
		noError(t, node.Check(t.Context(), cfg, j))
	}
	local := []node.KafkaListener{{Name: "default", Addr: "127.0.0.1:9092"}}
	// An etcd on a socket is neither on the network nor tried.
	etcd := node.Etcd{Endpoints: []string{"unix://etcd"}}
	f("--kafka-addr", node.Config{Etcd: etcd, Listeners: []node.KafkaListener{{Name: "default", Addr: "0.0.0.0:9092"}}}, node.Join{})
	f("--kafka-listener more", node.Config{Etcd: etcd, Listeners: append(local, node.KafkaListener{Name: "more", Addr: "192.0.2.1:9093"})}, node.Join{})
	f("--kafka-gateway-addr", node.Config{Etcd: etcd, KafkaGatewayAddr: ":9093"}, node.Join{})
	f("--http-addr", node.Config{Etcd: etcd, HTTPAddr: "[::]:8080"}, node.Join{})
	f("--peer-addr", node.Config{Etcd: etcd, PeerAddr: "[2001:db8::1]:7070"}, node.Join{})
	f("--seeds", node.Config{}, node.Join{Seeds: "192.0.2.1:8080"})
	f("--seeds", node.Config{Etcd: etcd}, node.Join{Seeds: "127.0.0.1:8080,192.0.2.1:8080"})
	f("--seeds", node.Config{Listeners: local, HTTPAddr: "127.0.0.1:8080"}, node.Join{Seeds: "192.0.2.1:8080"})
	f("--join", node.Config{}, node.Join{Via: "192.0.2.1:8080"})
	f("--discover", node.Config{Listeners: local, HTTPAddr: "127.0.0.1:8080", PeerAddr: "127.0.0.1:7070"}, node.Join{Discover: true, Bootstrap: true})
	f("--discoverable", node.Config{Etcd: etcd}, node.Join{Discoverable: true})
}

func TestNodeOnLoopbackNeedsNoSetting(t *testing.T) {
	t.Parallel()
	f := func(cfg node.Config, j node.Join) {
		t.Helper()
		cfg.DataDir = t.TempDir()
		noError(t, node.Check(t.Context(), cfg, j))
	}
	f(node.Config{}, node.Join{})
	f(node.Config{HTTPAddr: "localhost:8080", PeerAddr: "[::1]:7070", KafkaGatewayAddr: "127.0.0.2:9093"}, node.Join{})
	f(node.Config{PeerAdvertise: "192.0.2.1:7070"}, node.Join{})
	f(node.Config{}, node.Join{Seeds: "127.0.0.1:8080,127.0.0.2:8080"})
	f(node.Config{}, node.Join{Via: "localhost:8080"})
}

func TestDataDirectoryPutsTheNodeOnItsNetwork(t *testing.T) {
	t.Parallel()
	cfg := node.Config{DataDir: t.TempDir()}
	record := `{"state":"open","cluster":"default","own_etcd":true,"endpoints":["http://192.0.2.1:2379"],"host":"192.0.2.1"}`
	noError(t, os.WriteFile(filepath.Join(cfg.DataDir, "membership.json"), []byte(record), 0o600))
	wantRefusal(t, node.Check(t.Context(), cfg, node.Join{}), "--data-dir", "--insecure")
}

func TestPlaintextListenerWithLaxACLsNeedsInsecure(t *testing.T) {
	t.Parallel()
	for flag, lax := range map[string]node.Security{"--acl-allow-unnamed": {ACLAllowUnnamed: true}, "--acl-report-only": {ACLReportOnly: true}} {
		lax.Enabled = true
		cfg := node.Config{DataDir: t.TempDir(), Security: lax}
		cfg.Listeners = []node.KafkaListener{{Name: "legacy", Addr: "192.0.2.1:9094", Security: node.ListenerPlaintext}}
		wantRefusal(t, cfg.Validate(), flag, "--insecure")
		cfg.Insecure = true
		noError(t, cfg.Validate())
		cfg.Insecure = false
		cfg.Listeners[0].Security = node.ListenerSASLPlaintext
		noError(t, cfg.Validate())
	}
}
