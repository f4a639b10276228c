//go:build simulation

package simulation

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/raftsman/raftsman/internal/cli"
	"github.com/raftsman/raftsman/internal/storage/vfs"
	"github.com/raftsman/raftsman/internal/testkit/simnet"
	"github.com/raftsman/raftsman/internal/torture"
	"github.com/raftsman/raftsman/internal/torture/check"
	"github.com/raftsman/raftsman/internal/torture/operator"
	"github.com/raftsman/raftsman/pkg/node"
)

// drill is schedule for two clusters that exchange their roles. They have the same name and node ids, and
// share only the network.
func drill(ctx context.Context, seed uint64, length time.Duration, dir, historyFile string) (_ *check.Report, err error) {
	history, err := os.Create(historyFile)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, history.Close()) }()
	network, v := simnet.New(seed), newVariant(seed)
	d := operator.Drill{
		Seed: seed, Length: length, Timeout: recovery, Dir: filepath.Join(dir, "saved"), History: history, Execute: cli.Execute,
		Dial: func(ctx context.Context, addr string) (net.Conn, error) { return network.Dial(ctx, clientsHost, addr) },
	}
	both := [2]*cluster{{net: network}, {net: network, base: 10, last: 10}}
	for i, name := range []string{"east", "west"} {
		c, l := both[i], link{both[i], both[1-i]}
		if c.etcd, err = startEtcd(network, dir, etcdHosts[i:i+1]); err != nil {
			return nil, err
		}
		defer func() { err = errors.Join(err, c.close()) }()
		if err := c.startSite(v); err != nil {
			return nil, err
		}
		faults := append(c.faults(), l.faults()...)
		d.Link = append(d.Link, choose(faults, "link-cut", "link-half", "link-slow")...)
		d.Sites[i] = operator.DrillSite{
			Name: name, Brokers: c.brokers(), HTTP: c.addrs(8080),
			Faults: [][]torture.Fault{
				choose(faults, "crash", "crash-at-sync", "restart", "pause", "slow-disk"),
				choose(faults, "partition", "one-way", "delay", "reset"),
				choose(faults, "etcd", "etcd-one", "lease"),
			},
			Disasters: []torture.Fault{{Name: "link-cut", Begin: l.cut}, {Name: "blackout", Begin: c.blackout}},
		}
	}
	return d.Run(ctx), nil
}

// startSite starts three nodes with a store of their own.
func (c *cluster) startSite(v variant) error {
	_, objects, err := torture.NewStore(vfs.NewMem(), "/store")
	c.tune = func(cfg *node.Config) {
		v.apply(cfg)
		cfg.ObjectStore = objects
		cfg.ScrubPause = 0
		economize(cfg)
	}
	for i := 0; i < 3 && err == nil; i++ {
		_, err = c.Add(fmt.Sprint("r", i+1), 0)
	}
	return err
}

// choose returns the faults with some names, as far as RAFTSMAN_FAULTS allows them.
func choose(all []torture.Fault, names ...string) []torture.Fault {
	return slices.DeleteFunc(slices.Clone(all), func(f torture.Fault) bool {
		return !slices.Contains(names, f.Name) || wanted() != nil && !slices.Contains(wanted(), f.Name)
	})
}

func (c *cluster) blackout(_ context.Context, rnd *rand.Rand) (string, func() error, error) {
	return c.crashAll(slices.Clone(c.nodes), rnd)
}

// A link is a cluster with its way to the other one.
type link struct {
	*cluster
	other *cluster
}

func (l link) faults() []torture.Fault {
	return []torture.Fault{
		{Name: "link-cut", Begin: l.cut}, {Name: "link-half", Begin: l.half}, {Name: "link-slow", Begin: l.slow},
		{Name: "pause", Begin: l.pause}, {Name: "etcd-one", Begin: l.cutFromEtcd},
	}
}

func (l link) routesOf(nodes ...*member) (all []simnet.Route) {
	for _, m := range nodes {
		all = append(all, routes(m.at, l.other.hosts()...)...)
	}
	return all
}

func (l link) cut(_ context.Context, rnd *rand.Rand) (string, func() error, error) {
	all := l.routesOf(l.nodes...)
	if rnd.IntN(2) == 0 {
		l.breaks(all)
	}
	return l.rules(simnet.Rule{Held: true}, all, "for all nodes")
}

func (l link) half(_ context.Context, rnd *rand.Rand) (string, func() error, error) {
	m := oneOf(rnd, l.nodes...)
	return l.rules(simnet.Rule{Held: true}, l.routesOf(m), "for "+m.String())
}

func (l link) slow(_ context.Context, rnd *rand.Rand) (string, func() error, error) {
	d := time.Duration(1+rnd.IntN(1000)) * time.Millisecond
	return l.rules(simnet.Rule{Delay: d}, l.routesOf(l.nodes...), "by "+d.String())
}

// pause stops a node's network and disk, because its goroutines cannot be stopped.
func (l link) pause(_ context.Context, rnd *rand.Rand) (string, func() error, error) {
	m := oneOf(rnd, l.nodes...)
	m.drive.Freezer.Freeze()
	all := routes(m.at, slices.Concat(l.hosts(), l.other.hosts(), etcdHosts, []simnet.Host{clientsHost})...)
	end, err := endedBy(setRule(l.net, simnet.Rule{Held: true}, all), m.drive.Freezer.Thaw)
	return "of " + m.String(), end, err
}

func (c *cluster) cutFromEtcd(_ context.Context, rnd *rand.Rand) (string, func() error, error) {
	m := oneOf(rnd, c.nodes...)
	return c.rules(simnet.Rule{Held: true}, routes(m.at, etcdHosts...), "for "+m.String())
}
