// Mutants plants small random bugs, and reports those that no test finds. Run it in the module's root:
//
//	go run ./test/mutants [-base COMMIT] [PACKAGE...]   every mutant of the changed lines
//	go run ./test/mutants -n 100 -seed 7 [PACKAGE...]   a sample of whole packages
//	go run ./test/mutants -only ID[,ID...]              mutants that an earlier run has printed
//
// It changes no source file: all mutants reach the compiler at once through go test -overlay, each behind a switch.
// It exits with 1 if too many mutants survive, and with 2 if it could not test them.
//
// # Kinds
//
//	negate, guard   The condition of an if is inverted, or is never true.
//	boundary        < and <=, or > and >=, are swapped.
//	logic, operand  && and || are swapped, or one operand is ignored.
//	drop            A call or an assignment is skipped.
//
// Test helpers, logging, metrics, locks, invariants, plain error checks and files for other build tags
// are not mutated. A mutant is found if a test that reaches it fails twice, or exceeds -timeout or
// -memory twice. A changing load can cause timeouts, so try those again with -only. The packages of
// -also first run with all survivors at once, where one can hide another.
//
// Of 100 mutants (-n 100 -seed 20271 -kinds negate,boundary,logic,drop, commit f63508e4), 15 survive their package's
// tests. Ten of those change behaviour (model-labelled).
package main

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"maps"
	"os"
	"os/signal"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"time"
)

type options struct {
	base, only, kinds, also, tests string
	packages                       []string
	count, allow, memory, parallel int
	seed                           uint64
	timeout                        time.Duration
	list, reach                    bool
}

var errSurvivors = errors.New("too many mutants survived: add a test for each one that changes behaviour, and try it with -only ID")

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM, syscall.SIGHUP, syscall.SIGPIPE)
	err := run(ctx, parse(os.Args[1:]), os.Stdout)
	if stop(); err == nil {
		return
	}
	fmt.Fprintln(os.Stderr, err)
	if errors.Is(err, errSurvivors) {
		os.Exit(1)
	}
	os.Exit(2)
}

func parse(args []string) (o options) {
	f := flag.NewFlagSet("mutants", flag.ExitOnError)
	f.StringVar(&o.base, "base", "", "mutate the lines changed since the branch left this commit (default: main, unless -n or -only is given)")
	f.IntVar(&o.count, "n", 0, "test only this many mutants")
	f.Uint64Var(&o.seed, "seed", 1, "seed of the order in which mutants are drawn")
	f.StringVar(&o.only, "only", "", "comma-separated ids of the mutants to test")
	f.StringVar(&o.kinds, "kinds", allKinds, "comma-separated kinds of mutants")
	f.StringVar(&o.also, "also", "", "comma-separated packages whose tests run if a mutant survives those of its own package")
	f.IntVar(&o.parallel, "parallel", 2*runtime.GOMAXPROCS(0), "number of tests that run at a time")
	f.IntVar(&o.allow, "allow", 0, "number of mutants that may survive")
	f.IntVar(&o.memory, "memory", 8, "GiB that a test process may allocate; 0 is no limit")
	f.DurationVar(&o.timeout, "timeout", 30*time.Second, "limit for a test with a mutant, on top of five times its usual duration")
	f.BoolVar(&o.list, "list", false, "print the mutants and run nothing")
	f.BoolVar(&o.reach, "reach", false, "only print the mutants that no test reaches, which takes one run of the tests")
	f.StringVar(&o.tests, "run", ".", "use only the test functions that match this regular expression")
	_ = f.Parse(args) // it exits on an error
	if o.packages = f.Args(); o.base == "" && o.count == 0 && o.only == "" {
		o.base = "main"
	}
	return o
}

func split(list string) []string { return strings.Fields(strings.ReplaceAll(list, ",", " ")) }

func run(ctx context.Context, o options, out io.Writer) error {
	mutants, err := draw(o)
	if err != nil {
		return err
	}
	fmt.Fprintf(out, "%d possible mutants\n", len(mutants))
	if o.count <= 0 || o.count > len(mutants) {
		o.count = len(mutants)
	}
	mutants = mutants[:o.count]
	slices.SortFunc(mutants, func(a, b mutant) int { return cmp.Or(strings.Compare(a.file, b.file), a.from-b.from) })
	if o.list {
		for _, m := range mutants {
			fmt.Fprintln(out, m.diff())
		}
		return nil
	}
	also, err := goList("{{.Dir}}", split(o.also))
	if err != nil {
		return err
	}
	tmp, err := os.MkdirTemp("", "mutants")
	if err != nil {
		return err
	}
	defer os.RemoveAll(tmp)
	t, err := newTester(o, mutants, tmp, out)
	if err != nil {
		return err
	}
	if err := t.testOwn(ctx); err != nil {
		return err
	}
	for _, dir := range also {
		fmt.Fprintf(out, "%d are left for %s\n", len(t.survivors()), dir)
		if err := t.testWith(ctx, dir); err != nil {
			return err
		}
	}
	if len(mutants) > 0 && o.tests != "." && !slices.ContainsFunc(slices.Collect(maps.Values(t.suites)), func(s *suite) bool { return len(s.tests) > 0 }) {
		return fmt.Errorf("-run %s matches no test function: check the name, and leave out subtests", o.tests)
	}
	return report(t, out)
}

func report(t *tester, out io.Writer) error {
	tally := map[verdict]int{}
	for i, v := range t.verdicts {
		if tally[v]++; v == unreached || v == survived && !t.opts.reach {
			fmt.Fprintf(out, "%s: %s\n", v, t.mutants[i].diff())
		}
	}
	survivors := tally[survived] + tally[unreached]
	if t.opts.reach {
		survivors = tally[unreached]
		fmt.Fprintf(out, "no test reached %d of %d\n", survivors, len(t.mutants))
	} else {
		fmt.Fprintf(out, "%d of %d survived, and no test reached %d of them; %d failed a test and %d timed out\n",
			survivors, len(t.mutants), tally[unreached], tally[killed], tally[timedOut])
	}
	if len(t.broken) > 0 {
		return fmt.Errorf("fix the tests that fail without mutants, which were left out: %s", strings.Join(t.broken, ", "))
	}
	if survivors > t.opts.allow {
		return errSurvivors
	}
	return nil
}
