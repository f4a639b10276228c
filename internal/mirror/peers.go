package mirror

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/cluster/peers"
	"github.com/raftsman/raftsman/internal/mirror/recopy"
	"github.com/raftsman/raftsman/internal/mirror/report"
	"github.com/raftsman/raftsman/internal/raftnet/peercall"
)

const peerTimeout = 3 * time.Second

// The messages are compressed. Reports are repetitive, so 100,000 of them fit into one.
var (
	// progressCall's request is a mirror's name.
	progressCall = peercall.NewCall(peercall.KindMirrorProgress, peercall.CompressedJSON[string](), peercall.CompressedJSON[progress]())
	observeCall  = peercall.NewCall(peercall.KindMirrorRequest, peercall.CompressedJSON[request](), peercall.CompressedJSON[*observation]())
	recopyCall   = peercall.NewCall(peercall.KindMirrorRecopy, peercall.CompressedJSON[recopyMessage](), peercall.CompressedJSON[map[int]recopy.Partition]())
)

// A request for an observation has one of its fields set.
type request struct {
	Observe string          `json:"observe,omitempty"` // asks the controller what it knows of this mirror
	Probe   *cluster.Mirror `json:"probe,omitempty"`   // asks a node for the SourceError that it meets
	Copies  []string        `json:"copies,omitempty"`  // asks a node what these topics had copied at their promotion
	Starts  []string        `json:"starts,omitempty"`  // asks a node where the logs of these topics start
}

// progress has the partitions that one node leads, by local topic id.
type progress map[string][]report.Partition

// listen handles the peers' calls. It is called before the network starts.
func (s *Service) listen(net peercall.Receiver) {
	progressCall.Handle(net, func(_ int32, mirror string) (progress, error) {
		return s.localProgress(mirror), nil
	})
	observeCall.Handle(net, func(_ int32, req request) (*observation, error) {
		return s.respond(req), nil
	})
	recopyCall.Handle(net, func(_ int32, msg recopyMessage) (map[int]recopy.Partition, error) {
		return s.localRecopy(msg), nil
	})
}

// observeAt runs respond on a node, which may be this one. It returns nil if the call fails.
func (s *Service) observeAt(ctx context.Context, node int32, req request) *observation {
	if node == s.opts.Self {
		return s.respond(req)
	}
	observed, err := observeCall.Do(ctx, s.opts.Net, node, req)
	if err != nil {
		return nil
	}
	return observed
}

// onAllNodes runs f for all nodes at once, and returns the results in the order of their ids.
func onAllNodes[T any](s *Service, f func(node int32) T) []T {
	nodes := append(s.opts.Peers.Peers(), s.opts.Self)
	slices.Sort(nodes)
	results := make([]T, len(nodes))
	var wg sync.WaitGroup
	for i, node := range nodes {
		wg.Go(func() { results[i] = f(node) })
	}
	wg.Wait()
	return results
}

func (s *Service) localProgress(mirror string) progress {
	v, led := s.opts.Store.View(), progress{}
	for _, r := range s.opts.Copier.Partitions(mirror) {
		// The copier may still describe a deleted topic of the same name.
		id := v.Topics.Get(r.Topic).ID
		if p, ok := s.opts.Replicas.Get(peers.PartitionID{TopicID: id, Index: r.Partition}); ok {
			if now := p.Mirror().Progress(); r.End <= now.Offsets.HighWatermark && (now.Promoted || r.State != report.Promoted) {
				r.Refusing, r.Bytes = p.Mirror().RefusesForGood(), p.Size()+p.Tier().State().Bytes()
				compacts, _ := p.Mirror().Compaction()
				r.Compacted = p.Mirror().Compacted()
				r.WasCompacted = r.Compacted && !compacts
				led[id] = append(led[id], r)
			}
		}
	}
	return led
}

// gather returns every partition of a mirror's topics, by topic name and index.
func (s *Service) gather(ctx context.Context, v *cluster.View, mirror string) map[string][]report.Partition {
	ctx, cancel := context.WithTimeout(ctx, peerTimeout)
	defer cancel()
	return mergeProgress(v, mirror, onAllNodes(s, func(node int32) progress {
		if node == s.opts.Self {
			return s.localProgress(mirror)
		}
		led, _ := progressCall.Do(ctx, s.opts.Net, node, mirror) // after a failure, its partitions count as unreported
		return led
	}))
}

