package mirror

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"slices"
	"sync"

	"github.com/raftsman/raftsman/internal/base/dial"
	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/cluster/peers"
	"github.com/raftsman/raftsman/internal/mirror/recopy"
	"github.com/raftsman/raftsman/internal/mirror/report"
	"github.com/raftsman/raftsman/internal/mirror/source"
	"github.com/raftsman/raftsman/internal/replica/partition"
)

// recopyMessage is the request of recopyCall. A node empties the targets that have a halt, and
// describes the ones that it leads, by their position.
type recopyMessage struct {
	Mirror  string          `json:"mirror"`
	Targets []recopy.Target `json:"targets"`
}

// Recopy lists halted partitions, or begins to empty them. Package recopy has the steps in between.
func (s *Service) Recopy(ctx context.Context, name string, req recopy.Request) (resp recopy.Response, _ error) {
	if err := req.Validate(); err != nil {
		return resp, fmt.Errorf("%w: %w", cluster.ErrInvalidMirror, err)
	}
	v, err := s.opts.Store.CurrentMirrors(ctx)
	if err != nil {
		return resp, err
	}
	targets, err := recopyTargets(v, name, req)
	if err != nil {
		return resp, err
	}
	all := s.askLeaders(ctx, v, recopyMessage{name, targets})
	if req.Partition == nil && len(req.Empty) == 0 {
		all = slices.DeleteFunc(all, func(p recopy.Partition) bool { return p.Reason == "" && p.Epoch > 0 })
	}
	s.checkRecopy(ctx, v, v.Mirrors[name], all)
	approved := recopyMessage{Mirror: name}
	for i, t := range req.Empty {
		if p := &all[i]; t.Halt == "" || t.Halt != p.Halt {
			p.Refused = cmp.Or(p.Refused, "it has changed since it was listed")
		} else if p.Refused == "" {
			approved.Targets = append(approved.Targets, t)
		}
	}
	if len(approved.Targets) > 0 {
		s.askLeaders(ctx, v, approved)
	}
	return recopy.Response{Partitions: all}, ctx.Err()
}

// recopyTargets returns the partitions that a request selects, without halts.
func recopyTargets(v *cluster.View, name string, req recopy.Request) (all []recopy.Target, _ error) {
	if err := v.SwitchLevel(); err != nil {
		return nil, err
	}
	if v.Mirrors[name].ID == "" {
		return nil, fmt.Errorf("%w %s", cluster.ErrMirrorUnknown, name)
	}
	for _, t := range req.Empty {
		all = append(all, recopy.Target{Topic: t.Topic, Partition: t.Partition})
	}
	if len(all) > 0 {
		return all, nil
	}
	for _, topic := range activeTopics(v, name) {
		for i := range v.Topics.Get(topic).Partitions {
			if (req.Topic == "" || req.Topic == topic) && (req.Partition == nil || *req.Partition == i) {
				all = append(all, recopy.Target{Topic: topic, Partition: i})
			}
		}
	}
	if len(all) == 0 && req.Topic != "" {
		return nil, fmt.Errorf("%w: mirror %s does not copy that topic or partition, or it is promoted", cluster.ErrMirrorBusy, name)
	}
	return all, nil
}

// askLeaders returns the latest leader's response for each target.
func (s *Service) askLeaders(ctx context.Context, v *cluster.View, msg recopyMessage) []recopy.Partition {
	ctx, cancel := context.WithTimeout(ctx, peerTimeout)
	defer cancel()
	all := make([]recopy.Partition, len(msg.Targets))
	for i, t := range msg.Targets {
		all[i] = recopy.Partition{Target: t, TopicID: v.Topics.Get(t.Topic).ID, Refused: "no leader reports on it; see raftsman cluster health"}
	}
	responses := onAllNodes(s, func(node int32) map[int]recopy.Partition {
		if node == s.opts.Self {
			return s.localRecopy(msg)
		}
		led, _ := recopyCall.Do(ctx, s.opts.Net, node, msg) // after a failure, its partitions count as unreported
		return led
	})
	for _, led := range responses {
		for i, p := range led {
			if i >= 0 && i < len(all) && p.TopicID == all[i].TopicID && p.Epoch > all[i].Epoch {
				all[i] = p
			}
		}
	}
	return all
}

