package registry

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"

	"github.com/raftsman/raftsman/internal/base/jobs"
	"github.com/raftsman/raftsman/internal/coordinator/statelog"
	"github.com/raftsman/raftsman/internal/model/config"
	"github.com/raftsman/raftsman/internal/model/record"
	"github.com/raftsman/raftsman/internal/registry/catalog"
	"github.com/raftsman/raftsman/internal/replica/partition"
)

// A leader holds the catalog for one term of the topic's partition.
type leader struct {
	opts    Options
	topicID string
	log     statelog.Log
	term    uint64
	catalog *catalog.Catalog
	next    atomic.Int64  // the catalog has all records before this offset
	writing chan struct{} // held from a change's decision until its append has ended
	ended   atomic.Bool

	reading    sync.Mutex // held while records are applied
	unreadable error      // of a record that stops the registry
}

func newLeader(opts Options, topicID string, log statelog.Log, term uint64) *leader {
	return &leader{opts: opts, topicID: topicID, log: log, term: term, catalog: catalog.New(), writing: make(chan struct{}, 1)}
}

// Run loads the catalog, and returns when ctx ends.
func (l *leader) Run(ctx context.Context) {
	defer l.ended.Store(true)
	for {
		changed := l.log.Changed()
		_ = l.catchUp(ctx) // it reports to health, and each request tries again
		select {
		case <-changed:
		case <-ctx.Done():
			return
		}
	}
}

// catchUp applies the records up to the high watermark.
func (l *leader) catchUp(ctx context.Context) error {
	_, end, ok := l.log.Serves(l.term)
	if !ok {
		return errNoLeader
	}
	if end <= l.next.Load() {
		return nil
	}
	l.reading.Lock()
	defer l.reading.Unlock()
	if l.unreadable != nil {
		return l.unreadable
	}
	end, err := statelog.ScanFrom(ctx, l.log, l.term, l.next.Load(), func(s statelog.Stored) {
		if err := l.catalog.Apply(catalog.Record{Key: s.Key, Value: s.Value}); err != nil && l.unreadable == nil {
			l.unreadable = fmt.Errorf("offset %d of %s: %w", s.Offset, config.SchemasTopic, err)
		}
	})
	if errors.Is(err, statelog.ErrTermOver) || ctx.Err() != nil {
		return errNoLeader
	}
	if err = errors.Join(err, l.unreadable); err == nil {
		l.next.Store(end)
	}
	jobs.Registry.Report(l.opts.Board, l, jobs.Failure{Err: err, While: func() bool { return !l.ended.Load() }})
	return err
}

// answer runs a call on the current catalog, and stores its change.
func (l *leader) answer(ctx context.Context, c *call, p *partition.Partition) (none response, _ error) {
	if c.route.immutable && l.catchUp(ctx) == nil {
		if result, _, err := c.run(ctx, l.catalog); err == nil {
			return encode(result), nil
		}
	}
	if l.log.Verify(l.term) != nil {
		return none, errNoLeader
	}
	d := l.decide(ctx, c, p)
	if d.err != nil || len(d.records) == 0 {
		return encode(d.result), d.err
	}
	release, err := c.take(ctx, c.service.limits.changes, 1) // so that owners take turns
	if err != nil {
		return none, err
	}
	defer release()
	select {
	case l.writing <- struct{}{}:
	case <-ctx.Done():
		return none, ctx.Err()
	}
	if _, end, _ := l.log.Serves(l.term); end != d.offset { // another change came first
		c.writing = true
		d = l.decide(ctx, c, p)
		if c.writing = false; d.err != nil || len(d.records) == 0 {
			<-l.writing
			return encode(d.result), d.err
		}
	}
	err = l.append(ctx, d.records)
	c.audit(d.result, err)
	return encode(d.result), err
}

// A decision is the outcome of a call on the catalog as of an offset.
type decision struct {
	offset  int64
	result  any
	records []catalog.Record
	err     error
}

func (l *leader) decide(ctx context.Context, c *call, p *partition.Partition) (d decision) {
	// These come first: once a partition takes writes, no mirror or restore adds to what is read below.
	readOnly, copied := p.Mirror().Refusal(), p.Mirror().Progress()
	if p.Restoring() {
		return decision{err: partition.ErrRefilling}
	}
	if d.err = l.catchUp(ctx); d.err != nil {
		return d
	}
	d.offset = l.next.Load()
	d.result, d.records, d.err = c.run(ctx, l.catalog)
	lagging := errors.Is(readOnly, partition.ErrMirrored) && (!copied.Synced || d.offset < copied.SourceEnd)
	if isNotFound(d.err) && lagging {
		d.err = errors.New("the mirror has not copied all schemas yet")
	} else if d.err == nil && len(d.records) > 0 && readOnly != nil {
		d.err = errReadOnly(readOnly)
	}
	return d
}

func errReadOnly(why error) error {
	return catalog.Errorf(catalog.NotPermitted, "this copy of the registry is read-only, so make the change on the primary cluster (%v)", why)
}

// append stores a change. It releases l.writing when the outcome is decided, which may be after it has returned.
func (l *leader) append(ctx context.Context, records []catalog.Record) error {
	var b record.Builder
	now := l.opts.Now().UnixMilli()
	for _, r := range records {
		b.Add(now, r.Key, r.Value)
	}
	batch := b.Batch()
	if len(batch) > l.log.MaxBatch() {
		<-l.writing
		return catalog.Errorf(catalog.TooLarge, "the change needs %d bytes, more than max.message.bytes of %s", len(batch), config.SchemasTopic)
	}
	done := make(chan error, 1)
	l.log.Append(partition.Write{Batch: batch, Term: l.term}, func(r partition.AppendResult) {
		<-l.writing
		done <- r.Err
	})
	select {
	case err := <-done:
		if errors.Is(err, partition.ErrSealed) || errors.Is(err, partition.ErrMirrored) {
			return errReadOnly(err)
		} else if err != nil {
			return fmt.Errorf("the change may not be stored: %w", err)
		}
		return nil
	case <-ctx.Done():
		return errors.New("the change was not confirmed in time, and may still be stored")
	}
}