// noLeader is the Leader of a partition that no node has reported.
const noLeader = -1

func mergeProgress(v *cluster.View, mirror string, nodes []progress) map[string][]report.Partition {
	byName, byID := map[string][]report.Partition{}, progress{}
	for _, name := range v.MirrorTopics(mirror) {
		t := v.Topics.Get(name)
		all := make([]report.Partition, t.Partitions)
		for i := range all {
			all[i] = report.Partition{Topic: name, Partition: int32(i), Leader: noLeader, State: report.Stalled, Reason: "no leader reports on it; see raftsman cluster health"}
		}
		byName[name], byID[t.ID] = all, all
	}
	for _, led := range nodes {
		for id, reports := range led {
			for _, r := range reports {
				if r.Generation < v.Topics.Get(r.Topic).Mirror.Generation { // its leader has not seen the seal
					r = report.Partition{Topic: r.Topic, Partition: r.Partition, Leader: r.Leader, State: report.Starting, Generation: r.Generation, Refusing: r.Refusing}
				}
				if all := byID[id]; r.Partition >= 0 && int(r.Partition) < len(all) && supersedes(r, all[r.Partition]) {
					all[r.Partition] = r
				}
			}
		}
	}
	return byName
}

// supersedes chooses between the reports of a leader and of a deposed one.
func supersedes(r, other report.Partition) bool {
	if r.Generation != other.Generation {
		return r.Generation > other.Generation
	}
	return other.Leader == noLeader || r.State == report.Promoted ||
		other.State != report.Promoted && (r.End > other.End || r.End == other.End && r.State == report.Halted)
}

// respond returns nil for an observation unless this node is the controller.
func (s *Service) respond(req request) *observation {
	if len(req.Copies) > 0 {
		return &observation{Copied: s.localCopies(req.Copies)}
	}
	if len(req.Starts) > 0 {
		return &observation{Starts: s.localStarts(req.Starts)}
	}
	if req.Probe != nil {
		o := new(observation)
		if err := s.probe(context.Background(), *req.Probe); err != nil {
			o.SourceError = err.Error()
		}
		return o
	}
	if t := s.term.Load(); t != nil {
		return new(t.observation(req.Observe))
	}
	return nil
}

// observe asks the controller about a mirror.
func (s *Service) observe(ctx context.Context, v *cluster.View, mirror string) observation {
	ctx, cancel := context.WithTimeout(ctx, peerTimeout)
	defer cancel()
	if v.Winner != nil {
		o := s.observeAt(ctx, v.Winner.Node, request{Observe: mirror})
		if o != nil {
			return *o
		}
	}
	return observation{
		Waiting: []string{"no controller responds"},
		Findings: []report.Finding{finding(report.Warning, "no-controller", "",
			"no controller responds: records are copied, but new topics, settings, group offsets and promotions wait; see raftsman cluster health")},
	}
}

// CheckNodes reports the nodes that cannot read a mirror's credentials or use its source.
func (s *Service) CheckNodes(ctx context.Context, m cluster.Mirror) []report.Finding {
	if err := s.opts.Store.View().MirrorLevel(); err != nil { // older nodes do not know the request
		return []report.Finding{finding(report.Error, "feature-level", "", "%v", err)}
	}
	ctx, cancel := context.WithTimeout(ctx, probeTimeout+peerTimeout)
	defer cancel()
	return slices.Concat(onAllNodes(s, func(node int32) []report.Finding {
		subject := fmt.Sprintf("node %d", node)
		o := s.observeAt(ctx, node, request{Probe: &m})
		switch {
		case o == nil:
			return []report.Finding{finding(report.Warning, "node-unchecked", subject, "the node does not respond, so its access to the source was not checked")}
		case o.SourceError != "":
			return []report.Finding{finding(report.Error, "node-cannot-copy", subject, "%s", o.SourceError)}
		}
		return nil
	})...)
}
