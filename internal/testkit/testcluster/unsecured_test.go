package testcluster

import (
	"context"
	"errors"
	"fmt"
	"os"
	"testing"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/testkit/testwait"
	"github.com/raftsman/raftsman/pkg/node"
)

var (
	securityOn  = node.Security{Enabled: true}
	securityOff = node.Security{Enabled: true, AllowPlaintext: true, ACLReportOnly: true}
)

// mixed is a cluster of three in which each node has its own security settings.
type mixed struct {
	secured
	modes map[int32]node.Security
}

func startMixed(t *testing.T, all node.Security) *mixed {
	m := &mixed{modes: map[int32]node.Security{1: all, 2: all, 3: all}}
	m.Cluster = Start(t, 3, func(cfg *node.Config) {
		if cfg.Security = m.modes[cfg.NodeID]; cfg.Security.Enabled {
			cfg.Security.Bootstrap = cfg.NodeID == 1
			m.certify(t, cfg)
		}
	})
	return m
}

func (m *mixed) restartAs(mode node.Security, ids ...int32) {
	m.t.Helper()
	for _, id := range ids {
		m.Stop(id)
		m.modes[id] = mode
		m.Restart(id)
	}
}

// awaitRefusal waits for a node to end because it has no certificate.
func (m *mixed) awaitRefusal(id int32) {
	m.t.Helper()
	ctx, cancel := context.WithTimeout(m.t.Context(), startLimit)
	defer cancel()
	member := m.Member(id)
	select {
	case err := <-member.done:
		member.cancel()
		if member.cancel = nil; !errors.Is(err, cluster.ErrUnsecured) {
			m.t.Fatalf("node %d ended with %v", id, err)
		}
	case <-ctx.Done():
		m.t.Fatalf("node %d runs without a certificate", id)
	}
}

// wantStartRefused starts a node, which must end without becoming ready.
func (m *mixed) wantStartRefused(id int32) {
	m.t.Helper()
	m.launch(id)
	if m.Member(id).Node.WaitReady(m.t.Context()) == nil {
		m.t.Fatalf("node %d became ready without a certificate", id)
	}
	m.awaitRefusal(id)
}

// awaitRecord waits until etcd says whether security is enforced.
func (m *mixed) awaitRecord(enforced bool) {
	m.t.Helper()
	etcd := m.Etcd.Client(m.t)
	testwait.For(m.t, "the record in etcd", func() error {
		resp, err := etcd.Get(m.t.Context(), "/raftsman/test/security-enforced")
		if err == nil && (resp.Count == 0 || string(resp.Kvs[0].Value) != fmt.Sprint(enforced)) {
			return fmt.Errorf("got %v, want %v", resp.Kvs, enforced)
		}
		return err
	})
}

func TestEmptyDiskDoesNotOpenSecuredCluster(t *testing.T) {
	t.Parallel()
	m := startMixed(t, securityOn)
	m.Stop(3)
	mustSucceed(t, os.RemoveAll(m.Member(3).cfg.DataDir))
	m.modes[3] = node.Security{}
	m.wantStartRefused(3)
	if id := m.Member(3).Node.ID(); id != 0 {
		t.Errorf("the refused data directory took the id %d", id)
	}
	m.stopAll()
	m.wantStartRefused(3)

	m.restartAs(node.Security{}, 1, 2) // their data directories keep them secured
	m.wantStartRefused(3)
	m.restartAs(securityOn, 3)
}

func TestNodeLeftOutOfSecuring(t *testing.T) {
	t.Parallel()
	m := startMixed(t, node.Security{})
	m.restartAs(securityOff, 1)
	m.Stop(1)
	m.restartAs(node.Security{}, 3) // nothing is enforced yet
	m.restartAs(securityOff, 1, 2)

	m.restartAs(securityOn, 1, 2)
	m.awaitRefusal(3)
	m.awaitRecord(true)
	m.stopAll()
	m.wantStartRefused(3)

	m.restartAs(securityOff, 1, 2)
	m.awaitRecord(false)
	m.Restart(3)
}
