package servecmd

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"github.com/raftsman/raftsman/internal/base/exitcode"
	"github.com/raftsman/raftsman/internal/base/textio"
	"github.com/raftsman/raftsman/internal/bootstrap/discovery"
	"github.com/raftsman/raftsman/internal/bootstrap/seed"
	"github.com/raftsman/raftsman/internal/cli/cmdutil"
	"github.com/raftsman/raftsman/internal/storage/vfs"
	"github.com/raftsman/raftsman/pkg/node"
)

// joinFlags say how a node finds its cluster when it is not told where etcd is.
type joinFlags struct {
	discover, bootstrap, discoverable bool
	group, iface, join, secretFile    string
	seeds                             []string
	timeout, testDelay                time.Duration
	clientPort, peerPort              int
}

func (w *joinFlags) bind(f *pflag.FlagSet) {
	f.StringSliceVar(&w.seeds, "seeds", nil, "HTTP addresses of the first three nodes, in the same order on every node; an empty node joins their cluster, which the first creates only if all are empty")
	f.BoolVar(&w.discover, "discover", false, "find the cluster on the local network by UDP multicast, instead of --etcd-endpoints, and listen on that interface")
	f.BoolVar(&w.bootstrap, "bootstrap", false, "create the cluster and its etcd if there is none, and with --secure its CA and administrator; with --discover, nodes that start together agree on one")
	f.StringVar(&w.join, "join", "", "HTTP address of any node of the cluster to join, HOST:PORT, instead of --etcd-endpoints")
	f.BoolVar(&w.discoverable, "discoverable", false, "respond to nodes that use --discover, although this node uses --etcd-endpoints or --join")
	f.StringVar(&w.group, "discover-group", discovery.DefaultGroup, "multicast address and port on which nodes find each other")
	f.StringVar(&w.iface, "discover-interface", "", "network interface for discovery (default: that of the last start, else the one that the group is routed to)")
	f.DurationVar(&w.timeout, "discover-timeout", 5*time.Second, "how long to wait for discovery replies")
	f.StringVar(&w.secretFile, "cluster-secret-file", "", "file with a shared secret that signs discovery messages")
	f.IntVar(&w.clientPort, "etcd-client-port", 2379, "port for clients of the etcd member that this node may run (--seeds, --discover, --join)")
	f.IntVar(&w.peerPort, "etcd-peer-port", 2380, "port for peers of the etcd member that this node may run (--seeds, --discover, --join)")
	f.DurationVar(&w.testDelay, "discover-test-delay", 0, "for tests: pause for up to this long between the steps of bootstrapping")
	_ = f.MarkHidden("discover-test-delay") // the flag is there
}

// check finds what excludes each other.
func (w *joinFlags) check(from cmdutil.Origins, secured, hasToken bool) error {
	var errs []error
	wrong := func(format string, args ...any) { errs = append(errs, fmt.Errorf(format, args...)) }
	for _, name := range []string{"etcd-endpoints", "etcd-discovery-srv"} {
		if from[name] == "default" || from[name] == "environment "+cmdutil.Fallbacks[name] {
			continue
		}
		if w.discover {
			wrong("--discover and --%s (%s) exclude each other: etcd's address comes from the cluster that is found; to be found by others use --discoverable", name, from[name])
		}
		if w.join != "" && !hasToken {
			wrong("--join and --%s (%s) exclude each other: etcd's address comes from the node that is asked", name, from[name])
		}
	}
	if w.discover && w.join != "" && !hasToken {
		wrong("--discover and --join exclude each other: give one of them")
	}
	if len(w.seeds) > 0 {
		if _, err := seed.Parse(strings.Join(w.seeds, ",")); err != nil {
			wrong("--seeds: %w", err)
		}
		if w.discover || w.join != "" || hasToken || w.bootstrap && !secured {
			wrong("--seeds replaces --discover, --bootstrap, --join and --join-token: omit those")
		}
	} else if w.bootstrap && !w.discover && !secured {
		wrong("--bootstrap needs --discover, with which nodes choose the first node, or --secure")
	}
	if w.bootstrap && w.join != "" && !hasToken && secured {
		wrong("--bootstrap and --join exclude each other: only the first node has --bootstrap")
	}
	if w.join != "" {
		if host, port, err := net.SplitHostPort(w.join); err != nil || host == "" || port == "" {
			wrong("--join %q: use HOST:PORT, the HTTP address of a node", w.join)
		}
	}
	if err := discovery.CheckGroup(w.group); err != nil {
		wrong("--discover-group %w", err)
	}
	if w.timeout < time.Second || w.timeout > 10*time.Minute {
		wrong("--discover-timeout %q: use 1s to 10m", w.timeout)
	}
	for _, p := range []struct {
		flag string
		port int
	}{{"--etcd-client-port", w.clientPort}, {"--etcd-peer-port", w.peerPort}} {
		if p.port < 1 || p.port > 65535 {
			wrong("%s %d: use 1 to 65535", p.flag, p.port)
		}
	}
	if w.clientPort == w.peerPort {
		wrong("--etcd-client-port and --etcd-peer-port are both %d: etcd needs two", w.peerPort)
	}
	return errors.Join(errs...)
}

