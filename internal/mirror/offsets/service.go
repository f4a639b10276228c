// Package offsets copies the offsets of consumer and share groups from a mirror's source.
//
//	source.go    reads the groups' offsets, and then the topics
//	shares.go    reads share groups' start offsets, and compares their settings
//	ends.go      reads the partitions' ends, and finds commits whose markers may be missing
//	snapshot.go  holds offsets back until the records that were written before them are copied
//	follower.go  one round, on the controller
//	status.go    what operators see of a group
//	service.go   brings offsets to their coordinators, which apply group.MirrorCommit
//
// A Follower has no durable state. Coordinators never lower an offset, so messages may be repeated,
// or come from a former controller.
package offsets

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"github.com/google/uuid"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/cluster/peers"
	"github.com/raftsman/raftsman/internal/coordinator"
	"github.com/raftsman/raftsman/internal/coordinator/group"
	"github.com/raftsman/raftsman/internal/raftnet"
)

const (
	commitTimeout = 5 * time.Second
	// A node gets another message for what exceeds these.
	maxMessageBytes, maxMessageGroups = 8 << 20, 10_000
)

// Options configure a Service.
type Options struct {
	Self    int32
	Net     *raftnet.Net
	Store   *cluster.Store
	Leaders *peers.Leaders
	Groups  *coordinator.Manager
	Logger  *slog.Logger
	Now     func() time.Time
}

// A Service runs on every node.
type Service struct{ opts Options }

// New must be called before the network starts.
func New(opts Options) *Service {
	s := &Service{opts}
	opts.Net.Handle(peers.KindMirrorOffsets, s.handle)
	return s
}

// message is the body of peers.KindMirrorOffsets. The response has an outcome for each commit.
type message struct {
	Mirror  string   `json:"mirror"`
	Commits []commit `json:"commits,omitempty"`
	// Complete says that the round has all of the source's offsets, except those of the Halted topics.
	Complete bool            `json:"complete,omitempty"`
	Halted   map[string]bool `json:"halted,omitempty"`
}

// commit has bytes where clients need not send UTF-8.
type commit struct {
	Group   []byte  `json:"group"`
	Offsets []entry `json:"offsets"`
	Share   bool    `json:"share,omitempty"`
}

type entry struct {
	Topic     string    `json:"topic"`
	TopicID   uuid.UUID `json:"topic_id"` // the local one
	Partition int32     `json:"partition"`
	Offset    int64     `json:"offset"` // unknown only renews the stored one
	Metadata  []byte    `json:"metadata,omitempty"`
}

// outcome is a group.MirrorResponse.
type outcome struct {
	Code   int16   `json:"code,omitempty"`
	InUse  bool    `json:"in_use,omitempty"`
	Stored []int64 `json:"stored,omitempty"`
}

func (c commit) size() int {
	n := 2 * len(c.Group)
	for _, e := range c.Offsets {
		n += 128 + len(e.Topic) + 2*len(e.Metadata)
	}
	return n
}

// deliver sends each coordinating node its share of a round, and returns the outcomes by group.
// Those of groups whose coordinator did not respond are missing.
func (s *Service) deliver(ctx context.Context, all message) map[string]outcome {
	t, ok := s.opts.Store.View().Topics.Lookup(coordinator.OffsetsTopic)
	if !ok {
		if len(all.Commits) > 0 {
			s.opts.Groups.Topic.Ensure()
		}
		return nil
	}
	leaders, shares := make([]int32, t.Partitions), map[int32][]commit{}
	for i := range t.Partitions {
		leader, _ := s.opts.Leaders.Of(peers.PartitionID{TopicID: t.ID, Index: i})
		leaders[i], shares[leader.Node] = leader.Node, nil
	}
	for _, c := range all.Commits {
		node := leaders[group.Coordinates(string(c.Group), t.Partitions)]
		shares[node] = append(shares[node], c)
	}
	delete(shares, 0)
	var wg sync.WaitGroup
	var mu sync.Mutex
	outcomes := make(map[string]outcome, len(all.Commits))
	for node, share := range shares {
		wg.Go(func() {
			for _, msg := range all.split(share) {
				got, err := s.send(ctx, node, msg)
				if err != nil {
					s.opts.Logger.Debug("cannot send mirrored group offsets", "mirror", msg.Mirror, "node", node, "err", err)
					return
				}
				mu.Lock()
				for i := range min(len(got), len(msg.Commits)) {
					outcomes[string(msg.Commits[i].Group)] = got[i]
				}
				mu.Unlock()
			}
		})
	}
	wg.Wait()
	return outcomes
}

