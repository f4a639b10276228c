package torture

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"path/filepath"
	"strings"
	"sync"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/server/v3/embed"
	"go.uber.org/zap"

	"github.com/raftsman/raftsman/internal/base/dial"
	"github.com/raftsman/raftsman/internal/bootstrap/enroll"
	"github.com/raftsman/raftsman/internal/client/adminclient"
	"github.com/raftsman/raftsman/internal/client/profile"
	"github.com/raftsman/raftsman/internal/etcd/localetcd"
	"github.com/raftsman/raftsman/internal/storage/objstore"
	"github.com/raftsman/raftsman/internal/testkit/freeport"
)

// LocalConfig says how to build a cluster on this machine.
type LocalConfig struct {
	Nodes   int
	Dir     string // for all data; it exists
	Program string // a raftsman that each node is a process of; empty: nodes in this process
	CLI     string // the raftsman that runs an operator's commands
	Secure  bool   // from the start; it needs Program, and Linux
	Tiered  bool   // with tiered storage in Dir
	Version string
	Logger  *slog.Logger // of nodes in this process
}

// clusterName is the cluster's name in etcd.
const clusterName = "torture"

// sessionTTL is etcd's shortest: what happens at its end happens often.
const sessionTTL = 2 * time.Second

// local is a cluster on this machine: an etcd in this process, and nodes behind a
// network that fails as it is told.
type local struct {
	tcp
	cfg     LocalConfig
	net     *network
	etcd    *embed.Etcd
	keys    *clientv3.Client
	etcdURL string // as the nodes reach it
	lastID  int32
	store   *Store         // may be nil
	objects objstore.Store // the store as nodes in this process use it

	// nodesMu lets clients read nodes while the nemesis changes it.
	nodesMu sync.Mutex
	nodes   []*member
}

// member is a node, running or not.
type member struct {
	id                int32
	dir               string
	etcd              string
	kafka, web, peer  string // where it listens
	advertise         string // where other nodes find it
	runs              engine // nil: it does not
	start             func() (engine, error)
	maxReplicas       int
	paused            bool
	stage             stage // of its next start
	drive             Drive // of a node in this process
	logger            *slog.Logger
	processLog        string
	program, nodeRack string
}

// engine is a node that runs.
type engine interface {
	stop() error  // in order; it has ended when this returns
	ended() error // nil while it runs
}

// killable is an engine that can be killed and stopped.
type killable interface {
	kill() error
	pause() error
	goOn() error
}

// Local starts a cluster on this machine and waits until it serves.
func Local(ctx context.Context, cfg LocalConfig) (t Target, err error) {
	l := &local{cfg: cfg, net: newNetwork()}
	defer func() {
		if err != nil {
			err = errors.Join(err, l.Close())
		}
	}()
	if cfg.Secure && (cfg.Program == "" || !canFindDialer) {
		return nil, errors.New("only a cluster of processes on Linux can be secured")
	}
	if cfg.Tiered {
		if err := l.createStore(ctx); err != nil {
			return nil, err
		}
	}
	ports, err := freeport.Addrs(1 + 3*cfg.Nodes)
	if err != nil {
		return nil, err
	}
	if l.etcd, err = localetcd.Start(ctx, ports[0], filepath.Join(cfg.Dir, "etcd"), localetcd.Options{}); err != nil {
		return nil, err
	}
	if l.keys, err = clientv3.New(clientv3.Config{Endpoints: []string{"http://" + ports[0]}, DialTimeout: 5 * time.Second, Logger: zap.NewNop()}); err != nil {
		return nil, err
	}
	etcd, err := l.net.wire(etcdNode, ports[0], false)
	if err != nil {
		return nil, err
	}
	l.etcdURL = "http://" + etcd.addr()
	for i := range cfg.Nodes {
		m, err := l.add(ports[1+3*i:], fmt.Sprint("r", i+1), 0)
		if err != nil {
			return nil, err
		}
		if cfg.Secure {
			if err := l.awaitBootstrap(ctx, m); err != nil {
				return nil, err
			}
		}
	}
	if err := l.waitReady(ctx); err != nil {
		return nil, err
	}
	if cfg.Secure {
		if err := l.createUser(ctx); err != nil {
			return nil, err
		}
	}
	return l, nil
}

