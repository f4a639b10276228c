// Mutants plants small random bugs, and reports those that no test finds. Run it in the module's root:
//
//	go run ./test/mutants [-base COMMIT] [PACKAGE...]   every mutant of the changed lines
//	go run ./test/mutants -n 100 -seed 7 [PACKAGE...]   a sample of whole packages
//	go run ./test/mutants -only ID[,ID...]              mutants that an earlier run has printed
//
// It changes no source file: each mutant reaches the compiler through go test -overlay. It exits with
// 1 if too many mutants survive, and with 2 if it could not test them.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/signal"
	"slices"
	"strings"
	"syscall"
	"time"
)

type options struct {
	base, only, kinds, also, journal string
	packages                         []string
	count, allow, memory             int
	seed                             uint64
	timeout                          time.Duration
	list                             bool
}

var errSurvivors = errors.New("too many mutants survived: add a test for each one that changes behaviour")

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM, syscall.SIGHUP)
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
	f.StringVar(&o.journal, "journal", "", "file that records results, so that a later run resumes")
	f.IntVar(&o.allow, "allow", 0, "number of mutants that may survive")
	f.IntVar(&o.memory, "memory", 8, "GiB that a test process may allocate; 0 is no limit")
	f.DurationVar(&o.timeout, "timeout", 0, "limit for a package's tests with a mutant (default: 30s plus four times the unmutated run)")
	f.BoolVar(&o.list, "list", false, "print the mutants and run nothing")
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
	if o.list {
		for _, m := range mutants[:o.count] {
			fmt.Fprintln(out, m.diff())
		}
		return nil
	}
	t, err := newTester(o)
	if err != nil {
		return err
	}
	var survivors []mutant
	tally := map[verdict]int{}
	for i, m := range mutants {
		if i-tally[uncompiled] == o.count {
			break
		}
		r, err := t.judge(ctx, m)
		if err != nil {
			return fmt.Errorf("%s: %w", m.id, err)
		}
		fmt.Fprintf(out, "%-16s %s %s\n", r.Verdict, m.id, r.By)
		if tally[r.Verdict]++; r.Verdict == survived {
			survivors = append(survivors, m)
		}
	}
	slices.SortFunc(survivors, func(a, b mutant) int { return strings.Compare(a.id, b.id) })
	for _, m := range survivors {
		fmt.Fprintf(out, "\n%s\n\t%s\n", m.diff(), o.repeat(m))
	}
	fmt.Fprintf(out, "\n%d of %d survived; %d failed a test and %d timed out; %d more did not compile\n",
		len(survivors), len(survivors)+tally[killed]+tally[timedOut], tally[killed], tally[timedOut], tally[uncompiled])
	if len(survivors) > o.allow {
		return errSurvivors
	}
	return nil
}

// repeat returns the shell command that tests one mutant again.
func (o options) repeat(m mutant) (command string) {
	for _, name := range []string{"CGO_ENABLED", "GOFLAGS", "RAFTSMAN_SEED", "RAFTSMAN_CASES"} {
		if value := os.Getenv(name); value != "" {
			command += fmt.Sprintf("%s=%q ", name, value)
		}
	}
	if command += "go run ./test/mutants -only " + m.id; o.also != "" {
		command += " -also " + strings.Join(split(o.also), ",")
	}
	return command
}