// split returns at least one message for some of m's commits. Only the last can be complete.
func (m message) split(commits []commit) (all []message) {
	from, size := 0, 0
	for i, c := range commits {
		if size >= maxMessageBytes || i-from == maxMessageGroups {
			all, from, size = append(all, message{Mirror: m.Mirror, Commits: commits[from:i]}), i, 0
		}
		size += c.size()
	}
	m.Commits = commits[from:]
	return append(all, m)
}

func (s *Service) send(ctx context.Context, node int32, msg message) (outcomes []outcome, err error) {
	ctx, cancel := context.WithTimeout(ctx, commitTimeout+time.Second)
	defer cancel()
	if node == s.opts.Self {
		return s.apply(ctx, msg), nil
	}
	body, err := json.Marshal(msg)
	if err == nil {
		body, err = s.opts.Net.Call(ctx, node, raftnet.Bulk, peers.KindMirrorOffsets, body)
	}
	if err == nil {
		err = json.Unmarshal(body, &outcomes)
	}
	return outcomes, err
}

func (s *Service) handle(from int32, body []byte) ([]byte, error) {
	var msg message
	if err := json.Unmarshal(body, &msg); err != nil {
		return nil, fmt.Errorf("mirrored offsets of node %d: %w", from, err)
	}
	ctx, cancel := context.WithTimeout(context.Background(), commitTimeout)
	defer cancel()
	return json.Marshal(s.apply(ctx, msg))
}

// apply gives the commits to this node's coordinators, and waits for them.
func (s *Service) apply(ctx context.Context, msg message) []outcome {
	type result struct {
		index int
		outcome
	}
	v, outcomes, results := s.opts.Store.View(), make([]outcome, len(msg.Commits)), make(chan result, len(msg.Commits))
	for i, c := range msg.Commits {
		outcomes[i].Code = kerr.RequestTimedOut.Code
		s.submit(v, msg.Mirror, c, func(resp kmsg.Response, err error) {
			o := outcome{Code: kerr.NotCoordinator.Code}
			if r, ok := resp.(*group.MirrorResponse); ok {
				o = outcome{r.ErrorCode, r.InUse, r.Stored}
			} else if refusal, ok := errors.AsType[*kerr.Error](err); ok {
				o.Code = refusal.Code
			}
			results <- result{i, o}
		})
	}
	for range msg.Commits {
		select {
		case r := <-results:
			outcomes[r.index] = r.outcome
			// A refusal for lack of room must not stop the expiry that makes room. Share groups never expire.
			msg.Complete = msg.Complete && (r.Code == 0 || msg.Commits[r.index].Share || r.Code == kerr.InvalidCommitOffsetSize.Code)
		case <-ctx.Done():
			return outcomes
		}
	}
	if msg.Complete {
		s.opts.Groups.MirrorFollowed(msg.Mirror, msg.Halted)
	}
	return outcomes
}

func (s *Service) submit(v *cluster.View, mirror string, c commit, done coordinator.Done) {
	req := &kmsg.OffsetCommitRequest{Group: string(c.Group)}
	for _, e := range c.Offsets {
		if from := v.Topics.Get(e.Topic).Mirror; !from.Active() || from.Name != mirror {
			done(nil, kerr.UnknownTopicID)
			return
		}
		p := kmsg.OffsetCommitRequestTopicPartition{Partition: e.Partition, Offset: e.Offset, Metadata: new(string(e.Metadata))}
		req.Topics = append(req.Topics, kmsg.OffsetCommitRequestTopic{Topic: e.Topic, TopicID: e.TopicID, Partitions: []kmsg.OffsetCommitRequestTopicPartition{p}})
	}
	if t, ok := v.Topics.Lookup(coordinator.OffsetsTopic); ok {
		if co := s.opts.Groups.Of(group.Coordinates(req.Group, t.Partitions)); co != nil {
			co.Do(group.Client{}, group.MirrorCommit{OffsetCommitRequest: req, Share: c.Share}, done)
			return
		}
	}
	done(nil, kerr.NotCoordinator)
}