// startProcess starts a node as far secured as it is to be, and tells the network its process.
func (l *local) startProcess(m *member) (engine, error) {
	flags, err := l.securityFlags(m)
	if err != nil {
		return nil, err
	}
	if l.store != nil {
		flags = append(flags, storeFlag, l.storePath())
	}
	runs, err := startProcess(m, flags...)
	if err == nil {
		l.net.runsAs(m.id, runs.(*process).PID())
	}
	return runs, err
}

func (l *local) waitReady(ctx context.Context) (err error) {
	var admin profile.Profile
	if l.cfg.Secure {
		if admin, err = l.profile(enroll.Admin); err != nil {
			return err
		}
	}
	client, err := webClient(admin, dial.TCP(httpTimeout))
	if err != nil {
		return err
	}
	defer client.Close()
	for _, m := range l.nodes {
		if err := m.waitReady(ctx, client); err != nil {
			return err
		}
	}
	return nil
}

func (m *member) waitReady(ctx context.Context, client *adminclient.Client) error {
	ctx, cancel := context.WithTimeout(ctx, firstStartTimeout)
	defer cancel()
	for {
		attempt, cancel := context.WithTimeout(ctx, httpTimeout)
		_, err := client.Get(attempt, m.web, "/readyz", 1<<10)
		if cancel(); err == nil {
			return nil
		}
		if ended := m.runs.ended(); ended != nil {
			return fmt.Errorf("node %d ended: %w", m.id, ended)
		}
		if !wait(ctx, pause) {
			return fmt.Errorf("node %d is not ready: %w", m.id, err)
		}
	}
}

func (l *local) brokers() (addrs []string) {
	l.nodesMu.Lock()
	defer l.nodesMu.Unlock()
	for _, m := range l.nodes {
		addrs = append(addrs, m.kafka)
	}
	return addrs
}

func (l *local) http() (addrs []string) {
	for _, m := range l.nodes {
		if m.runs != nil && !m.paused {
			addrs = append(addrs, m.web)
		}
	}
	return addrs
}

// gaveUp is in the last words of a node whose log is damaged, and to which the others have
// not shown within a minute that they have all of it, as when etcd was slow for so long.
const gaveUp = "(it does not rebuild itself: "

// died also starts a node again that gave up, as systemd and Docker do; no other.
func (l *local) died() error {
	for _, m := range l.nodes {
		if m.runs == nil {
			continue
		}
		err := m.runs.ended()
		if err == nil {
			continue
		}
		if strings.Contains(err.Error(), gaveUp) {
			again, failed := m.start()
			if failed == nil {
				m.runs = again
			}
			err = errors.Join(err, failed)
		}
		return fmt.Errorf("node %d has ended by itself: %w", m.id, err)
	}
	return nil
}

func (l *local) size() int { return l.cfg.Nodes }

// Close stops everything.
func (l *local) Close() error {
	var errs []error
	l.net.set(rule{}, false, l.all()...)
	for _, m := range l.nodes {
		if k, ok := m.runs.(killable); ok && k.kill() == nil {
			continue
		}
		if m.runs != nil {
			errs = append(errs, m.runs.stop())
		}
	}
	l.net.close()
	if l.keys != nil {
		errs = append(errs, l.keys.Close())
	}
	if l.etcd != nil {
		l.etcd.Close()
	}
	return errors.Join(errs...)
}

// all are all directions between nodes.
func (l *local) all() (ds [][2]int32) {
	for _, a := range l.nodes {
		for _, b := range l.nodes {
			if a != b {
				ds = append(ds, [2]int32{a.id, b.id})
			}
		}
	}
	return ds
}

// some chooses some of the nodes: mostly one, at times several, at times all.
func (l *local) some(rnd *rand.Rand) (chosen []*member) {
	n := 1
	if k := rnd.IntN(10); k == 0 {
		n = len(l.nodes)
	} else if k < 3 {
		n = 1 + rnd.IntN(len(l.nodes))
	}
	for _, i := range rnd.Perm(len(l.nodes))[:n] {
		chosen = append(chosen, l.nodes[i])
	}
	return chosen
}

func names(nodes []*member) string {
	var ids []string
	for _, m := range nodes {
		ids = append(ids, fmt.Sprint(m.id))
	}
	return "node " + strings.Join(ids, ", ")
}
