package backup

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/sync/errgroup"

	"github.com/raftsman/raftsman/internal/base/units"
	"github.com/raftsman/raftsman/internal/model/config"
)

// Limits of the options.
const (
	DefaultObjectBytes = 16 << 20
	MinObjectBytes     = 64 << 10
	MaxObjectBytes     = 64 << 20
)

// CreateOptions say what to back up, and how.
type CreateOptions struct {
	// Topics are names or patterns (path.Match); none is all but the internal ones.
	Topics   []string
	NoGroups bool
	// Security is the cluster's security state, or nil. It needs an Encrypted place.
	Security json.RawMessage
	// New begins another backup even if one was interrupted.
	New bool
	Work
	// ObjectBytes is about the size of an object; default 16 MiB.
	ObjectBytes int
	// LeaderWait is how long a partition without a leader is waited for; default
	// DefaultLeaderWait. Then it is in Manifest.Missing.
	LeaderWait time.Duration
	// Now is the clock; default the system's.
	Now func() time.Time
}

// Create makes a backup, or goes on with one of the same topics that was interrupted.
// What it returns is complete and durable; see Manifest.Whole and Manifest.NotAtomic.
func Create(ctx context.Context, place Place, client *kgo.Client, opts CreateOptions) (m Manifest, err error) {
	if _, ok := place.(*encrypted); !ok && opts.Security != nil {
		return m, errors.New("only an encrypted backup can have the security state")
	}
	opts.begin()
	if opts.ObjectBytes == 0 {
		opts.ObjectBytes = DefaultObjectBytes
	}
	opts.LeaderWait = cmp.Or(opts.LeaderWait, DefaultLeaderWait)
	if opts.Now == nil {
		opts.Now = time.Now
	}
	src := newSource(client)
	for spoiled := 0; ; spoiled++ {
		c := creator{place: place, src: src, opts: opts, spoiled: spoiled}
		m, err = c.create(ctx)
		again := errors.Is(err, errCutSpoiled) || errors.Is(err, errFirstTransaction) || errors.Is(err, errFilesRemoved) && spoiled < maxCuts
		if m.isCut() && (err == nil || again) { // after other errors it may be resumed during the lease
			c.releaseCompaction(ctx, &m)
		}
		if err == nil && c.overdue {
			opts.Note(fmt.Sprintf("backup %s is complete, but began more than %s ago; a new one begins", m.ID, units.Span(maxPlanAge)))
			opts.New, opts.done = true, new(counters)
			return Create(ctx, place, client, opts)
		}
		if !again {
			return m, err
		}
		lost := "atomic"
		if errors.Is(err, errFilesRemoved) {
			lost = "whole"
		}
		opts.Note(fmt.Sprintf("backup %s would not be %s (%v); a new one begins", m.ID, lost, err))
		opts.New, opts.done = true, new(counters)
	}
}

// create carries out one plan.
func (c *creator) create(ctx context.Context) (m Manifest, err error) {
	defer func() { c.lock.release(ctx) }()
	c.locks = lockWatch{place: c.place, note: c.opts.Note}
	// A plan would stop a running prune, and grow old while it waits.
	if err := c.locks.awaitPrunes(ctx); err != nil {
		return m, err
	}
	known, err := List(ctx, c.place)
	if err != nil {
		return m, err
	}
	if c.findings, err = listFindings(ctx, c.place, c.opts.Note); err != nil {
		return m, err
	}
	c.compacted = sync.OnceValues(func() (map[string]bool, error) { return everCompacted(ctx, c.place, known) })
	if m, err = c.plan(ctx, known); err != nil {
		return m, err
	}
	// Any prune that begins after this sees the plan and its lock.
	if err := c.locks.awaitPrunes(ctx); err != nil {
		return m, err
	}
	if c.locks.failed != nil {
		c.opts.Note(fmt.Sprintf("cannot check whether backup prune is running: %v", c.locks.failed))
	}
	if c.parts, err = listParts(ctx, c.place, m.ID); err != nil {
		return m, err
	}
	c.atCut = m.isCut()
	planned := m.starts()
	if err := c.partitions(ctx, &m); err != nil {
		return m, err
	}
	m.Completed, m.Security = c.opts.Now().UTC(), c.opts.Security
	if err := c.conclude(ctx, &m); err != nil {
		return m, err
	}
	c.account(ctx, &m)
	if err := ctx.Err(); err != nil {
		return m, err
	}
	if err := c.commit(ctx, &m, planned); err != nil {
		return m, err
	}
	if err := c.repairEarlier(ctx, &m, known); err != nil {
		c.opts.Note(fmt.Sprintf("backup %s is complete, but could not repair the earlier ones: %v", m.ID, err))
	}
	return m, nil
}

// announce takes the backup's lock, and reports whether that was possible.
func (c *creator) announce(ctx context.Context, id string) bool {
	var err error
	if c.lock, err = takeLock(ctx, c.place, id); err != nil {
		c.opts.Note(fmt.Sprintf("backup %s runs without a lock: %v", id, err))
	}
	return err == nil
}

