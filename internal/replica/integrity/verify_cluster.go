package integrity

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/time/rate"

	"github.com/raftsman/raftsman/internal/base/pace"
	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/replica/tiering"
)

const (
	verifyTimeout  = 2 * time.Minute  // for one answer: it may have to read a whole segment
	verifyPatience = 10 * time.Second // for replicas to have applied what others have
	verifyPoll     = 100 * time.Millisecond
	verifyRetries  = 3
	progressEvery  = time.Second
)

// errVerifying says that a node verifies already.
var errVerifying = errors.New("this node is already running a verification: wait for it, or use another node")

// Verify runs a verification for an operator; see gateway.Options.
func (in *Service) Verify(ctx context.Context, options []byte, emit func(event any) error) error {
	var opts VerifyOptions
	if err := json.Unmarshal(options, &opts); err != nil {
		return fmt.Errorf("options: %w", err)
	}
	if !in.verifying.TryLock() {
		return errVerifying
	}
	v := &clusterVerifier{in: in, opts: opts, pace: pace.NewLimiter(opts.Rate), emit: emit, told: time.Now()}
	v.objects = in.Tiering.NewVerifier(tiering.VerifyOptions{SkipData: opts.SkipObjectData, State: in.leaderTiers, Progress: v.countObjects})
	if opts.Repair {
		v.objects.Repair = in.repairObject
	}
	err := v.run(ctx)
	in.verifying.Unlock() // whoever hears of the end may ask again
	if err != nil {
		return err
	}
	return emit(VerifyEvent{Done: &v.so})
}

// clusterVerifier compares the replicas of all partitions, one partition after
// the other.
type clusterVerifier struct {
	in   *Service
	opts VerifyOptions
	pace *rate.Limiter
	emit func(event any) error
	so   VerifyProgress
	told time.Time

	objects  *tiering.Verifier
	tiered   []string   // the topics with a tiered partition so far
	counting sync.Mutex // guards so, told and emit while objects are downloaded
}

func (v *clusterVerifier) run(ctx context.Context) error {
	view := v.in.Store.View()
	if view.Source == cluster.SourceNone {
		return errors.New("this node does not know the cluster yet")
	}
	for _, t := range v.opts.Topics {
		if _, ok := view.Topics.Lookup(t); !ok {
			return fmt.Errorf("topic %q does not exist; raftsman topic list lists them", t)
		}
	}
	var parts []cluster.TopicPartition
	for name, t := range view.Topics.All() {
		if len(v.opts.Topics) > 0 && !slices.Contains(v.opts.Topics, name) {
			continue
		}
		for i := range t.Partitions {
			parts = append(parts, cluster.TopicPartition{Topic: name, Partition: int32(i)})
		}
	}
	slices.SortFunc(parts, func(a, b cluster.TopicPartition) int {
		return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition))
	})
	v.so.Of = len(parts)
	for _, tp := range parts {
		// It takes long: a partition may have moved, or be gone, since it began.
		if now := v.in.Store.View(); now.Topics.Get(tp.Topic).ID != view.Topics.Get(tp.Topic).ID {
			v.so.Of--
			continue
		} else if err := v.partition(ctx, now, tp); err != nil {
			return err
		}
		v.so.Partitions++
		if err := v.progress(); err != nil {
			return err
		}
	}
	if len(v.opts.Topics) == 0 {
		return v.listUnnamed(ctx, "", "")
	}
	for _, topic := range v.tiered {
		if err := v.listUnnamed(ctx, topic, view.Topics.Get(topic).ID); err != nil {
			return err
		}
	}
	return nil
}

// progress tells how far it is, now and then.
func (v *clusterVerifier) progress() error {
	if time.Since(v.told) < progressEvery {
		return nil
	}
	v.told = time.Now()
	so := v.so
	return v.emit(VerifyEvent{Progress: &so})
}

// partition verifies one. An error is the end of the whole verification.
func (v *clusterVerifier) partition(ctx context.Context, view *cluster.View, tp cluster.TopicPartition) error {
	c := &comparison{v: v, tp: tp}
	a, ok := view.Assignments.Lookup(tp)
	if !ok {
		return c.incomplete(cluster.Replica{}, "it has no replicas yet")
	}
	c.topicID = a.TopicID
	for _, r := range a.Replicas {
		c.replicas = append(c.replicas, &verified{Replica: r})
	}
	v.so.Replicas += len(c.replicas)
	if err := c.run(ctx); err != nil || !c.tiered {
		return err
	}
	if n := len(v.tiered); n == 0 || v.tiered[n-1] != tp.Topic {
		v.tiered = append(v.tiered, tp.Topic)
	}
	return c.checkObjects(ctx)
}

// verified is a replica that is being compared.
type verified struct {
	cluster.Replica
	reply verifyReply // the last
	err   error       // of the last question
	bad   map[int64]bool
	fixed map[int64]string // by segment: what became of the repair
}