func (s *Service) localRecopy(msg recopyMessage) map[int]recopy.Partition {
	v, led, obstacles := s.opts.Store.View(), map[int]recopy.Partition{}, map[recopy.Target]report.Partition{}
	for _, r := range s.opts.Copier.Partitions(msg.Mirror) {
		if r.State == report.Halted {
			obstacles[recopy.Target{Topic: r.Topic, Partition: r.Partition}] = r
		}
	}
	var marking sync.WaitGroup
	var marked []partition.Mirror
	for i, target := range msg.Targets {
		t := v.Topics.Get(target.Topic)
		p, ok := s.opts.Replicas.Get(peers.PartitionID{TopicID: t.ID, Index: target.Partition})
		if !ok || t.Mirror.Name != msg.Mirror {
			continue
		}
		now := p.Mirror().Progress()
		if !now.Leading {
			continue
		}
		led[i] = describeHalt(t, target, now, obstacles[target])
		if halt, halted := now.Halt(); halted && target.Halt == led[i].Halt && !now.Recopy {
			marked = append(marked, p.Mirror())
			marking.Go(func() {
				if p.Mirror().Recopy(halt) == nil { // otherwise the client repeats its request
					s.opts.Logger.Warn("emptying a halted partition to copy it again", "mirror", msg.Mirror, "topic", target.Topic, "partition", target.Partition, "end", halt.End)
				}
			})
		}
	}
	marking.Wait() // a shard's partitions share one election
	for _, m := range marked {
		m.EndEpoch()
	}
	return led
}

func describeHalt(t cluster.Topic, target recopy.Target, now partition.MirrorProgress, obstacle report.Partition) recopy.Partition {
	target.Halt = ""
	p := recopy.Partition{Target: target, TopicID: t.ID, Epoch: now.Offsets.Epoch, Start: now.Offsets.Start, From: now.Offsets.Start, End: now.Offsets.HighWatermark, Recopies: now.Life}
	switch halt, halted := now.Halt(); {
	case now.Promoted:
		p.Refused = "it is promoted"
	case halted:
		p.Halt = fmt.Sprintf("%.8x", sha256.Sum256(fmt.Appendln(nil, t.ID, target.Partition, halt.Life, halt.Generation, halt.End)))
		if p.Reason, p.Emptying = now.Halted, now.Recopy; now.Diverged {
			p.From = min(max(p.From, now.DivergedAt), p.End)
		}
		if now.Source != t.Mirror.TopicID {
			p.Refused = "it is not a copy of the source's topic"
		}
	case obstacle.Reason != "":
		p.Reason, p.Refused = obstacle.Reason, obstacle.Reason+"; "+obstacle.Remedy
	case now.Life == 0: // otherwise the command may be a repeat
		p.Refused = "it has not halted"
	}
	return p
}

// checkRecopy refuses the halted partitions that would not be filled again now.
func (s *Service) checkRecopy(ctx context.Context, v *cluster.View, m cluster.Mirror, all []recopy.Partition) {
	var due []*recopy.Partition
	m.Topics = nil
	for i := range all {
		switch p := &all[i]; {
		case p.Halt == "" || p.Refused != "" || p.Emptying:
		case m.Promote != nil || v.Topics.Get(p.Topic).Mirror.State != cluster.TopicMirrored:
			p.Refused = "a promotion or a switch is under way: let it end, or cancel it with raftsman mirror resume"
		case m.Paused:
			p.Refused = "the mirror is paused: run raftsman mirror resume"
		default:
			due, m.Topics = append(due, p), append(m.Topics, p.Topic)
		}
	}
	if m.Topics = slices.Compact(m.Topics); len(due) == 0 {
		return
	}
	c, origins, err := s.readOrigins(ctx, m)
	for _, p := range due {
		origin, led := origins[recopy.Target{Topic: p.Topic, Partition: p.Partition}]
		switch t, want := c.Topic(p.Topic), v.Topics.Get(p.Topic).Mirror; {
		case err != nil:
			p.Refused = "the source cannot be read: " + err.Error()
		case c.ID != want.ClusterID || t == nil || t.ID != want.TopicID:
			p.Refused = "the source no longer has the topic, or hides it from the mirror's user; if it was recreated, raftsman topic delete destroys the local one, and the new one is copied"
		case !led:
			p.Refused = "the source cannot be read: the partition has no leader there"
		case origin.TopicID != p.TopicID:
			p.From = p.Start
		default: // a recovery since the halt may have left the source with less
			p.From = max(p.Start, min(p.From, origin.Stable))
		}
	}
}

// readOrigins asks the leaders of a mirror's topics at the source. It fails if the mirror's user may not read one.
func (s *Service) readOrigins(ctx context.Context, m cluster.Mirror) (c source.Cluster, _ map[recopy.Target]partition.Origin, _ error) {
	ctx, cancel := dial.WithTimeout(ctx, probeTimeout)
	defer cancel()
	client, err := s.connect(ctx, m)
	if err != nil {
		return c, nil, err
	}
	defer client.Close()
	if c, err = source.List(ctx, client, m); err == nil {
		err = source.CheckRead(ctx, client, m)
	}
	origins := map[recopy.Target]partition.Origin{}
	source.ListOrigins(ctx, client, c.Topics, func(topic string, index int32, encoded []byte) {
		var o partition.Origin
		_ = json.Unmarshal(encoded, &o) // without an origin, all records are saved
		origins[recopy.Target{Topic: topic, Partition: index}] = o
	})
	return c, origins, err
}