// creator makes one backup.
type creator struct {
	place   Place
	src     *source
	opts    CreateOptions
	last    *Manifest         // the last complete backup of this cluster in the place
	parts   map[string]string // of this backup: topic id and partition to SHA-256
	atCut   bool              // the plan is a cut
	cutting bool              // commits are held back
	spoiled int               // plans that this call of Create has given up
	overdue bool              // the plan was resumed after maxPlanAge
	lock    *lock
	locks   lockWatch
	// findings are those from before the plan, and its own.
	findings *findings
	// replaced is the id of the outdated plan before this one, and replacedParts are its parts.
	replaced      string
	replacedParts map[string]string
	// compacted returns the ids of the topics that were compacted in any backup.
	compacted func() (map[string]bool, error)
}

func everCompacted(ctx context.Context, place Place, known []Listed) (map[string]bool, error) {
	ids := make(map[string]bool)
	for _, l := range known {
		m, err := readManifest(ctx, place, l)
		var damage *DamageError
		if err != nil && !errors.As(err, &damage) {
			return nil, err
		}
		for _, t := range m.Topics {
			if t.Compacted() {
				ids[t.ID] = true
			}
		}
	}
	return ids, nil
}

// lookBack finds the last complete backup of the cluster, and records the files that it has lost.
func (c *creator) lookBack(ctx context.Context, known []Listed, cluster string) error {
	for _, l := range slices.Backward(known) {
		if !l.Complete || l.Err != nil {
			continue
		}
		m, err := readManifest(ctx, c.place, l)
		var damage *DamageError
		if errors.As(err, &damage) {
			c.opts.Note(fmt.Sprintf("backup %s can't serve as the base of this one: %v", l.ID, err))
			continue
		}
		if err != nil {
			return err
		}
		if m.ClusterID == cluster {
			c.last = &m
			return c.findings.check(ctx, c.last)
		}
	}
	return nil
}

// partitions backs all of them up and fills in what is known of them then.
func (c *creator) partitions(ctx context.Context, m *Manifest) error {
	for _, t := range m.Topics {
		for _, p := range t.Partitions {
			c.opts.done.partitions.Add(1)
			c.opts.done.offsets.Add(p.End - p.Start)
		}
	}
	c.opts.report()
	var renewing sync.WaitGroup
	defer renewing.Wait()
	group, ctx := errgroup.WithContext(ctx) // which ends with group.Wait
	group.SetLimit(c.opts.Concurrency)
	held := newUnread(m.Topics)
	if c.atCut {
		renewing.Go(func() { c.renewHolds(ctx, m.ID, held) })
	}
	var deleted sync.Map // by topic name
	var copying sync.WaitGroup
	for _, t := range compactedFirst(m.Topics) {
		if t.Name == config.SchemasTopic && !c.atCut { // other compacted topics are read to where they end by then
			copying.Wait()
		}
		for i := range t.Partitions {
			copying.Add(1)
			group.Go(func() error {
				defer copying.Done()
				if ctx.Err() != nil {
					return ctx.Err()
				}
				err := errTopicDeleted
				if _, known := deleted.Load(t.Name); !known {
					err = c.fillPartition(ctx, m, t, int32(i))
				}
				if errors.Is(err, errTopicDeleted) {
					deleted.Store(t.Name, true)
				} else if err != nil {
					return fmt.Errorf("back up %s/%d: %w", t.Name, i, err)
				}
				held.done(t.partitionID(int32(i)))
				c.opts.done.partitionsDone.Add(1)
				c.opts.report()
				return nil
			})
		}
	}
	if err := group.Wait(); err != nil {
		return err
	}
	for name := range deleted.Range {
		m.markDeleted([]string{name.(string)})
	}
	if len(m.Deleted) > 0 { // their offsets were not counted
		c.opts.done.offsetsDone.Store(c.opts.done.offsets.Load())
		c.opts.report()
	}
	return nil
}

// fillPartition backs a partition up and replaces its plan in t by the result.
func (c *creator) fillPartition(ctx context.Context, m *Manifest, t Topic, index int32) (err error) {
	if missing, is := m.missing(t.Name, index); is {
		t.Partitions[index], err = c.standIn(ctx, m.ID, t, index, missing.From)
		return err
	}
	return c.src.whileExisting(ctx, []Topic{t}, func(ctx context.Context) (err error) {
		t.Partitions[index], err = c.partition(ctx, m.ID, t, index, t.Partitions[index])
		return err
	})
}

// compactedFirst orders topics so that compaction waits as briefly as possible.
func compactedFirst(topics []Topic) []Topic {
	var compacted, others []Topic
	split := schemasLast(topics)
	for _, t := range split[0] {
		if t.Compacted() {
			compacted = append(compacted, t)
		} else {
			others = append(others, t)
		}
	}
	return slices.Concat(compacted, split[1], others)
}