// askAll asks all replicas at once. Those that fail again and again are left out
// from then on.
func (c *comparison) askAll(ctx context.Context, request func(*verified) verifyRequest) error {
	for try := range verifyRetries {
		var wg sync.WaitGroup
		for _, r := range c.replicas {
			if try > 0 && r.err == nil {
				continue
			}
			wg.Go(func() {
				q := request(r)
				timeout := verifyTimeout
				if q.Values != nil {
					timeout = valuesTimeout
				}
				ctx, cancel := context.WithTimeout(ctx, timeout)
				defer cancel()
				q.TopicID, q.Partition, q.Replica = c.topicID, c.tp.Partition, r.ID
				r.reply, r.err = c.v.in.examineAt(ctx, r.Node, q)
			})
		}
		wg.Wait()
		c.failEarlierLives()
		c.tiered = c.tiered || slices.ContainsFunc(c.replicas, func(r *verified) bool { return r.reply.LogStart != nil })
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		if !slices.ContainsFunc(c.replicas, func(r *verified) bool { return r.err != nil }) {
			return nil
		}
		if try < verifyRetries-1 {
			if err := pace.Sleep(ctx, 5*verifyPoll); err != nil {
				return err
			}
		}
	}
	var left []*verified
	for _, r := range c.replicas {
		if r.err == nil {
			left = append(left, r)
		} else if !c.assigned(r.ID) {
			continue // it was moved away while it was compared
		} else if err := c.incomplete(r.Replica, fmt.Sprintf("it could not be queried: %v", r.err)); err != nil {
			return err
		}
	}
	c.replicas = left
	return nil
}

// failEarlierLives keeps the records from before a recopy from being compared with the new ones.
func (c *comparison) failEarlierLives() {
	for _, r := range c.replicas {
		if r.err == nil && slices.ContainsFunc(c.replicas, func(other *verified) bool { return other.reply.Life > r.reply.Life }) {
			r.err = errors.New("it still has the records from before raftsman mirror recopy")
		}
	}
}

// assigned says whether a replica still belongs to the partition.
func (c *comparison) assigned(replica uint64) bool {
	a, ok := c.v.in.Store.View().Assignments.Lookup(c.tp)
	return ok && a.TopicID == c.topicID && slices.ContainsFunc(a.Replicas, func(r cluster.Replica) bool { return r.ID == replica })
}

func (c *comparison) incomplete(r cluster.Replica, reason string) error {
	return c.v.emit(VerifyEvent{Incomplete: &Incomplete{
		Topic: c.tp.Topic, Partition: c.tp.Partition, Node: r.Node, Replica: r.ID, Reason: reason,
	}})
}

// bound asks how far the replicas are, and waits a moment for those behind. The
// range that all have applied begins at from and ends before to.
func (c *comparison) bound(ctx context.Context) (from, to int64, err error) {
	target, start, logStart, began := int64(-1), int64(0), int64(0), time.Now()
	startsEarlier := func(r *verified) bool { return r.reply.Start < start || r.reply.logStart() < logStart }
	for {
		if err := c.askAll(ctx, func(*verified) verifyRequest { return verifyRequest{} }); err != nil || len(c.replicas) == 0 {
			return 0, 0, err
		}
		if target < 0 {
			for _, r := range c.replicas {
				target, start, logStart = max(target, r.reply.HighWatermark), max(start, r.reply.Start), max(logStart, r.reply.logStart())
			}
		}
		from, to = 0, target
		for _, r := range c.replicas {
			from, to = max(from, r.reply.Start), min(to, r.reply.HighWatermark)
		}
		if to == target && !slices.ContainsFunc(c.replicas, startsEarlier) {
			return from, to, nil
		}
		if time.Since(began) > verifyPatience {
			break
		}
		if err := pace.Sleep(ctx, verifyPoll); err != nil {
			return 0, 0, err
		}
	}
	var starts []string
	lacking := false
	for _, r := range c.replicas {
		if hw := r.reply.HighWatermark; hw < target {
			err = errors.Join(err, c.incomplete(r.Replica, fmt.Sprintf(
				"it has applied all before offset %d (raft index %d), others all before %d; only what it has was compared", hw, r.reply.Applied, target)))
			continue // deletions may be among what it has not applied
		}
		at := fmt.Sprintf("%d on node %d", r.reply.logStart(), r.Node)
		if c.tiered {
			at += fmt.Sprintf(" (local start %d)", r.reply.Start)
		}
		starts, lacking = append(starts, at), lacking || startsEarlier(r)
	}
	if lacking {
		err = errors.Join(err, c.incomplete(cluster.Replica{}, fmt.Sprintf(
			"the log starts at offset %s: a replica may have lost its beginning; only what all have was compared", strings.Join(starts, ", "))))
	}
	return from, to, err
}