// used says whether the node comes to its cluster this way, or did before.
func (w *joinFlags) used(from cmdutil.Origins, dataDir string) bool {
	if len(w.seeds) > 0 || w.discover || w.join != "" || w.discoverable || w.bootstrap {
		return true
	}
	_, err := vfs.OS.Stat(vfs.Join(dataDir, "membership.json"))
	return dataDir != "" && err == nil
}

const (
	minSecret = 16
	maxSecret = 4096
)

func (w *joinFlags) secret() ([]byte, error) {
	if w.secretFile == "" {
		return nil, nil
	}
	info, err := os.Stat(w.secretFile)
	if err == nil && info.Size() > maxSecret {
		err = exitcode.Invalid(fmt.Errorf("%d bytes are too many", info.Size()))
	}
	var secret []byte
	if err == nil {
		secret, err = os.ReadFile(w.secretFile)
	}
	if text, notText := textio.Decode(secret); notText == nil { // a secret may be any bytes
		secret = text
	}
	if secret = bytes.TrimSpace(secret); err == nil && len(secret) < minSecret {
		err = exitcode.Invalid(fmt.Errorf("it needs at least %d bytes", minSecret))
	}
	if err != nil { // a file that can't be read is no usageError: it may come later
		return nil, fmt.Errorf("--cluster-secret-file %s: %w", w.secretFile, err)
	}
	return secret, nil
}

func (n *nodeFlags) findsCluster() bool {
	return n.join.used(n.from, n.cfg.DataDir) || n.security.joins()
}

// serveFound finds or makes the cluster, and serves in it.
func (n *nodeFlags) serveFound(ctx context.Context) (err error) {
	if err := n.cfg.Validate(); err != nil {
		return err
	}
	cfg, way := n.entry()
	if cfg.Secret, err = n.join.secret(); err != nil {
		return err
	}
	if way.Token, err = n.security.joinToken(ctx, cfg.DataDir, cfg.Logger); err != nil {
		return err
	}
	found := superviseSearch(ctx, cfg.Logger)
	defer found()
	return node.Serve(ctx, cfg, way, func(built *node.Node, ctx context.Context) error {
		found()
		return n.run(built, ctx)
	})
}

// entry returns the settings for node.Serve, without the secrets. It leaves the addresses that nobody has set to the node.
func (n *nodeFlags) entry() (node.Config, node.Join) {
	cfg := n.fitted()
	cfg.Listeners = slices.Clone(cfg.Listeners)
	for flag, addr := range map[string]*string{"kafka-addr": &cfg.Listeners[0].Addr, "http-addr": &cfg.HTTPAddr, "peer-addr": &cfg.PeerAddr} {
		if n.from[flag] == "default" {
			*addr = ""
		}
	}
	j := &n.join
	return cfg, node.Join{
		Seeds: strings.Join(j.seeds, ","),
		Via:   j.join, Discover: j.discover, Bootstrap: j.bootstrap, Discoverable: j.discoverable, Group: j.group, Interface: j.iface,
		Timeout: j.timeout, EtcdClientPort: j.clientPort, EtcdPeerPort: j.peerPort, EtcdAsFallback: !n.toldEtcd(n.from), TestDelay: j.testDelay,
	}
}

// toldEtcd says whether somebody has said where etcd is, to raftsman.
func (n *nodeFlags) toldEtcd(from cmdutil.Origins) bool {
	said := func(name string) bool {
		return from[name] != "default" && from[name] != "environment "+cmdutil.Fallbacks[name]
	}
	return said("etcd-endpoints") || said("etcd-discovery-srv")
}

// applyOrdinal sets the node id from --node-ordinal.
func (n *nodeFlags) applyOrdinal() error {
	if n.ordinal == "" {
		return nil
	}
	dash := strings.LastIndex(n.ordinal, "-")
	ordinal, err := strconv.ParseUint(n.ordinal[dash+1:], 10, 30)
	if err != nil || dash == 0 {
		return fmt.Errorf("--node-ordinal %q: use a number from 0, or a name that ends in one, such as raftsman-0", n.ordinal)
	}
	id := int32(ordinal) + 1
	if n.cfg.NodeID != 0 && n.cfg.NodeID != id {
		return fmt.Errorf("--node-ordinal %s gives id %d, and --node-id is %d: omit one of them", n.ordinal, id, n.cfg.NodeID)
	}
	n.cfg.NodeID = id
	return nil
}
