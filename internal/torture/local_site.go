package torture

import (
	"bytes"
	"context"
	"fmt"
	"os/exec"
	"path/filepath"
	"slices"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/raftsman/raftsman/internal/storage/vfs"
	"github.com/raftsman/raftsman/internal/testkit/freeport"
)

func (l *local) site() Site { return l }

// Nodes implements Site.
func (l *local) Nodes() (all []Node) {
	for _, m := range l.nodes {
		if m.runs != nil && !m.paused {
			all = append(all, m)
		}
	}
	return all
}

// Add implements Site.
func (l *local) Add(rack string, maxReplicas int) (Node, error) {
	ports, err := freeport.Addrs(3)
	if err != nil {
		return nil, err
	}
	return l.add(ports, rack, maxReplicas)
}

// add starts a node on its Kafka, HTTP and peer ports.
func (l *local) add(ports []string, rack string, maxReplicas int) (*member, error) {
	l.lastID++
	id, cfg := l.lastID, l.cfg
	peer, err := l.net.wire(id, ports[2], true)
	if err != nil {
		return nil, err
	}
	m := &member{
		id: id, dir: filepath.Join(cfg.Dir, fmt.Sprint("node-", id)), etcd: l.etcdURL, nodeRack: rack, maxReplicas: maxReplicas,
		kafka: ports[0], web: ports[1], peer: ports[2], advertise: peer.addr(), logger: cfg.Logger.With("node", id), program: cfg.Program,
		processLog: filepath.Join(cfg.Dir, fmt.Sprintf("node-%d.log", id)),
	}
	m.start = func() (engine, error) { return startInside(m, cfg.Version, l.objects) }
	if cfg.Program != "" {
		m.start = func() (engine, error) { return l.startProcess(m) }
	}
	if cfg.Secure {
		m.stage = enforcing
	}
	l.nodesMu.Lock()
	l.nodes = append(l.nodes, m)
	l.nodesMu.Unlock()
	if m.runs, err = m.start(); err != nil {
		return nil, fmt.Errorf("start node %d: %w", id, err)
	}
	return m, nil
}

// Remove implements Site.
func (l *local) Remove(n Node) {
	l.nodesMu.Lock()
	defer l.nodesMu.Unlock()
	l.nodes = slices.DeleteFunc(l.nodes, func(m *member) bool { return m == n })
}

// Etcd implements Site.
func (l *local) Etcd() (*clientv3.Client, string) { return l.keys, clusterName }

// Command implements Site.
func (l *local) Command(ctx context.Context, args ...string) ([]byte, error) {
	var stderr bytes.Buffer
	cmd := exec.CommandContext(ctx, l.cfg.CLI, args...)
	// The user's variables and profiles may name another cluster.
	cmd.Env, cmd.Stderr = []string{"HOME=" + l.cfg.Dir}, &stderr
	if l.cfg.Secure {
		cmd.Env = append(cmd.Env, l.adminEnv()...)
	}
	out, err := cmd.Output()
	if err != nil {
		return out, fmt.Errorf("%w: %s", err, bytes.TrimSpace(stderr.Bytes()))
	}
	return out, nil
}

func (m *member) ID() int32        { return m.id }
func (m *member) HTTPAddr() string { return m.web }
func (m *member) Disk() Disk       { return Disk{vfs.OS, m.dir} }
