package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"time"

	"github.com/raftsman/raftsman/internal/base/dial"
	"github.com/raftsman/raftsman/internal/bootstrap/enroll"
	"github.com/raftsman/raftsman/internal/bootstrap/join"
	"github.com/raftsman/raftsman/internal/bootstrap/seed"
	"github.com/raftsman/raftsman/internal/etcd/etcdmember"
	"github.com/raftsman/raftsman/internal/security/pki"
	"github.com/raftsman/raftsman/internal/storage/vfs"
)

// refreshDialTimeout bounds how long a node that can start by itself waits for a seed that is down.
const refreshDialTimeout = time.Second

// openFromSeeds lets the seeds decide what Join's other fields would say, and then opens.
func (e *entry) openFromSeeds(ctx context.Context) (*join.Session, error) {
	client, err := e.seedClient()
	if err != nil {
		return nil, err
	}
	e.seeds, e.askSeeds = client.Seeds, func(ctx context.Context) (all []etcdmember.Whereabouts) {
		current := *client
		if current.Keyring != nil {
			current.Keyring = e.cfg.credentials.Keyring // this one follows renewals
		}
		for _, a := range current.Ask(ctx) {
			if a.Etcd != nil && a.ClusterID == e.cfg.expectedCluster {
				all = append(all, *a.Etcd)
			}
		}
		return all
	}
	for {
		attempt := *e
		if err := attempt.consult(ctx, client); err != nil {
			return nil, err
		}
		s, err := attempt.open(ctx)
		serves := func(a seed.Answer) bool { return a.Addr == attempt.Via && a.ClusterID != "" }
		if err == nil || attempt.Via == "" || ctx.Err() != nil || slices.ContainsFunc(client.Ask(ctx), serves) {
			return s, err
		}
		e.cfg.Logger.Warn("a seed stopped while this node was joining; retrying", "err", err)
	}
}

func (e *entry) seedClient() (_ *seed.Client, err error) {
	c := e.cfg
	client := &seed.Client{Cluster: c.Cluster, Dial: c.dialClientPort(), Secret: seed.Secret(c.Security.JoinSecretFile)}
	var p problems
	if client.Seeds, err = seed.Parse(e.Seeds); err != nil {
		p.add("--seeds", e.Seeds, "%v", err)
	}
	if e.Via != "" || e.Discover || e.Token != "" {
		p.add("--seeds", e.Seeds, "it replaces --join, --join-token and --discover; omit those")
	}
	if c.Security.Enabled && client.Secret == "" {
		if client.Keyring, err = new(c.enrollment(0)).Load(); err != nil && c.Security.Cert != "" {
			return nil, err
		} else if err != nil {
			p.add("--seeds", e.Seeds, "a secured node also needs --join-secret-file, or --tls-cert")
		}
	}
	if len(p) > 0 {
		return nil, &ConfigError{p}
	}
	return client, nil
}

// consult fills in how the node enters its cluster, and where it is.
func (e *entry) consult(ctx context.Context, client *seed.Client) error {
	c, dir := e.cfg, enroll.DirOf(e.cfg.DataDir)
	record, err := etcdmember.ReadRecord(vfs.OS, c.DataDir)
	if err != nil {
		return err
	}
	if record == nil || !record.IsOpen() {
		record = new(etcdmember.Record)
	}
	clusterID := cmp.Or(e.clusterID, record.ClusterID)
	joined := e.clusterID != "" || record.Member != ""
	generation, certified := e.certificate(client)
	var found seed.Found
	if joined && certified {
		found = e.refresh(ctx, client, clusterID, generation)
	} else if found, err = e.await(ctx, client, clusterID, !joined && clusterID == "" && !dir.Secured()); err != nil {
		return err
	}
	if found.Create {
		if err := dir.Discard(); err != nil { // what an interrupted start has left
			return err
		}
	}
	if !joined || record.IsOpen() || found.Token != "" {
		e.Via, e.Token = found.Via, found.Token
	}
	// A node that has joined may have crashed before it created the administrator.
	e.Bootstrap, e.secures = found.Create, found.Create || joined && found.Token == ""
	c.expectedCluster = cmp.Or(clusterID, found.ClusterID)
	return e.locate(ctx, client.Seeds, record)
}

// certificate returns the CA generation of the node's certificate. ok is false if the node must
// get one from the seeds.
func (e *entry) certificate(client *seed.Client) (generation int64, ok bool) {
	if client.Secret == "" {
		return 0, true
	}
	opts := e.cfg.enrollment(0)
	if keyring, err := opts.Load(); err == nil {
		return pki.GenerationOf(keyring.Material().Leaf), true
	}
	if authority, err := opts.Dir.Authority(); err == nil && authority != nil {
		return authority.Generation, true
	}
	return 0, e.secures && !opts.Dir.Secured() // --bootstrap secures a running cluster
}

// refresh helps a node that has been away for long: it finds a seed that knows etcd's current
// members, and a token if the node has missed a whole rotation of the CA.
func (e *entry) refresh(ctx context.Context, client *seed.Client, clusterID string, generation int64) (found seed.Found) {
	quick := *client
	quick.Dial = func(ctx context.Context, addr string) (net.Conn, error) {
		ctx, cancel := dial.WithTimeout(ctx, refreshDialTimeout)
		defer cancel()
		return client.Dial(ctx, addr)
	}
	member, err := seed.Member(quick.Ask(ctx), clusterID)
	if err != nil || clusterID == "" {
		return found
	}
	if found.Via = member.Addr; client.Secret != "" && member.Generation > 0 && (generation == 0 || member.Generation > generation+1) {
		if found.Token, err = client.Token(ctx, member.Addr); err != nil {
			e.cfg.Logger.Warn("cannot replace this node's outdated certificate", "do", "restart the node later", "err", err)
		}
	}
	return found
}

func (e *entry) await(ctx context.Context, client *seed.Client, clusterID string, empty bool) (seed.Found, error) {
	c, addr := e.cfg, e.cfg.HTTPAddr
	if client.Secret != "" {
		if err := client.Secret.Check(); err != nil {
			return seed.Found{}, fmt.Errorf("--join-secret-file: %w", err)
		}
	}
	if slices.Contains(e.unplaced, &c.HTTPAddr) { // the seeds' network may not be known yet
		_, port, _ := net.SplitHostPort(addr)
		addr = net.JoinHostPort(e.at.Host, port)
	}
	ln, err := c.Listen("tcp", addr)
	if err != nil {
		return seed.Found{}, fmt.Errorf("can't listen on %s (--http-addr): %w", addr, err)
	}
	restore := empty && enroll.DirOf(c.DataDir).RequiresSecurity()
	return client.Wait(ctx, seed.WaitOptions{Listener: ln, Empty: empty, Restore: restore, Name: e.at.Name, ClusterID: clusterID, Logger: c.Logger})
}

func (e *entry) locate(ctx context.Context, seeds []string, record *etcdmember.Record) error {
	name := ""
	if record.Member != "" {
		name = record.HostName
	}
	e.at = join.Locate(ctx, e.at, name, seeds)
	if e.at.Host == "" && e.etcdGiven && len(e.unplaced) > 0 {
		return errors.New("--seeds: no seed resolves to a reachable network; check DNS, or choose this node's address with --peer-addr")
	}
	return nil
}
