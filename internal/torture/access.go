package torture

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"slices"
	"sync"
	"syscall"
	"time"

	"github.com/raftsman/raftsman/internal/bootstrap/enroll"
	"github.com/raftsman/raftsman/internal/client/profile"
	"github.com/raftsman/raftsman/internal/torture/history"
)

// accessProber tries the ports of a local cluster's nodes as clients that must be refused.
type accessProber struct {
	*run
	cluster *local
	valid   profile.Profile // the control's login
	timeout time.Duration   // of an attempt
	users   int             // created so far; belongs to the nemesis

	roundMu sync.Mutex
	revoked profile.Profile
	kept    map[nodePort]*keptConn
}

type nodePort struct {
	node     *member
	protocol *portProtocol
}

// keptConn is a connection on which the revoked user was served before it was deleted.
type keptConn struct {
	net.Conn
	pid   int // of the node
	ended bool
}

// newAccessProber returns nil unless the run has started a secured cluster.
func (r *run) newAccessProber() *accessProber {
	if cluster, ok := r.target.(*local); ok && cluster.cfg.Secure {
		return &accessProber{run: r, cluster: cluster, valid: r.operatorProfile, timeout: httpTimeout}
	}
	return nil
}

// start revokes a user, and then probes all ports each second until stop is called.
func (a *accessProber) start(ctx context.Context) (stop func(), err error) {
	if err := a.revokeUser(ctx); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithCancel(ctx)
	var wg sync.WaitGroup
	wg.Go(func() {
		for wait(ctx, time.Second) {
			a.round(ctx)
		}
	})
	return func() { cancel(); wg.Wait(); closeKept(a.kept) }, nil
}

func (a *accessProber) ports() (all []nodePort) {
	a.cluster.nodesMu.Lock()
	defer a.cluster.nodesMu.Unlock()
	for _, m := range a.cluster.nodes {
		for i := range protocols {
			all = append(all, nodePort{m, &protocols[i]})
		}
	}
	return all
}

func (a *accessProber) round(ctx context.Context) {
	a.roundMu.Lock()
	defer a.roundMu.Unlock()
	var wg sync.WaitGroup
	for _, port := range a.ports() {
		wg.Go(func() { a.probePort(ctx, port) })
	}
	wg.Wait()
}

// probePort tries a port as each client, and last as the control. A node that stops also closes
// connections, so that counts as a refusal only if the same process then serves the control.
func (a *accessProber) probePort(ctx context.Context, port nodePort) {
	pid := a.cluster.net.pidOf(port.node.id)
	if !listensAt(pid, port.protocol.addr(port.node)) {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, a.timeout) // a paused node must not hold up the round
	defer cancel()
	results := map[int64]error{}
	begin := func(client string) int64 {
		return a.hist.Begin(history.Event{Op: history.Access, Client: client, Node: port.node.id, Text: port.protocol.name})
	}
	try := func(client string, as profile.Profile) error {
		id := begin(client)
		results[id] = a.attempt(ctx, port, as)
		return results[id]
	}
	if kept := a.kept[port]; kept != nil && kept.pid == pid && !kept.ended {
		id := begin("revoked, open connection")
		kept.SetDeadline(time.Now().Add(a.timeout))
		results[id] = port.protocol.request(kept, a.revoked)
		kept.ended = !errors.Is(results[id], errRefused)
	}
	try("no login, plaintext", profile.Profile{})
	try("no login, TLS", profile.Profile{CA: a.valid.CA})
	control := a.valid
	if port.protocol.nodesOnly {
		control.Cert = enroll.DirOf(port.node.dir).KeyPair()
		control.Key = control.Cert
	} else {
		try("revoked, plaintext", profile.Profile{User: a.revoked.User, Password: a.revoked.Password})
		try("revoked, TLS", a.revoked)
	}
	serving := try(history.Control, control) == nil && a.cluster.net.pidOf(port.node.id) == pid
	for id, err := range results {
		is := history.Unknown
		if err == nil {
			is = history.OK
		} else if errors.Is(err, errRefused) || serving && closedByNode(err) {
			is = history.Failed
		}
		a.hist.End(id, history.Event{Is: is, Text: text(err)})
	}
}

func closedByNode(err error) bool {
	if op, ok := errors.AsType[*net.OpError](err); ok && op.Op == "remote error" { // a TLS alert
		return true
	}
	return slices.ContainsFunc([]error{io.EOF, io.ErrUnexpectedEOF, syscall.ECONNRESET, syscall.EPIPE}, func(e error) bool { return errors.Is(err, e) })
}

// attempt returns nil if a request on a new connection is served.
func (a *accessProber) attempt(ctx context.Context, port nodePort, as profile.Profile) error {
	conn, err := a.open(ctx, port, as)
	if err == nil {
		conn.Close()
	}
	return err
}

// open returns a connection on which a request was served. It dials only while the node's process has
// the port, because another program may take the port of a node that is down.
func (a *accessProber) open(ctx context.Context, port nodePort, as profile.Profile) (net.Conn, error) {
	cfg, err := as.TLSConfig()
	if err != nil {
		return nil, err
	}
	addr := port.protocol.addr(port.node)
	if !listensAt(a.cluster.net.pidOf(port.node.id), addr) {
		return nil, errors.New("the node is not listening")
	}
	conn, err := a.cluster.dial(ctx, "tcp", addr)
	if err != nil {
		return nil, err
	}
	conn.SetDeadline(time.Now().Add(a.timeout))
	if cfg != nil {
		cfg.ServerName, _, _ = net.SplitHostPort(addr) // it was dialled
		conn = tls.Client(conn, cfg)
	}
	if as.User != "" && port.protocol.logIn != nil {
		err = port.protocol.logIn(ctx, conn, as)
	}
	if err == nil {
		err = port.protocol.request(conn, as)
	}
	if err != nil {
		conn.Close()
		return nil, err
	}
	return conn, nil
}
