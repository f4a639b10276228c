package etcdmember

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
	"go.etcd.io/etcd/server/v3/embed"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/raftsman/raftsman/internal/base/dial"
	"github.com/raftsman/raftsman/internal/base/jobs"
	"github.com/raftsman/raftsman/internal/base/pace"
)

const (
	upkeepEvery = 5 * time.Second
	upkeepSoon  = 500 * time.Millisecond // while something is under way
	lockTTL     = 10                     // seconds
	tellAfter   = time.Minute            // that something is in the way

	answerTimeout = time.Second // for a member to say who it is
)

var errBeingAdded = errors.New("another node is being added to etcd; if that one is permanently lost, remove it: etcdctl member list, etcdctl member remove ID")

// Run extends etcd by this node while it has less than three members, has its own
// member promoted, and keeps the record true, until ctx ends. For clusters that run
// their own etcd. It returns an error when the member has stopped by itself.
func (m *Membership) Run(ctx context.Context) error {
	cli, err := m.client()
	if err != nil {
		return err
	}
	defer cli.Close()
	ctx, cancel := context.WithCancel(ctx)
	var wg sync.WaitGroup
	defer wg.Wait()
	defer cancel()
	wg.Go(func() { m.watchLag(ctx) })
	wg.Go(func() { m.shareLookups(ctx) })
	next := time.NewTimer(0)
	defer next.Stop()
	var blocked, newCAs time.Time
	started := time.Now()
	var checkCAs <-chan time.Time
	if m.tls != nil {
		tick := time.NewTicker(upkeepSoon)
		defer tick.Stop()
		checkCAs = tick.C
	}
	for {
		e := m.server()
		var failed <-chan error
		var stopped <-chan struct{}
		if e != nil {
			failed, stopped = e.Err(), e.Server.StopNotify()
		}
		select {
		case <-ctx.Done():
			return nil
		case err := <-failed:
			return fmt.Errorf("etcd: %w", err)
		case <-stopped:
			err := m.whyStopped(ctx, cli)
			if err != nil && ctx.Err() == nil {
				if _, failed := m.rejoin(ctx, cli); failed != nil || m.server() != e {
					err = failed
				}
			}
			if ctx.Err() != nil {
				return nil // the question was cut short, and the member was to stop anyway
			}
			if err != nil {
				return err
			}
			continue
		case <-checkCAs:
			if err := m.followCAs(&newCAs); err != nil {
				return err
			}
			continue
		case <-next.C:
		}
		busy, err := m.upkeep(ctx, cli)
		m.report(err)
		switch {
		case ctx.Err() != nil:
			return nil
		case errors.Is(err, errNotRestarted):
			return err
		case err == nil:
			blocked = time.Time{}
		case blocked.IsZero():
			blocked = time.Now()
			m.log.Debug("maintaining etcd membership", "err", err)
		case time.Since(blocked) > tellAfter:
			blocked = time.Now()
			m.log.Warn("cannot maintain etcd membership, retrying", "err", err)
		}
		// Nodes that start together wait for each other, and etcd survives no failure until they are members.
		if busy || err != nil && !m.running() && time.Since(started) < tellAfter {
			next.Reset(pace.Jitter(upkeepSoon)) // a fixed pace can miss every result of shareLookups
		} else {
			next.Reset(upkeepEvery)
		}
	}
}

// addressTaken is the error of a node whose etcd address is used by another.
type addressTaken struct{ error }

// report passes the result of upkeep to health. Nodes that share a machine work without members of their own.
func (m *Membership) report(err error) {
	var harmless error
	if r, _ := m.Record(); r.Member == "" && errors.As(err, new(addressTaken)) {
		harmless, err = err, nil
	}
	jobs.EtcdAddress.Note(m.cfg.Board, nil, harmless)
	jobs.EtcdMembers.Note(m.cfg.Board, nil, err)
}

// upkeep does one thing at a time; busy says that there is more to come soon.
func (m *Membership) upkeep(whole context.Context, cli *clientv3.Client) (busy bool, err error) {
	ctx, cancel := dial.WithTimeout(whole, requestTimeout)
	defer cancel()
	list, err := m.list(ctx, cli)
	if err != nil {
		busy, failed := m.rejoin(whole, cli)
		return busy, errors.Join(err, failed)
	}
	if err := m.follow(ctx, cli, list.Members); err != nil {
		return false, err
	}
	leave, retired := m.wishes()
	var refused []error // what may be possible once something else was done
	if e := m.server(); e != nil {
		refused = append(refused, FollowLevel(ctx, e.Server, m.level()))
	}
	for _, one := range list.Members {
		if one.Name != "" && slices.Contains(retired, one.Name) {
			if len(list.Members) == 2 && !m.mayLeaveSoleMember() {
				continue // the nodes with a member will remove it
			}
			err := m.retire(ctx, cli, one, voters(list.Members))
			if err == nil {
				return true, nil
			}
			refused = append(refused, err)
		}
	}
	busy, err = m.take(ctx, cli, list.Members, leave)
	return busy, errors.Join(append(refused, err)...)
}

