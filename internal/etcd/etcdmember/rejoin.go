package etcdmember

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"go.etcd.io/etcd/client/pkg/v3/types"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/server/v3/embed"

	"github.com/raftsman/raftsman/internal/base/dial"
)

// A member announces a new address through etcd's log, which needs a quorum. So while a node cannot
// reach etcd, it asks the seeds where their members are, and points its own member's transport there.
//
// A copy of a data directory must not take its original's place in this way. A member that has a leader
// can testify, so the checks of a start are repeated with it. Without a leader, only seeds with the same
// list trust each other: each of them has then seen all the others, and would have seen a second copy.

// nowhere replaces the address of a member whose place another has taken. That one would respond as to
// a removed member, and so stop the sender.
const nowhere = "http://127.0.0.1:0"

// claimTTL is how many seconds a member has to announce its address before a copy of it may try.
const claimTTL = 30

// Whereabouts says where a node's member runs.
type Whereabouts struct {
	Member    string `json:"member"` // its id
	Process   string `json:"process"`
	Seeds     string `json:"seeds,omitempty"` // Config.Seeds
	ClientURL string `json:"client_url"`
	PeerURL   string `json:"peer_url"`
	HasLeader bool   `json:"has_leader,omitempty"`
}

// Whereabouts returns nil if the node has no member.
func (m *Membership) Whereabouts() *Whereabouts {
	e := m.server()
	if e == nil {
		return nil
	}
	client := m.clientURL()
	ready, _, _ := m.State()
	return &Whereabouts{e.Server.MemberID().String(), m.process, m.cfg.Seeds, client.String(), m.peerURLText(), ready && !hasStopped(e)}
}

func hasStopped(e *embed.Etcd) bool {
	select {
	case <-e.Server.StopNotify():
		return true
	default:
		return false
	}
}

// trusted returns the seeds' members that a node may use. own is nil if it has none.
func trusted(own *Whereabouts, seeds []Whereabouts) []Whereabouts {
	mutual := own != nil && slices.ContainsFunc(seeds, func(w Whereabouts) bool { return w.Process == own.Process })
	for i, w := range seeds {
		mutual = mutual && !slices.ContainsFunc(seeds[:i], func(o Whereabouts) bool { return o.Member == w.Member && o.Process != w.Process })
	}
	return slices.DeleteFunc(slices.Clone(seeds), func(w Whereabouts) bool {
		_, invalid := types.NewURLs([]string{w.ClientURL, w.PeerURL})
		return invalid != nil || !w.HasLeader && (!mutual || w.Seeds != own.Seeds)
	})
}

// rejoin looks for members that have moved, and reports whether it has changed anything.
func (m *Membership) rejoin(ctx context.Context, cli *clientv3.Client) (changed bool, err error) {
	if m.cfg.AskSeeds == nil {
		return false, nil
	}
	seeds := m.cfg.AskSeeds(ctx)
	own := m.Whereabouts()
	found := trusted(own, seeds)
	if own != nil && !own.HasLeader && len(found) < len(seeds) && time.Since(m.distrusted) > tellAfter {
		m.distrusted = time.Now()
		m.log.Warn("etcd has no leader, and the addresses of some seeds are not used", "seeds", seeds,
			"do", "if addresses have changed, give all nodes the same --seeds with the nodes that run etcd, and stop any copy of a node")
	}
	r, _ := m.Record()
	var endpoints, witnesses []string
	for _, w := range found {
		if !slices.Contains(r.Endpoints, w.ClientURL) && !(m.isHere(w.ClientURL) && slices.ContainsFunc(r.Endpoints, m.isHere)) {
			if endpoints = append(endpoints, w.ClientURL); w.HasLeader {
				witnesses = append(witnesses, w.ClientURL)
			}
		}
	}
	if own != nil {
		seeds = append(seeds, *own)
		e, joins := m.server(), len(witnesses) > 0 && !own.HasLeader
		if joins {
			if err := m.claim(ctx, witnesses, own); err != nil {
				return false, err
			}
		}
		if changed = joins || hasStopped(e) && len(displaced(e, seeds)) > 0; changed {
			m.stop()
			if err := m.restart(ctx, endpoints); err != nil {
				return false, fmt.Errorf("%w: %w", errNotRestarted, err)
			}
		}
		m.redirect(found, seeds)
	}
	if len(endpoints) == 0 {
		return changed, nil
	}
	m.log.Info("the seeds have etcd members at new addresses", "endpoints", endpoints)
	cli.SetEndpoints(append(r.Endpoints, endpoints...)...)
	return true, m.update(func(r *Record) { r.Endpoints = append(r.Endpoints, endpoints...) })
}

// claim keeps a member and its copy from joining at the same time, when neither would find the other.
func (m *Membership) claim(ctx context.Context, witnesses []string, own *Whereabouts) error {
	ctx, cancel := dial.WithTimeout(ctx, requestTimeout)
	defer cancel()
	cli, err := m.clientOf(witnesses)
	if err != nil {
		return err
	}
	defer cli.Close()
	lease, err := cli.Grant(ctx, claimTTL)
	if err != nil {
		return fmt.Errorf("claim this node's etcd member: %w", err)
	}
	key := m.key("moving/" + own.Member)
	resp, err := cli.Txn(ctx).If(clientv3.Compare(clientv3.CreateRevision(key), "=", 0)).
		Then(clientv3.OpPut(key, own.PeerURL, clientv3.WithLease(lease.ID))).Else(clientv3.OpGet(key)).Commit()
	if err != nil {
		return fmt.Errorf("claim this node's etcd member: %w", err)
	}
	if !resp.Succeeded {
		if at := string(resp.Responses[0].GetResponseRange().Kvs[0].Value); at != own.PeerURL {
			return fmt.Errorf("this node's etcd member has just joined from %s: stop the node that is a copy", at)
		}
	}
	return nil
}

// displaced returns the other members at whose known address a different one runs.
func displaced(e *embed.Etcd, running []Whereabouts) (ids []types.ID) {
	for _, one := range e.Server.Cluster().Members() {
		if one.ID != e.Server.MemberID() && slices.ContainsFunc(running, func(w Whereabouts) bool {
			return w.Member != one.ID.String() && slices.Contains(one.PeerURLs, w.PeerURL)
		}) {
			ids = append(ids, one.ID)
		}
	}
	return ids
}

// redirect changes only this member's transport, until etcd's log has the new addresses.
func (m *Membership) redirect(found, running []Whereabouts) {
	e := m.server()
	if e == nil || hasStopped(e) {
		return
	}
	targets := make(map[types.ID]string)
	for _, id := range displaced(e, running) {
		targets[id] = nowhere
	}
	for _, w := range found {
		if id, err := types.IDFromString(w.Member); err == nil {
			targets[id] = w.PeerURL
		}
	}
	for id, url := range targets {
		transportOf(e.Server).UpdatePeer(id, []string{url}) // it ignores this member, and unknown ones
	}
}

// announce gives etcd this member's address. If a member that has moved too is still listed with it, another
// spelling of the port frees this one's old address meanwhile.
func (m *Membership) announce(ctx context.Context, cli *clientv3.Client, id uint64) error {
	url := m.peerURLText()
	_, err := cli.MemberUpdate(ctx, id, []string{url})
	if errors.Is(err, rpctypes.ErrPeerURLExist) {
		host, port, _ := strings.CutLast(url, ":")
		_, err = cli.MemberUpdate(ctx, id, []string{host + ":0" + port})
	}
	if err != nil {
		return fmt.Errorf("tell etcd this node's new address: %w", err)
	}
	return nil
}
