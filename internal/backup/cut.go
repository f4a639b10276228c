package backup

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/raftsman/raftsman/internal/base/pace"
	"github.com/raftsman/raftsman/internal/client/clientutil"
)

const (
	// The first attempt at a cut holds commits for firstLease at most, and each further one for twice
	// as long, up to lastLease.
	firstLease, lastLease = 2 * time.Second, 8 * time.Second
	// minAttempts at a cut are made, and more until CreateOptions.LeaderWait has passed.
	minAttempts = 3
	// maxCuts is how many cuts compaction may spoil before a backup does without one.
	maxCuts = 3
)

// errCutSpoiled means that the plan cannot give an atomic backup any more.
var errCutSpoiled = errors.New("compaction has passed the point in time of the backup")

// Atomicity says whether a backup has every transaction wholly or not at all, group offsets
// included.
type Atomicity struct {
	Atomic bool `json:"atomic"`
	// Reason says why it may not.
	Reason string `json:"reason,omitempty"`
	// OnlyMirrored says that the reason concerns only mirrored topics.
	OnlyMirrored bool `json:"only_mirrored,omitempty"`
	// Cut says that commits were held back while the offsets were read, and HeldMillis for how long.
	// A cluster without transactions needs no cut.
	Cut        bool  `json:"cut,omitempty"`
	HeldMillis int64 `json:"held_ms,omitempty"`
}

// NotAtomic returns why the backup may have a part of a transaction, or "".
func (m *Manifest) NotAtomic() string {
	if m.Atomicity == nil {
		return ""
	}
	return m.Atomicity.Reason
}

func (m *Manifest) isCut() bool { return m.Atomicity != nil && m.Atomicity.Cut }

// makeAtomic replaces the offsets of a plan by those of a cut, if transactions need one, or notes
// why there is none.
func (c *creator) makeAtomic(ctx context.Context, m *Manifest) error {
	needed, err := c.src.mayHaveTransactions(ctx)
	switch {
	case err != nil:
		return err
	case !needed:
		m.Atomicity = &Atomicity{Atomic: true}
	case len(m.Missing) > 0:
		m.Atomicity = &Atomicity{Reason: fmt.Sprintf("%s/%d had no leader", m.Missing[0].Topic, m.Missing[0].Partition)}
	case c.spoiled >= maxCuts:
		m.Atomicity = &Atomicity{Reason: fmt.Sprintf("%v %d times, as it can when nodes restart", errCutSpoiled, c.spoiled)}
	default:
		if err := c.cut(ctx, m); err != nil {
			c.releaseCompaction(ctx, m)
			m.Atomicity = &Atomicity{Reason: explainCut(err)}
		}
	}
	m.Format = m.neededFormat()
	return ctx.Err()
}

func explainCut(err error) string {
	if errors.Is(err, kerr.ClusterAuthorizationFailed) || errors.Is(err, kerr.TopicAuthorizationFailed) {
		return "the user needs cluster-action on the cluster and describe on the topic " + stateTopic + " to hold commits back"
	}
	return err.Error()
}

// cut repeats tryCut while something disturbs it. Commits are free most of the time meanwhile.
func (c *creator) cut(ctx context.Context, m *Manifest) error {
	until := time.Now().Add(c.opts.LeaderWait)
	for attempt, lease := 1, firstLease; ; attempt, lease = attempt+1, min(2*lease, lastLease) {
		held, err := c.tryCut(ctx, m, lease)
		if !clientutil.Retriable(err) || errors.Is(err, errNoHolds) || attempt >= minAttempts && time.Now().After(until) {
			return err
		}
		if err := pace.Sleep(ctx, max(retryAfter, 2*held)); err != nil {
			return err
		}
	}
}

// tryCut reads the topics, the groups' offsets and the partitions' ends while no transaction
// commits, and puts them into m. Compaction is held back from before.
func (c *creator) tryCut(ctx context.Context, m *Manifest, lease time.Duration) (held time.Duration, err error) {
	before, err := c.src.holdCompactionEverywhere(ctx, compactionHold(m.ID, compactionLease, partitionIDs(m.Topics)))
	if err != nil {
		return 0, err
	}
	next, quick := *m, *c
	next.Groups, quick.opts.LeaderWait, quick.cutting = []Group{}, 0, true
	var ranges map[topicPartition]span
	held, err = c.src.withoutCommits(ctx, lease, func(ctx context.Context) (err error) {
		if next.Topics, err = c.topics(ctx); err == nil && !c.opts.NoGroups {
			err = quick.groups(ctx, &next)
		}
		if err == nil {
			// Later attempts wait for the first leaders of partitions that were just created.
			ranges, err = c.src.ranges(ctx, next.Topics, (min(lease, lastLease)-firstLease)/2)
		}
		return err
	})
	if err != nil {
		return held, err
	}
	if len(next.Missing) > 0 {
		return held, fmt.Errorf("%s/%d had no leader", offsetsTopic, next.Missing[0].Partition)
	}
	after, err := c.src.holdCompactionEverywhere(ctx, compactionHold(m.ID, compactionLease, partitionIDs(next.Topics)))
	if err != nil {
		return held, err
	}
	next.reconcile(m.Topics)
	next.keepShareGroups(m)
	if err := c.readExisting(ctx, &next, func(ctx context.Context) error { return c.configure(ctx, next.Topics) }); err != nil {
		return held, err
	}
	for _, t := range next.Topics {
		for i := range int32(len(t.Partitions)) {
			r, answered := ranges[topicPartition{t.Name, i}]
			now, confirmed := after[t.partitionID(i)]
			if !answered || !confirmed || now.Epoch != r.epoch { // a deposed leader may lack a marker
				return held, fmt.Errorf("%s/%d had no stable leader", t.Name, i)
			}
			if now.Compactions != before[now.PartitionID].Compactions {
				return held, fmt.Errorf("a compaction of %s/%d began", t.Name, i)
			}
			t.Partitions[i] = Partition{Start: r.start, End: r.end, Compactions: now.Compactions}
		}
	}
	next.Atomicity = &Atomicity{Atomic: true, Cut: true, HeldMillis: int64((held + time.Millisecond - 1) / time.Millisecond)}
	*m = next
	return held, nil
}

// conclude corrects the plan's verdict by what was read.
func (c *creator) conclude(ctx context.Context, m *Manifest) error {
	// Compaction removes the signs of transactions, and without a cut such topics are read up to
	// their latest end.
	compacted := slices.ContainsFunc(m.Topics, Topic.Compacted)
	switch {
	case m.isCut():
	case m.Atomicity.Atomic && compacted:
		if begun, err := c.src.mayHaveTransactions(ctx); err != nil {
			return err
		} else if begun {
			return errFirstTransaction
		}
	case !compacted && len(m.Missing) == 0 && !slices.ContainsFunc(m.Topics, Topic.transactional):
		m.Atomicity = &Atomicity{Atomic: true}
	}
	m.judgeMirrored()
	m.Format = m.neededFormat()
	return nil
}

// errFirstTransaction means that a plan without a cut needs one after all.
var errFirstTransaction = errors.New("the cluster's first transaction has begun")