// take brings this node's own member a step further.
func (m *Membership) take(ctx context.Context, cli *clientv3.Client, members []*etcdserverpb.Member, leave bool) (busy bool, err error) {
	if err := m.remember(ctx, cli); err != nil {
		return false, err
	}
	r, _ := m.Record()
	mine, err := m.own(members)
	switch {
	case leave && r.Member == "":
		return false, nil
	case err != nil:
		return false, err
	case r.Member == "" && voters(members) >= wanted && mine == nil:
		return false, nil
	case mine == nil && voters(members) < len(members):
		return false, errBeingAdded
	case r.Member == "" || !m.running():
		err := m.extend(ctx, cli)
		return err == nil, err
	case mine == nil:
		return false, fmt.Errorf("etcd has no member %s", r.Member) // it will stop by itself
	case mine.IsLearner:
		if _, err := cli.MemberPromote(ctx, mine.ID); errors.Is(err, rpctypes.ErrMemberNotLearner) {
			return true, nil
		} else if err != nil { // most often it has not caught up yet
			return true, fmt.Errorf("promote this node's etcd member: %w", err)
		}
		m.log.Info("this node's etcd member was promoted to a voter", "member", r.Member, "members", len(members))
		return true, nil
	case m.tls.strict() && !m.peerTLS.Load():
		if m.cfg.Node != nil && m.cfg.Node() == 0 {
			return true, nil // its start may yet be refused, because other nodes have no certificates
		}
		return true, m.movePeerToTLS(ctx, cli, mine.ID)
	case !slices.Equal(mine.PeerURLs, []string{m.peerURLText()}):
		return false, m.announce(ctx, cli, mine.ID)
	case voters(members) >= wanted:
		return false, m.publishStarts(ctx, cli)
	}
	return false, nil
}

// remember keeps the name of this node's member in etcd, under the node's id: a node that has
// lost its whole data directory learns there which member it had.
func (m *Membership) remember(ctx context.Context, cli *clientv3.Client) error {
	r, _ := m.Record()
	if m.cfg.Node == nil || r.Member == "" && r.Former != "" {
		return nil
	}
	node := m.cfg.Node()
	if node == 0 {
		return nil // another process may have this id
	}
	key := m.key(fmt.Sprintf("members/%d", node))
	resp, err := cli.Get(ctx, key)
	if err != nil {
		return fmt.Errorf("read %s: %w", key, err)
	}
	was := ""
	if len(resp.Kvs) > 0 {
		was = string(resp.Kvs[0].Value)
	}
	switch {
	case was == r.Member:
		return nil
	case r.Member == "":
		return m.update(func(r *Record) { r.Former = was })
	}
	if _, err := cli.Put(ctx, key, r.Member); err != nil {
		return fmt.Errorf("write %s: %w", key, err)
	}
	return nil
}

// key is one that no node reads as the cluster's.
func (m *Membership) key(name string) string {
	return m.cfg.Prefix + "-etcd/" + m.cfg.Cluster + "/" + name
}

func (m *Membership) running() bool { return m.server() != nil }

func (m *Membership) server() *embed.Etcd {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.etcd
}

func (m *Membership) peerURLText() string {
	u := m.peerURL()
	return u.String()
}

// own returns this node's member, or what is left of it: that of its name, or one at its
// address that has none yet. Another one there is that of a node which had the address
// before, and which may be back at another one.
func (m *Membership) own(members []*etcdserverpb.Member) (*etcdserverpb.Member, error) {
	r, _ := m.Record()
	one := find(members, cmp.Or(r.Member, r.Former), m.peerURLText())
	replaces := m.hostName != "" && r.Member == "" // a host name stays with its machine, also with a new disk
	if one != nil && !replaces && one.Name != "" && one.Name != r.Member && one.Name != r.Former {
		return nil, addressTaken{fmt.Errorf("etcd knows another node's member, %s, at this node's address: start that node, at an address of its own; if it is permanently lost, decommission it, or remove its member: etcdctl member remove %x", one.Name, one.ID)}
	}
	return one, nil
}

// find returns the member of that name, or else the one at that address.
func find(members []*etcdserverpb.Member, name, peer string) *etcdserverpb.Member {
	var at *etcdserverpb.Member
	for _, one := range members {
		if name != "" && one.Name == name {
			return one
		}
		if slices.Contains(one.PeerURLs, peer) {
			at = one
		}
	}
	return at
}

func voters(members []*etcdserverpb.Member) (n int) {
	for _, one := range members {
		if !one.IsLearner {
			n++
		}
	}
	return n
}

