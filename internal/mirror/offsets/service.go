// Package offsets copies the offsets of consumer and share groups from a mirror's source.
//
//	source.go     reads the groups' offsets, and then the topics
//	shares.go     reads share groups' start offsets and settings
//	settings.go   decides which of those settings are copied, and reports the others
//	ends.go       reads the partitions' ends, and finds commits whose markers may be missing
//	snapshot.go   holds offsets back until the records that were written before them are copied
//	waits.go      excuses first copies and offline partitions from that
//	follower.go   one round, on the controller
//	history.go    what earlier rounds have seen of a group
//	inventory.go  lists the local groups
//	leftovers.go  removes offsets that the source lacks
//	status.go     what operators see of a group
//	service.go    brings offsets to their coordinators, which apply group.MirrorCommit
//
// A Follower has no durable state, and its messages may be repeated, or come from a former controller. Offsets
// are replaced in both directions, so a message names the offsets that it expects, the topics' generations and
// the revision of the mirror's key. One that a client here has set is lowered only in a switch and after a
// reversal. Below featurelevel.Switches, offsets only rise.
//
// A plain mirror deletes no offsets of a group in which a client here has set one, or that has had members here, or
// that also has offsets in other topics. A mirror's first switch replaces a client's offset. The reverse mirror,
// which a switch creates, keeps it until the group is in use at the source again.
package offsets

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"time"
	"uuid"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/cluster/peers"
	"github.com/raftsman/raftsman/internal/coordinator"
	"github.com/raftsman/raftsman/internal/coordinator/group"
	"github.com/raftsman/raftsman/internal/model/featurelevel"
	"github.com/raftsman/raftsman/internal/model/share"
	"github.com/raftsman/raftsman/internal/raftnet"
	"github.com/raftsman/raftsman/internal/raftnet/peercall"
)

const (
	commitTimeout = 5 * time.Second
	callTimeout   = commitTimeout + time.Second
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
	Secured bool // clients are subject to ACLs
}

// A Service runs on every node.
type Service struct {
	opts Options
	// submitting keeps a message that an older view has admitted from overtaking a later one.
	submitting sync.Mutex
}

// New must be called before the network starts.
func New(opts Options) *Service {
	s := &Service{opts: opts}
	offsetsCall.Handle(opts.Net, s.handleMessage)
	return s
}

var (
	offsetsCall = peercall.JSONCall[message, any](peercall.KindMirrorOffsets)
	commitCall  = peercall.WithResponse[[]outcome](offsetsCall) // has an outcome for each commit
	listCall    = peercall.WithResponse[inventory](offsetsCall) // for a message with List
)

// A message brings a mirror's commits to a node's coordinators, or requests their inventory.
type message struct {
	Mirror  string   `json:"mirror"`
	Commits []commit `json:"commits,omitempty"`
	// Complete says that the round has all of the source's offsets, except those of the Halted topics.
	Complete bool            `json:"complete,omitempty"`
	Halted   map[string]bool `json:"halted,omitempty"`

	// These need featurelevel.Switches.
	Replace int64 `json:"replace,omitempty"` // the revision of the mirror's key; 0 only raises offsets
	List    bool  `json:"list,omitempty"`    // asks for an inventory instead
	Claim   bool  `json:"claim,omitempty"`   // see group.MirrorCommit
}

// commit has bytes where clients need not send UTF-8.
type commit struct {
	Group   []byte  `json:"group"`
	Offsets []entry `json:"offsets"`
	Share   bool    `json:"share,omitempty"`
	Remove  bool    `json:"remove,omitempty"`
	// Finished says that the source reports finished offsets. It needs featurelevel.Queues.
	Finished bool `json:"finished,omitempty"`
}

type entry struct {
	Topic     string    `json:"topic"`
	TopicID   uuid.UUID `json:"topic_id"` // the local one
	Partition int32     `json:"partition"`
	Offset    int64     `json:"offset"` // unknown only renews the stored one
	Metadata  []byte    `json:"metadata,omitempty"`

	Generation int64 `json:"generation,omitempty"`
	Expected   int64 `json:"expected,omitempty"` // the stored offset, with Replace

	Finished share.Finished `json:"finished,omitempty"`
	Reopens  bool           `json:"reopens,omitempty"`
}

// outcome is a group.MirrorResponse.
type outcome struct {
	Code   int16   `json:"code,omitempty"`
	InUse  bool    `json:"in_use,omitempty"`
	Stored []int64 `json:"stored,omitempty"`
	Own    []bool  `json:"own,omitempty"`

	Sums     []uint64 `json:"sums,omitempty"`
	Replaced []bool   `json:"replaced,omitempty"`
}

func outcomeOf(outcomes map[string]outcome, c commit) outcome {
	if o, ok := outcomes[string(c.Group)]; ok {
		return o
	}
	return outcome{Code: kerr.CoordinatorNotAvailable.Code}
}

func (c commit) size() int {
	n := 2 * len(c.Group)
	for _, e := range c.Offsets {
		n += 176 + len(e.Topic) + 2*len(e.Metadata) + len(e.Finished)
	}
	return n
}

