package proxy

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"sync"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/base/dial"
	"github.com/raftsman/raftsman/internal/base/pace"
	"github.com/raftsman/raftsman/internal/cluster/health"
	"github.com/raftsman/raftsman/internal/kafka"
)

const (
	heartbeat      = 300 * time.Millisecond // between questions to a node
	heartbeatLimit = 2 * time.Second        // that its answer may take
	seedPause      = 500 * time.Millisecond // between rounds of looking for nodes
	forgetAfter    = 15 * time.Minute       // a node that nobody has named since
	warnEvery      = time.Minute            // of an address at which no node responds

	featureBeats  = 10 // heartbeats between questions for features, which a raised level changes
	gatewayClient = "raftsman-gateway"
)

// member is a node, under view.mu.
type member struct {
	id       int32
	addr     string
	up       bool               // it answers
	versions map[int16][2]int16 // of its APIs; nil: unknown
	features kafka.Features
	lists    []int32   // the nodes that it knows
	seen     time.Time // when a node named it last
	told     bool      // that another one is in its place
	minority bool      // it has no contact with half of the nodes or more
	refused  bool      // it refused the last connection, so it is not running
	failed   bool      // the last attempt to reach it has failed; a new member is neither up nor failed
	failedAt time.Time // the first of those attempts in a row
	warned   time.Time // of that failure
	timedOut time.Time // when a client's connection to it last did
}

var errElsewhere = errors.New("another node answers at its address")

// watch asks a node all the time whether it is there, until ctx ends or nobody
// knows it any more.
func (v *view) watch(ctx context.Context, m *member) {
	for ctx.Err() == nil {
		v.mu.Lock()
		addr := m.addr
		v.mu.Unlock()
		beats, err := v.follow(ctx, m, addr)
		if ctx.Err() != nil {
			return
		}
		if beats > 0 && closedByNode(err) { // if the node has stopped, the next connection fails
			continue
		}
		if err == context.DeadlineExceeded { // not errors.Is: a wrapped one already says what has timed out
			err = fmt.Errorf("no response within %v", heartbeatLimit)
		}
		if v.lost(m, err) {
			return
		}
		_ = pace.Sleep(ctx, heartbeat) // the loop looks at ctx
	}
}

// follow stays connected to a node and returns how often it has answered and why that has ended.
// Whoever answers has to be that node: nodes that were started again may have one another's address.
func (v *view) follow(ctx context.Context, m *member, addr string) (beats int, err error) {
	l := v.g.dial(m.id, addr)
	defer l.close()
	speaks, err := v.askVersions(ctx, l)
	if err != nil {
		return 0, err
	}
	if err := v.confirm(ctx, l, m.id); err != nil {
		return 0, err
	}
	for {
		if (beats+1)%featureBeats == 0 {
			if speaks, err = v.askVersions(ctx, l); err != nil {
				return beats, err
			}
		}
		hctx, cancel := dial.WithSilenceLimit(ctx, heartbeatLimit)
		resp, err := v.g.ask(hctx, l, metadataRequest(), gatewayClient)
		cancel()
		if err != nil {
			return beats, err
		}
		r := resp.(*kmsg.MetadataResponse)
		if !v.brokers(r.ClusterID, r.Brokers) {
			return beats, errors.New("it belongs to another cluster")
		}
		v.heard(m, addr, speaks, r)
		beats++
		_ = pace.Sleep(ctx, heartbeat) // the loop looks at ctx
		if ctx.Err() != nil {
			return beats, ctx.Err()
		}
	}
}

// confirm asks a node for its number: it describes itself under no other.
func (v *view) confirm(ctx context.Context, l *link, id int32) error {
	ctx, cancel := dial.WithSilenceLimit(ctx, heartbeatLimit)
	defer cancel()
	req := kmsg.NewPtrDescribeConfigsRequest()
	req.Version = 1
	r := kmsg.NewDescribeConfigsRequestResource()
	r.ResourceType, r.ResourceName = kmsg.ConfigResourceTypeBroker, strconv.Itoa(int(id))
	r.ConfigNames = []string{"broker.id"}
	req.Resources = append(req.Resources, r)
	resp, err := v.g.ask(ctx, l, req, gatewayClient)
	if err != nil {
		return err
	}
	told := resp.(*kmsg.DescribeConfigsResponse).Resources
	if len(told) != 1 || told[0].ErrorCode != 0 {
		return fmt.Errorf("%w, %s", errElsewhere, l.addr)
	}
	return nil
}

func (v *view) askVersions(ctx context.Context, l *link) (*kmsg.ApiVersionsResponse, error) {
	ctx, cancel := dial.WithSilenceLimit(ctx, heartbeatLimit)
	defer cancel()
	req := kmsg.NewPtrApiVersionsRequest()
	req.Version, req.ClientSoftwareName, req.ClientSoftwareVersion = 4, "raftsman-gateway", "1"
	resp, err := v.g.ask(ctx, l, req, gatewayClient)
	if err != nil {
		return nil, err
	}
	r := resp.(*kmsg.ApiVersionsResponse)
	return r, kerr.ErrorForCode(r.ErrorCode)
}