func (m *Membership) etcdID() uint64 {
	if m.cfg.EtcdID == nil {
		return 0
	}
	return m.cfg.EtcdID()
}

// list asks this cluster's etcd for its members.
func (m *Membership) list(ctx context.Context, cli *clientv3.Client) (*clientv3.MemberListResponse, error) {
	for {
		list, err := cli.MemberList(ctx)
		if err != nil {
			r, _ := m.Record()
			cli.SetEndpoints(r.Endpoints...) // those that were left out may be all that is left
			return nil, fmt.Errorf("list etcd's members: %w", err)
		}
		known := m.etcdID()
		if known == 0 || list.Header.ClusterId == known {
			return list, nil
		}
		all := cli.Endpoints()
		own := m.ownEndpoints(ctx, cli, all)
		if len(own) == len(all) {
			return nil, fmt.Errorf("another etcd answers at %s, with cluster id %x; this cluster's has %x", strings.Join(all, ","), list.Header.ClusterId, known)
		}
		cli.SetEndpoints(own...)
	}
}

// ownEndpoints leaves out those at which another etcd answers: a machine that is gone for
// good may have left its address to one. Where none is this cluster's they all stay, since
// its metadata may be about to be restored there.
func (m *Membership) ownEndpoints(ctx context.Context, cli *clientv3.Client, endpoints []string) []string {
	known := m.etcdID()
	if known == 0 {
		return endpoints
	}
	ctx, cancel := dial.WithTimeout(ctx, answerTimeout)
	defer cancel()
	ids := make([]uint64, len(endpoints)) // 0: no answer
	var asking sync.WaitGroup
	for i, e := range endpoints {
		asking.Go(func() {
			if status, err := cli.Status(ctx, e); err == nil {
				ids[i] = status.Header.ClusterId
			}
		})
	}
	asking.Wait()
	if !slices.Contains(ids, known) {
		return endpoints
	}
	r, _ := m.Record()
	var own []string
	for i, e := range endpoints {
		if ids[i] == 0 || ids[i] == known {
			own = append(own, e)
		} else if slices.Contains(r.Endpoints, e) { // else it was said
			m.log.Warn("another etcd responds at one of this cluster's addresses; ignoring that address", "endpoint", e, "etcd", fmt.Sprintf("%x", ids[i]), "want", fmt.Sprintf("%x", known))
		}
	}
	return own
}

// follow keeps the endpoints of the record and of a client.
func (m *Membership) follow(ctx context.Context, cli *clientv3.Client, members []*etcdserverpb.Member) error {
	var endpoints []string
	for _, one := range members {
		if !one.IsLearner && one.Name != "" {
			endpoints = append(endpoints, one.ClientURLs...)
		}
	}
	if len(endpoints) == 0 {
		return nil
	}
	endpoints = m.ownEndpoints(ctx, cli, endpoints)
	slices.Sort(endpoints)
	// The node reaches its own member without DNS, and a clone of its disk knows where to find it.
	// The order stays the same on all nodes: see followCAs.
	if own := m.bound(m.clientURL()); m.hostName != "" {
		if i := slices.IndexFunc(endpoints, m.isHere); i >= 0 {
			endpoints[i] = own.String()
		}
	}
	if now := slices.Sorted(slices.Values(cli.Endpoints())); !slices.Equal(now, slices.Sorted(slices.Values(endpoints))) {
		cli.SetEndpoints(endpoints...)
	}
	return m.update(func(r *Record) { r.Endpoints = endpoints })
}

