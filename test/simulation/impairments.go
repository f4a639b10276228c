//go:build simulation

package simulation

import (
	"context"
	"math/rand/v2"
	"slices"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/raftsman/raftsman/internal/storage/objstore/faulty"
	"github.com/raftsman/raftsman/internal/testkit/simnet"
	"github.com/raftsman/raftsman/internal/testkit/simtest"
	"github.com/raftsman/raftsman/internal/torture"
)

// A harm begins an impairment.
type harm = func(victim torture.Node, rnd *rand.Rand) (end func() error, err error)

// Impairments implements torture.ImpairableSite.
func (c *cluster) Impairments() map[string][]torture.Impairment {
	held := simnet.Rule{Held: true}
	all := map[string][]torture.Impairment{
		"etcd": {
			{Name: "etcd-member-cut-off", Scope: torture.NoNode, Begin: c.impairEtcdMember(held, simnet.Rule{})},
			{Name: "etcd-member-frozen", Scope: torture.NoNode, Begin: c.impairEtcdMember(held, held)},
			{Name: "etcd-member-lags", Scope: torture.NoNode, Begin: c.impairEtcdMember(simnet.Rule{Delay: 4 * time.Second}, simnet.Rule{})},
			{Name: "etcd-member-unreachable", Scope: torture.NoNode, Begin: c.impairEtcdMember(simnet.Rule{}, held)},
			{Name: "etcd-without-quorum", Scope: torture.AllNodes, StopsChanges: true, Begin: c.splitEtcd},
			{Name: "etcd-out-of-space", Scope: torture.AllNodes, StopsChanges: true, Begin: c.raiseEtcdAlarm},
		},
		"network": {
			{Name: "only-clients-reach", Begin: c.impairRoutes(held, c.hosts, c.etcd.hosts)},
			{Name: "peers-lost", Begin: c.impairRoutes(held, c.hosts)},
			{Name: "etcd-lost", Begin: c.impairRoutes(held, c.etcd.hosts)},
			{Name: "large-packets-lost", Begin: c.impairRoutes(simnet.Rule{MTU: 1200}, c.hosts, c.etcd.hosts)},
			{Name: "slow-resolver", Scope: torture.AllNodes, Begin: c.slowResolver(resolverTimeout, torture.AllNodes)},
			{Name: "dead-resolver", Begin: c.slowResolver(time.Hour, torture.OneNode)},
		},
		"store": {
			{Name: "store-lost", Begin: impairStore(faulty.Faults{Down: true})},
			{Name: "store-hangs", Begin: impairStore(faulty.Faults{Hang: true})},
			{Name: "store-read-only", Begin: impairStore(faulty.Faults{Down: true, Ops: faulty.Write | faulty.Delete})},
			{Name: "segments-unreadable", Scope: torture.AllNodes, StopsClients: true, Begin: c.onAll(impairStore(faulty.Faults{Hang: true, Ops: faulty.Read, Suffix: ".log"}))},
			{Name: "store-lost-by-all", Scope: torture.AllNodes, StopsClients: true, Begin: c.onAll(impairStore(faulty.Faults{Down: true}))},
		},
		"disk": diskImpairments(),
	}
	for _, f := range generateFaults() {
		// Each group is a procedure that takes minutes, so more of them would crowd out the crashes.
		group := "call"
		if f.seam == fileSeam {
			group = "file"
		}
		all[group] = append(all[group], c.impairment(f))
	}
	return all
}

func (c *cluster) hosts() (all []simnet.Host) {
	for _, m := range c.nodes {
		all = append(all, m.at)
	}
	return all
}

// routes returns both directions between a host and each of the others.
func routes(at simnet.Host, others ...simnet.Host) (all []simnet.Route) {
	for _, other := range others {
		if other != at {
			all = append(all, at.To(other), other.To(at))
		}
	}
	return all
}

func setRule(n *simnet.Network, r simnet.Rule, on []simnet.Route) (end func()) {
	n.Set(r, on...)
	return func() { n.Set(simnet.Rule{}, on...) }
}

// endedBy returns the results of a harm that cannot fail.
func endedBy(ends ...func()) (func() error, error) {
	return func() error {
		for _, end := range ends {
			end()
		}
		return nil
	}, nil
}

// onAll applies a harm that cannot fail to all nodes.
func (c *cluster) onAll(h harm) harm {
	return func(_ torture.Node, rnd *rand.Rand) (func() error, error) {
		var ends []func()
		for _, m := range c.nodes {
			end, _ := h(m, rnd)
			ends = append(ends, func() { _ = end() })
		}
		return endedBy(ends...)
	}
}

// impairEtcdMember sets the rules for one member's peers and clients. Half of the time it is etcd's leader.
func (c *cluster) impairEtcdMember(peers, clients simnet.Rule) harm {
	return func(_ torture.Node, rnd *rand.Rand) (func() error, error) {
		if len(c.etcd.members) == 1 {
			return nil, torture.ErrNotNow
		}
		m := oneOf(rnd, c.etcd.members[1:]...)
		if err := oneOf(rnd, m, c.etcd.etcdMember).lead(); err != nil {
			return nil, err
		}
		return endedBy(setRule(simtest.Network(), peers, routes(m.at, etcdHosts...)), setRule(c.net, clients, routes(m.at, c.hosts()...)))
	}
}

func (c *cluster) splitEtcd(torture.Node, *rand.Rand) (func() error, error) {
	if len(c.etcd.members) == 1 {
		return nil, torture.ErrNotNow
	}
	return endedBy(setRule(simtest.Network(), simnet.Rule{Held: true}, slices.Concat(routes(etcdHosts[0], etcdHosts...), routes(etcdHosts[1], etcdHosts...))))
}

func (c *cluster) raiseEtcdAlarm(torture.Node, *rand.Rand) (func() error, error) {
	set := func(action pb.AlarmRequest_AlarmAction) error {
		_, err := c.etcd.server.Alarm(context.Background(), &pb.AlarmRequest{Action: action, MemberID: uint64(c.etcd.server.MemberID()), Alarm: pb.AlarmType_NOSPACE})
		return err
	}
	return func() error { return set(pb.AlarmRequest_DEACTIVATE) }, set(pb.AlarmRequest_ACTIVATE)
}

// impairRoutes sets a rule between the victim and some hosts. At times it affects only one direction.
func (c *cluster) impairRoutes(r simnet.Rule, groups ...func() []simnet.Host) harm {
	return func(victim torture.Node, rnd *rand.Rand) (func() error, error) {
		at, direction := victim.(*member).at, rnd.IntN(4)
		var all []simnet.Route
		for _, hosts := range groups {
			all = append(all, routes(at, hosts()...)...)
		}
		all = slices.DeleteFunc(all, func(w simnet.Route) bool { return direction == 0 && w.From == at || direction == 1 && w.To == at })
		return endedBy(setRule(c.net, r, all))
	}
}

func impairStore(f faulty.Faults) harm {
	return func(victim torture.Node, _ *rand.Rand) (func() error, error) {
		store := victim.(*member).store
		store.Set(f)
		return endedBy(store.Heal)
	}
}

// StallSource implements torture.ImpairableSite.
func (c *cluster) StallSource(rnd *rand.Rand) func() {
	return setRule(c.net, oneOf(rnd, simnet.Rule{Held: true}, simnet.Rule{MTU: 150}), routes(sourceHost, c.hosts()...))
}