// coordinators returns the leader of each partition of the offsets topic, or 0.
func (s *Service) coordinators() []int32 {
	t := s.opts.Store.View().Topics.Get(coordinator.OffsetsTopic)
	nodes := make([]int32, t.Partitions)
	for i := range t.Partitions {
		leader, _ := s.opts.Leaders.Of(peers.PartitionID{TopicID: t.ID, Index: i})
		nodes[i] = leader.Node
	}
	return nodes
}

// deliver sends each coordinating node its share of a round, and returns the outcomes by group.
// Those of groups whose coordinator did not respond are missing.
func (s *Service) deliver(ctx context.Context, all message) map[string]outcome {
	leaders, shares := s.coordinators(), map[int32][]commit{}
	if len(leaders) == 0 {
		if len(all.Commits) > 0 {
			s.opts.Groups.Topic.Ensure()
		}
		return nil
	}
	for _, node := range leaders {
		shares[node] = nil
	}
	for _, c := range all.Commits {
		node := leaders[group.Coordinates(string(c.Group), int32(len(leaders)))]
		shares[node] = append(shares[node], c)
	}
	delete(shares, 0)
	var wg sync.WaitGroup
	var mu sync.Mutex
	outcomes := make(map[string]outcome, len(all.Commits))
	for node, commits := range shares {
		wg.Go(func() {
			for _, msg := range all.split(commits) {
				got, err := s.applyAt(ctx, node, msg)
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
			all, from, size = append(all, message{Mirror: m.Mirror, Replace: m.Replace, Claim: m.Claim, Commits: commits[from:i]}), i, 0
		}
		size += c.size()
	}
	m.Commits = commits[from:]
	return append(all, m)
}

// applyAt runs apply on a node, which may be this one.
func (s *Service) applyAt(ctx context.Context, node int32, msg message) ([]outcome, error) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	if node == s.opts.Self {
		return s.apply(ctx, msg), nil
	}
	return commitCall.Do(ctx, s.opts.Net, node, msg)
}

// handleMessage returns the inventory if a peer requests it, and otherwise the outcomes of the peer's commits.
func (s *Service) handleMessage(_ int32, msg message) (any, error) {
	ctx, cancel := context.WithTimeout(context.Background(), commitTimeout)
	defer cancel()
	if msg.List {
		return s.inventory(ctx, msg), nil
	}
	return s.apply(ctx, msg), nil
}

// apply gives the commits to this node's coordinators, and waits for them.
func (s *Service) apply(ctx context.Context, msg message) []outcome {
	type result struct {
		index int
		outcome
	}
	if msg.Replace != 0 {
		s.opts.Store.CatchUp(ctx, msg.Replace)
	}
	s.submitting.Lock()
	v, outcomes, results := s.opts.Store.View(), make([]outcome, len(msg.Commits)), make(chan result, len(msg.Commits))
	for i, c := range msg.Commits {
		outcomes[i].Code = kerr.RequestTimedOut.Code
		s.submit(v, msg, c, func(resp kmsg.Response, err error) {
			o := outcome{Code: kerr.NotCoordinator.Code}
			if r, ok := resp.(*group.MirrorResponse); ok {
				o = outcome{r.ErrorCode, r.InUse, r.Stored, r.Own, r.Sums, r.Replaced}
				if c.Remove && r.ErrorCode == 0 && !r.InUse {
					s.opts.Logger.Info("deleted offsets that a mirror's source no longer has", "mirror", msg.Mirror, "group", string(c.Group), "offsets", r.Stored)
				}
			} else if refusal, ok := errors.AsType[*kerr.Error](err); ok {
				o.Code = refusal.Code
			}
			results <- result{i, o}
		})
	}
	s.submitting.Unlock()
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

func (s *Service) submit(v *cluster.View, msg message, c commit, done coordinator.Done) {
	if m := v.Mirrors[msg.Mirror]; (msg.Replace != 0 || m.Switching()) && msg.Replace != m.ModRevision {
		done(nil, kerr.StaleControllerEpoch)
		return
	}
	req := group.MirrorCommit{OffsetCommitRequest: &kmsg.OffsetCommitRequest{Group: string(c.Group)}, Share: c.Share, Remove: c.Remove, Claim: msg.Claim, Mark: v.Level.Level >= featurelevel.Switches}
	r := round{name: msg.Mirror, view: v}
	for _, e := range c.Offsets {
		if !r.mirrors(e.Topic) || v.Topics.Get(e.Topic).Mirror.Generation != e.Generation {
			done(nil, kerr.UnknownTopicID)
			return
		}
		if msg.Replace != 0 {
			req.Expected = append(req.Expected, e.Expected)
		}
		if c.Finished {
			req.Finished, req.Reopens = append(req.Finished, e.Finished), append(req.Reopens, e.Reopens)
		}
		p := kmsg.OffsetCommitRequestTopicPartition{Partition: e.Partition, Offset: e.Offset, Metadata: new(string(e.Metadata))}
		req.Topics = append(req.Topics, kmsg.OffsetCommitRequestTopic{Topic: e.Topic, TopicID: e.TopicID, Partitions: []kmsg.OffsetCommitRequestTopicPartition{p}})
	}
	if t, ok := v.Topics.Lookup(coordinator.OffsetsTopic); ok {
		if co := s.opts.Groups.Of(group.Coordinates(req.Group, t.Partitions)); co != nil {
			co.Do(group.Client{}, req, done)
			return
		}
	}
	done(nil, kerr.NotCoordinator)
}