// extend adds this node as a learner and starts it. What an earlier attempt has left
// is taken up.
func (m *Membership) extend(ctx context.Context, cli *clientv3.Client) error {
	err := m.portsFree()
	if m.portsTaken.Store(err != nil); err != nil {
		return addressTaken{err} // a neighbour on this machine may have them
	}
	session, err := concurrency.NewSession(cli, concurrency.WithTTL(lockTTL), concurrency.WithContext(ctx))
	if err == nil && session == nil {
		err = errors.New("etcd gave no lease")
	}
	if err != nil {
		return fmt.Errorf("extend etcd: %w", err)
	}
	defer session.Close()
	lock := concurrency.NewMutex(session, m.key("extend"))
	if err := lock.TryLock(ctx); err != nil {
		return fmt.Errorf("extend etcd: %w", err)
	}
	list, err := m.list(ctx, cli)
	if err != nil {
		return err
	}
	mine, err := m.own(list.Members)
	if err != nil {
		return err
	}
	members := list.Members
	if mine != nil && (mine.Name != "" || m.dir.hasEtcd()) {
		// Its data is gone or could not be started: it is dead, and its number must not be
		// used with an empty log.
		if at := m.runsAt(ctx, answerTimeout, mine.Name, mine.ClientURLs); at != "" {
			return fmt.Errorf("this node's former etcd member, %s, is alive at %s, and stays", mine.Name, at)
		}
		m.log.Info("removing this node's former etcd member, whose data is gone", "member", mine.Name)
		removed, err := cli.MemberRemove(ctx, mine.ID)
		if err != nil {
			return fmt.Errorf("remove this node's former etcd member: %w", err)
		}
		mine, members = nil, removed.Members // it keeps the lock, or a node without a member could take its place
	}
	peer := m.peerURLText()
	if mine == nil {
		if voters(members) >= wanted {
			return m.update(func(r *Record) { r.Member = "" })
		}
		added, err := cli.MemberAddAsLearner(ctx, []string{peer})
		if errors.Is(err, rpctypes.ErrTooManyLearners) {
			return errBeingAdded
		}
		if err != nil {
			return fmt.Errorf("add this node to etcd: %w", err)
		}
		members = added.Members
	}
	name := newName()
	if err := m.update(func(r *Record) { r.Member, r.Former, r.Host, r.Starts = name, "", m.host, 0 }); err != nil {
		return err
	}
	var initial []string
	for _, one := range members {
		who := one.Name
		if slices.Contains(one.PeerURLs, peer) {
			who = name
		}
		for _, u := range one.PeerURLs {
			initial = append(initial, who+"="+u)
		}
	}
	if err := m.dir.fs.RemoveAll(m.dir.etcd()); err != nil {
		return err
	}
	m.log.Info("this node is becoming an etcd member", "member", name, "peer", peer)
	return m.start(embed.ClusterStateFlagExisting, strings.Join(initial, ","))
}

// runsAt returns at which of the endpoints the member of that name answers, in another
// process than this; "" for none.
func (m *Membership) runsAt(ctx context.Context, patience time.Duration, name string, endpoints []string) string {
	for _, e := range endpoints {
		ctx, cancel := dial.WithTimeout(ctx, patience)
		defer cancel()
		if m.isHere(e) && (m.hostName == "" || !listens(ctx, e)) { // on a clone, the name leads to the original
			continue
		}
		cli, err := m.clientOf([]string{e})
		if err != nil {
			continue
		}
		list, err := cli.MemberList(ctx, clientv3.WithSerializable()) // also without a majority
		cli.Close()
		if err != nil {
			continue
		}
		if one := find(list.Members, name, ""); one != nil && one.ID == list.Header.MemberId {
			return e
		}
	}
	return ""
}

func (m *Membership) wishes() (leave bool, retired []string) {
	if m.cfg.Retired == nil {
		return false, nil
	}
	return m.cfg.Retired()
}

// retire removes a decommissioned or denied node's member. All nodes try, and one does it; etcd
// refuses what would cost it its majority.
func (m *Membership) retire(ctx context.Context, cli *clientv3.Client, gone *etcdserverpb.Member, voters int) error {
	if voters <= 1 && !gone.IsLearner {
		return fmt.Errorf("member %s of a decommissioned node is etcd's only one, and stays: start another node", gone.Name)
	}
	if _, err := cli.MemberRemove(ctx, gone.ID); err != nil && !errors.Is(err, rpctypes.ErrMemberNotFound) {
		return fmt.Errorf("remove member %s of a decommissioned or denied node from etcd: %w", gone.Name, err)
	}
	m.log.Info("a decommissioned or denied node's etcd member is removed", "member", gone.Name)
	if r, _ := m.Record(); r.Member == gone.Name {
		return m.leave()
	}
	return nil
}

// leave makes the node a client of etcd. Its member was removed.
func (m *Membership) leave() error {
	m.log.Info("this node is decommissioned and continues as an etcd client")
	m.stop()
	m.mu.Lock()
	m.trusted = nil
	m.mu.Unlock()
	if err := m.update(func(r *Record) { r.Member = "" }); err != nil {
		return err
	}
	return m.dir.fs.RemoveAll(m.dir.etcd())
}

// whyStopped says why the member has stopped by itself; nil when it was to.
func (m *Membership) whyStopped(ctx context.Context, cli *clientv3.Client) error {
	ctx, cancel := dial.WithTimeout(ctx, requestTimeout)
	defer cancel()
	r, _ := m.Record()
	list, err := m.list(ctx, cli)
	if err == nil && find(list.Members, r.Member, "") == nil {
		if leave, _ := m.wishes(); leave { // another node was quicker
			return m.leave()
		}
		return fmt.Errorf("this node's etcd member, %s, was removed: remove %s and start the node again, without it or as a new one", r.Member, m.dir.etcd())
	}
	if status.Code(err) == codes.PermissionDenied {
		return fmt.Errorf("this node is in the other nodes' deny files, and its etcd member has stopped: to readmit it, remove those lines and %s", m.dir.etcd())
	}
	return fmt.Errorf("this node's etcd member, %s, has stopped: see the log before this", r.Member)
}
