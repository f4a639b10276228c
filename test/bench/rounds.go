package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"time"
)

// env is what a workload has in a round.
type env struct {
	*deployment
	cfg        *config
	system     *system
	kept       standby
	workload   string
	partitions int
	workers    int
	thousands  int       // of partitions
	ledgers    []*ledger // by partition
	used       usage     // in the spans that count
	committed  uint64    // records in transactions, which the ledgers do not have
}

// figures are what a workload found, by name.
type figures map[string]float64

// run makes all rounds.
func run(ctx context.Context, cfg *config) error {
	out, err := openResults(ctx, cfg)
	if err != nil {
		return err
	}
	defer out.close()
	release, err := fillCache(ctx, cfg)
	if err != nil {
		return err
	}
	defer release()
	kept := make(standby)
	defer kept.remove()
	var incomplete error
	for _, t := range turns(cfg) {
		if err := counted(ctx, cfg, kept, out, t.workload, t.system, t.round); err != nil {
			if ctx.Err() != nil {
				return context.Cause(ctx)
			}
			incomplete = errors.Join(incomplete, err)
		}
	}
	out.table(os.Stdout)
	return incomplete
}

// A turn is one round of a workload on a system.
type turn struct {
	round    int // from 1
	workload *choice
	system   *system
}

// turns orders all rounds so that workloads and systems alternate: limits compare both, and a
// machine's speed drifts.
func turns(cfg *config) []turn {
	var all []turn
	for _, w := range cfg.chosen {
		for n := range cfg.roundsOf(w) {
			for _, s := range cfg.systems {
				if w.suits(s) && (w.only == nil || slices.Contains(w.only, s.name)) {
					all = append(all, turn{n + 1, w, s})
				}
			}
		}
	}
	slices.SortStableFunc(all, func(a, b turn) int { return a.round - b.round })
	return all
}

// counted repeats a round until nothing disturbed it.
func counted(ctx context.Context, cfg *config, kept standby, out *results, w *choice, s *system, n int) error {
	for try := range cfg.tries {
		r := oneRound(ctx, cfg, kept, w, s)
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		r.Round, r.Try = n, try+1
		if err := out.add(r); err != nil {
			return err
		}
		fmt.Fprintln(os.Stderr, r.line())
		if r.Error != "" {
			return fmt.Errorf("%s of %s, round %d: %s", w, s.name, n, r.Error)
		}
		if r.Discarded == "" {
			return nil
		}
	}
	return fmt.Errorf("%s of %s: round %d was disturbed %d times: stop what else runs here, or raise -others and say so", w, s.name, n, cfg.tries)
}

// oneRound runs the workload on an empty system, and reads back what was acknowledged.
func oneRound(ctx context.Context, cfg *config, kept standby, w *choice, s *system) (r round) {
	r = round{Kind: "round", Time: time.Now().UTC().Truncate(time.Second), Workload: w.String(), System: s.name}
	failed := func(err error) round {
		r.Error = err.Error()
		return r
	}
	cfg = cfg.suitedTo(w.workload)
	d, err := kept.take(ctx, cfg, w, s)
	if err != nil {
		return failed(err)
	}
	defer func() { kept.release(ctx, d, w, s, r.Error != "") }()
	if s.jvm() {
		if err := setFlushing(ctx, d, s.flushes); err != nil {
			return failed(err)
		}
	}
	e := &env{deployment: d, kept: kept, cfg: cfg, system: s, workload: w.String(), partitions: w.partitions}
	if w.workers {
		e.partitions, e.workers = 1, w.partitions
	} else if w.large {
		e.partitions, e.thousands = scalePartitions, w.partitions
	}
	for range e.partitions {
		e.ledgers = append(e.ledgers, &ledger{})
	}
	creating := time.Now()
	if !w.mirrors {
		if err := e.create(ctx); err != nil {
			return failed(err)
		}
	}
	created := time.Since(creating)
	runtime.GC() // what earlier rounds left is not this one's
	r.Figures, err = w.run(ctx, e)
	r.Usage = e.used
	if err != nil {
		for _, p := range d.ps.all {
			err = errors.Join(err, p.Err())
		}
		return failed(err)
	}
	if !w.mirrors {
		r.Figures["create_s"] = created.Seconds()
	}
	if r.Verdict, err = verify(ctx, e); err != nil {
		return failed(fmt.Errorf("read back: %w", err))
	}
	if err := r.Verdict.err(); err != nil {
		return failed(err)
	}
	r.Discarded = disturbed(e.used, cfg.others)
	return r
}

// disturbed says why a round does not count, "" if it does.
func disturbed(u usage, limit float64) string {
	if foreign := u.foreign(); foreign > limit {
		return fmt.Sprintf("others used %.2f of a core, more than %.2f", foreign, limit)
	}
	return ""
}

// create makes the partitions and waits until all replicas are there.
func (e *env) create(ctx context.Context) error {
	limit := time.Minute + time.Duration(e.partitions)*200*time.Millisecond
	err := e.ps.until(ctx, "the partitions' creation", limit, func(ctx context.Context) error {
		return e.client.create(ctx, e.partitions, e.cfg.retain)
	})
	if err != nil {
		return err
	}
	_, err = e.settled(ctx, limit)
	return err
}

// settled waits until all partitions have a leader and no replica is behind, and returns the
// leaders.
func (e *env) settled(ctx context.Context, limit time.Duration) (leaders []int, err error) {
	answer := 2*time.Second + time.Duration(e.partitions)*time.Millisecond // what is not answered by then is lost
	err = e.ps.until(ctx, "all replicas", limit, func(ctx context.Context) (err error) {
		ctx, cancel := context.WithTimeout(ctx, answer)
		defer cancel()
		leaders, err = e.client.leaders(ctx)
		if err == nil && len(leaders) != e.partitions {
			err = fmt.Errorf("%d of %d partitions", len(leaders), e.partitions)
		}
		return err
	})
	return leaders, err
}

// measure counts what is used while f runs. Several spans add up.
func (e *env) measure(f func() error) error {
	before, err := takeSample()
	if err != nil {
		return err
	}
	if err := f(); err != nil {
		return err
	}
	after, err := takeSample()
	if err != nil {
		return err
	}
	e.used = e.used.plus(between(before, after, os.Getpid(), e.kept.roles(e.ps)))
	return nil
}

// pass lets time go by.
func pass(ctx context.Context, d time.Duration) error {
	select {
	case <-ctx.Done():
		return context.Cause(ctx)
	case <-time.After(d):
		return nil
	}
}

// fillCache fills what memory is free with a file's pages, as it is on a machine that has run for
// long: fresh memory of a guest is dearer. The pages go when others are wanted.
func fillCache(ctx context.Context, cfg *config) (release func(), err error) {
	if !cfg.fillCache {
		return func() {}, nil
	}
	free, err := memoryFree()
	if err != nil {
		return nil, err
	}
	path := filepath.Join(cfg.dir, "cache-filler")
	release = func() { _ = os.Remove(path) } // it is scratch
	const chunk = 1 << 20
	fmt.Fprintf(os.Stderr, "filling the page cache: %d MiB\n", max(0, free-spareMemory)/chunk)
	f, err := os.Create(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	for written := int64(0); written < free-spareMemory && err == nil; written += chunk {
		if err = context.Cause(ctx); err == nil {
			_, err = f.Write(noise[:chunk])
		}
	}
	if err = errors.Join(err, f.Sync()); err != nil {
		release()
		return nil, err
	}
	return release, nil
}

// spareMemory is left free when the page cache is filled.
const spareMemory = 512 << 20
