package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"sync"

	"golang.org/x/sync/errgroup"
)

type verdict string

const (
	unreached verdict = "not reached"
	survived  verdict = "survived"
	killed    verdict = "killed"
	timedOut  verdict = "timed out"
)

func (v verdict) found() bool { return v == killed || v == timedOut }

// A tester tries each mutant with the tests that reach it. It knows mutants by their indexes, and packages by their directories.
type tester struct {
	opts         options
	mutants      []mutant
	tmp, overlay string
	suites       map[string]*suite
	broken       []string // tests that fail without mutants

	mu       sync.Mutex
	out      io.Writer
	verdicts []verdict
}

func newTester(o options, mutants []mutant, tmp string, out io.Writer) (t *tester, err error) {
	t = &tester{opts: o, mutants: mutants, tmp: tmp, suites: map[string]*suite{}, out: out, verdicts: slices.Repeat([]verdict{unreached}, len(mutants))}
	t.overlay, err = writeOverlay(tmp, plant(mutants))
	return t, err
}

// testOwn tries each mutant alone, with the tests of its own package.
func (t *tester) testOwn(ctx context.Context) error {
	for _, m := range t.mutants {
		dir := filepath.Dir(m.file)
		if t.suites[dir] != nil {
			continue
		}
		s, err := t.suite(ctx, dir)
		if err != nil {
			return err
		}
		own := slices.DeleteFunc(t.survivors(), func(i int) bool { return filepath.Dir(t.mutants[i].file) != dir })
		err = inParallel(t.opts.parallel, own, func(i int) error {
			for _, test := range s.tests {
				if err := t.try(ctx, s, test, []int{i}); err != nil {
					return err
				}
			}
			return nil
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// testWith tries the survivors of other packages with a package's tests. Few of those fail, so it begins with all survivors at once.
func (t *tester) testWith(ctx context.Context, dir string) error {
	others := slices.DeleteFunc(t.survivors(), func(i int) bool { return filepath.Dir(t.mutants[i].file) == dir })
	if len(others) == 0 {
		return nil
	}
	s, err := t.suite(ctx, dir)
	if err != nil {
		return err
	}
	return inParallel(t.opts.parallel, s.tests, func(test *test) error { return t.try(ctx, s, test, others) })
}

func (t *tester) suite(ctx context.Context, dir string) (*suite, error) {
	if s := t.suites[dir]; s != nil {
		return s, nil
	}
	s, err := buildSuite(ctx, t.opts, dir, t.tmp, t.overlay)
	if err != nil {
		return nil, err
	}
	for _, test := range s.tests {
		if test.err != nil {
			fmt.Fprintf(t.out, "%s %s fails without mutants: %v\n%s\n", dir, test.name, test.err, test.output)
			t.broken, test.reached = append(t.broken, dir+" "+test.name), nil
		}
	}
	t.suites[dir] = s
	return s, nil
}

// try runs a test with those of the mutants that it reaches. A mutant is found only if the test fails twice with it alone.
func (t *tester) try(ctx context.Context, s *suite, test *test, mutants []int) error {
	if mutants = t.claim(test, mutants); len(mutants) == 0 || t.opts.reach {
		return nil
	}
	o, err := s.try(ctx, test, mutants)
	if err == nil && o.err != nil && len(mutants) == 1 {
		o, err = s.try(ctx, test, mutants)
	}
	if err != nil || o.err == nil {
		return err
	}
	if half := len(mutants) / 2; half > 0 {
		if err := t.try(ctx, s, test, mutants[:half]); err != nil {
			return err
		}
		return t.try(ctx, s, test, mutants[half:])
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if v := &t.verdicts[mutants[0]]; !v.found() {
		if *v = killed; errors.Is(o.err, context.DeadlineExceeded) {
			*v = timedOut
		}
		fmt.Fprintf(t.out, "%-9s %s by %s %s\n", *v, t.mutants[mutants[0]].id, s.dir, test.name)
	}
	return nil
}

// claim returns the mutants that a test reaches and no test has found, and marks them as reached.
func (t *tester) claim(test *test, mutants []int) (reached []int) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, i := range mutants {
		if _, ok := slices.BinarySearch(test.reached, i); ok && !t.verdicts[i].found() {
			t.verdicts[i], reached = survived, append(reached, i)
		}
	}
	return reached
}

// survivors must not be called while tests run.
func (t *tester) survivors() (all []int) {
	for i, v := range t.verdicts {
		if !v.found() {
			all = append(all, i)
		}
	}
	return all
}

func inParallel[T any](limit int, items []T, do func(T) error) error {
	var g errgroup.Group
	g.SetLimit(max(limit, 1))
	for _, item := range items {
		g.Go(func() error { return do(item) })
	}
	return g.Wait()
}