// heard notes that a node has answered.
func (v *view) heard(m *member, addr string, speaks *kmsg.ApiVersionsResponse, r *kmsg.MetadataResponse) {
	versions := make(map[int16][2]int16, len(speaks.ApiKeys))
	for _, k := range speaks.ApiKeys {
		versions[k.ApiKey] = [2]int16{k.MinVersion, k.MaxVersion}
	}
	lists := make([]int32, 0, len(r.Brokers))
	for i := range r.Brokers {
		lists = append(lists, r.Brokers[i].NodeID)
	}
	v.mu.Lock()
	came, relisted := !m.up, !slices.Equal(m.lists, lists)
	m.up, m.addr, m.versions, m.lists, m.told = true, addr, versions, lists, false
	m.failed = false
	m.minority = kafka.ContactOf(r) >= health.ContactMinority
	m.features = kafka.Features{Supported: speaks.SupportedFeatures, Finalized: speaks.FinalizedFeatures, Epoch: speaks.FinalizedFeaturesEpoch}
	v.chooseHomeLocked()
	if came || relisted {
		v.notifyLocked()
	}
	v.mu.Unlock()
	if came {
		v.g.log.Info("node is up", "node", m.id, "addr", addr)
	}
}

// lost notes that a node does not answer, and cuts what clients have under way
// there. It returns true when the node is forgotten.
func (v *view) lost(m *member, err error) (gone bool) {
	v.mu.Lock()
	was, wasRefused := m.up, m.refused
	m.up, m.lists, m.refused = false, nil, errors.Is(err, syscall.ECONNREFUSED)
	elsewhere := errors.Is(err, errElsewhere) && !m.told
	m.told = m.told || elsewhere
	if !m.failed {
		m.failedAt = time.Now()
	}
	m.failed = true
	addr := m.addr
	warn := was || elsewhere || time.Since(m.warned) > warnEvery
	if warn {
		m.warned = time.Now()
	}
	if gone = time.Since(m.seen) > forgetAfter; gone {
		delete(v.members, m.id)
	}
	v.chooseHomeLocked()
	if was || m.refused != wasRefused {
		v.notifyLocked()
	}
	v.mu.Unlock()
	switch {
	case was:
		v.g.log.Warn("node is down", "node", m.id, "err", err)
		v.closeControl(m.id)
		v.g.cut(m.id)
	case elsewhere:
		v.g.log.Warn("another node responds at this node's address", "do", "check the Kafka addresses that both nodes advertise", "node", m.id, "err", err)
	case warn:
		v.g.log.Warn("cannot reach a node at the address that it advertises", "node", m.id, "addr", addr, "err", err,
			"do", "if the node is running, check its --kafka-advertise and the firewalls between it and the gateway")
	}
	return gone
}

// unreachable lists the nodes that the gateway has failed to reach.
func (v *view) unreachable() (nodes []int32) {
	v.mu.Lock()
	defer v.mu.Unlock()
	for id, m := range v.members {
		if m.failed {
			nodes = append(nodes, id)
		}
	}
	return nodes
}

// awaitListed returns when the gateway has reached every node in the home node's metadata,
// or when ctx ends. It does not wait for a node that refuses connections.
func (v *view) awaitListed(ctx context.Context) {
	for changed := v.changes(); v.missesListed(); changed = v.changes() {
		select {
		case <-changed:
		case <-ctx.Done():
			return
		}
	}
}

func (v *view) missesListed() bool {
	v.mu.Lock()
	defer v.mu.Unlock()
	home := v.members[v.homeID]
	return home != nil && slices.ContainsFunc(home.lists, func(id int32) bool {
		m := v.members[id]
		return m != nil && !m.up && !m.refused
	})
}

// seek looks for nodes at the given addresses as long as none is there.
func (v *view) seek(ctx context.Context) {
	told := false
	var warned time.Time
	for ctx.Err() == nil {
		changed := v.changes()
		if _, ok := v.home(); ok {
			select {
			case <-changed:
			case <-ctx.Done():
			}
			continue
		}
		addrs, err := v.g.opts.Seeds(ctx)
		if err != nil && !told {
			v.g.log.Warn("cannot look up the nodes, retrying", "err", err)
		}
		told = err != nil
		err = v.knockAll(ctx, addrs)
		if err != nil && ctx.Err() == nil && time.Since(warned) > warnEvery {
			warned = time.Now()
			v.g.log.Warn("no node responds, retrying", "err", err, "do", "if the nodes are running, check that these are their Kafka addresses")
		}
		_ = pace.Sleep(ctx, seedPause) // the loop looks at ctx
	}
}

// knockAll asks at all addresses at once, and fails if each of them has failed.
func (v *view) knockAll(ctx context.Context, addrs []string) error {
	errs := make([]error, len(addrs))
	var wg sync.WaitGroup
	for i, addr := range addrs {
		wg.Go(func() { errs[i] = v.knock(ctx, addr) })
	}
	wg.Wait()
	if slices.Contains(errs, nil) {
		return nil
	}
	return errors.Join(errs...)
}

// knock asks at an address for the nodes.
func (v *view) knock(ctx context.Context, addr string) error {
	ctx, cancel := dial.WithSilenceLimit(ctx, heartbeatLimit)
	defer cancel()
	l := v.g.dial(-1, addr)
	defer l.close()
	resp, err := v.g.ask(ctx, l, metadataRequest(), gatewayClient)
	if err != nil {
		return fmt.Errorf("%s: %w", addr, err)
	}
	r := resp.(*kmsg.MetadataResponse)
	v.brokers(r.ClusterID, r.Brokers)
	return nil
}
