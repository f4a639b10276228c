package integrity

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/model/featurelevel"
	"github.com/raftsman/raftsman/internal/raftnet/peercall"
	"github.com/raftsman/raftsman/internal/replica/partition/remote"
	"github.com/raftsman/raftsman/internal/replica/tiering"
)

// minOtherProbes is how many nodes besides the leader should probe before an eviction. Nodes without a
// replica fill up the number, so that even a single replica cannot evict to a copy that only it uses.
const minOtherProbes = 2

// abstainAfter is how long an eviction waits for a node that it does not need: one without a replica, or
// any other once a node has confirmed the objects.
const abstainAfter = 2 * time.Second

var (
	probeCall  = peercall.JSONCall[tiering.Probe, tiering.ProbeResult](peercall.KindProbeStore)
	uploadCall = peercall.JSONCall[uploadRequest, peercall.None](peercall.KindUploadAgain)
)

// uploadRequest asks a partition's leader to upload a lost segment again.
type uploadRequest struct {
	TopicID   string         `json:"topic_id"`
	Partition int32          `json:"partition"`
	Replica   uint64         `json:"replica"`
	Lost      remote.Segment `json:"lost"`
}

func (in *Service) handleProbe(_ int32, p tiering.Probe) (tiering.ProbeResult, error) {
	return in.Tiering.Probe(p), nil
}

// handleUpload uploads a lost segment again, within repairTimeout.
func (in *Service) handleUpload(_ int32, r uploadRequest) (peercall.None, error) {
	ctx, cancel := context.WithTimeout(context.Background(), repairTimeout)
	defer cancel()
	return peercall.None{}, in.uploadAgain(ctx, r)
}

// ProbeOthers implements tiering.Options.ProbeOthers. A node that fails is left out, unless it has a replica.
func (in *Service) ProbeOthers(ctx context.Context, topic string, p tiering.Probe) []tiering.ProbeResult {
	view := in.Store.View()
	var nodes, holders []int32
	add := func(node int32) {
		if node != in.Self && in.Peers.Alive(node) && !slices.Contains(nodes, node) {
			nodes = append(nodes, node)
		}
	}
	for _, r := range view.Assignments.Get(cluster.TopicPartition{Topic: topic, Partition: p.Partition}).Replicas {
		if add(r.Node); r.Node != in.Self {
			holders = append(holders, r.Node)
		}
	}
	replicas, ring := len(nodes), slices.Sorted(slices.Values(in.Peers.Peers()))
	self, _ := slices.BinarySearch(ring, in.Self)
	for _, node := range slices.Concat(ring[self:], ring[:self]) {
		if len(nodes) < minOtherProbes && view.Wishes[node].State != cluster.WishDecommissioned {
			add(node)
		}
	}
	results := probeAll(ctx, nodes, replicas, func(ctx context.Context, node int32) tiering.ProbeResult { return in.probeAt(ctx, node, p) })
	return votes(results, holders, p.History.Local)
}

// votes has a result for each holder of a replica, even one that is down: an eviction cannot commit
// without one of them, and they may be back by then.
func votes(results []tiering.ProbeResult, holders []int32, from int64) []tiering.ProbeResult {
	results = slices.DeleteFunc(results, func(r tiering.ProbeResult) bool {
		return r.Error != "" && !r.Missing && !slices.Contains(holders, r.Node)
	})
	for _, node := range holders {
		if !slices.ContainsFunc(results, func(r tiering.ProbeResult) bool { return r.Node == node }) {
			results = append(results, tiering.ProbeResult{Node: node, Stored: from, Error: "it is down"})
		}
	}
	return results
}

// probeAll asks all nodes at once. Those with replicas come first.
func probeAll(ctx context.Context, nodes []int32, replicas int, ask func(context.Context, int32) tiering.ProbeResult) []tiering.ProbeResult {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	brief, cancelBrief := context.WithTimeout(ctx, abstainAfter)
	defer cancelBrief()
	confirmed := sync.OnceFunc(func() {
		timer := time.AfterFunc(abstainAfter, cancel)
		context.AfterFunc(ctx, func() { timer.Stop() })
	})
	results := make([]tiering.ProbeResult, len(nodes))
	var calls sync.WaitGroup
	for i, node := range nodes {
		limit := ctx
		if i >= replicas {
			limit = brief
		}
		calls.Go(func() {
			if results[i] = ask(limit, node); results[i].Error == "" {
				confirmed()
			}
		})
	}
	calls.Wait()
	return results
}

func (in *Service) probeAt(ctx context.Context, node int32, p tiering.Probe) (r tiering.ProbeResult) {
	var failed error
	skipped := in.probes.do(node, func() bool {
		r, failed = probeCall.Do(ctx, in.Host.Net(), node, p)
		return failed == nil && (r.Error == "" || r.Missing)
	})
	if err := cmp.Or(skipped, failed); err != nil {
		return tiering.ProbeResult{Node: node, Stored: p.History.Local, Error: err.Error()}
	}
	return r
}

// repairObject implements tiering.VerifyOptions.Repair.
func (in *Service) repairObject(ctx context.Context, topicID string, index int32, lost remote.Segment) error {
	if in.Store.View().Level.Level < featurelevel.Evidence {
		return tiering.ErrRepairLevel
	}
	_, leader, err := in.findLeader(ctx, topicID, index)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, repairTimeout)
	defer cancel()
	r := uploadRequest{topicID, index, leader.ID, lost}
	if leader.Node == in.Self {
		return in.uploadAgain(ctx, r)
	}
	_, err = uploadCall.Do(ctx, in.Host.Net(), leader.Node, r)
	return err
}

func (in *Service) uploadAgain(ctx context.Context, r uploadRequest) error {
	p, err := in.replica(r.TopicID, r.Partition, r.Replica)
	if err != nil {
		return err
	}
	return in.Tiering.Repair(ctx, p.Tier(), r.Lost)
}
