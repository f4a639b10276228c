package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/raftsman/raftsman/internal/testkit/child"
)

const unmutatedTimeout = 10 * time.Minute

var testName = regexp.MustCompile(`(?m)^(Test|Fuzz|Example)\w*$`)

// A suite is the test binary of a package, with all mutants in it.
type suite struct {
	opts        options
	dir, binary string
	tests       []*test // the quickest first
}

// A test is a test function, and what it does without mutants.
type test struct {
	name string
	outcome
}

type outcome struct {
	err     error
	output  string
	took    time.Duration
	reached []int // the mutants that could have changed the run
}

// buildSuite compiles a package's tests into tmp, and runs each of them without mutants.
func buildSuite(ctx context.Context, o options, dir, tmp, overlay string) (*suite, error) {
	s := &suite{opts: o, dir: dir, binary: filepath.Join(tmp, dir, "mutants.test")}
	if _, err := output("go", "test", "-c", "-vet=off", "-overlay="+overlay, "-o", s.binary, "./"+dir); err != nil {
		return nil, err
	}
	if _, err := os.Stat(s.binary); errors.Is(err, fs.ErrNotExist) {
		return s, nil // the package has no tests
	}
	list, err := s.run(ctx, "-test.list="+o.tests, unmutatedTimeout, nil)
	if err = cmp.Or(err, list.err); err != nil {
		return nil, fmt.Errorf("list the tests of %s: %w\n%s", dir, err, list.output)
	}
	for _, name := range testName.FindAllString(list.output, -1) {
		s.tests = append(s.tests, &test{name: name})
	}
	err = inParallel(o.parallel, s.tests, func(t *test) (err error) {
		t.outcome, err = s.run(ctx, "-test.run=^"+t.name+"$", unmutatedTimeout, nil)
		return err
	})
	slices.SortFunc(s.tests, func(a, b *test) int { return cmp.Compare(a.took, b.took) })
	return s, err
}

// try runs a test with some mutants turned on.
func (s *suite) try(ctx context.Context, t *test, mutants []int) (outcome, error) {
	return s.run(ctx, "-test.run=^"+t.name+"$", s.opts.timeout+5*t.took, mutants)
}

// run runs the binary, and removes the processes and temporary files that a crashed test leaves.
func (s *suite) run(ctx context.Context, arg string, limit time.Duration, mutants []int) (o outcome, err error) {
	tmp, err := os.MkdirTemp("", "mutant")
	if err != nil {
		return o, err
	}
	defer os.RemoveAll(tmp)
	reached, err := os.CreateTemp(filepath.Dir(s.binary), "reached")
	if err != nil {
		return o, err
	}
	defer os.Remove(reached.Name())
	defer reached.Close()

	limited, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	script := `exec "$@"`
	if s.opts.memory > 0 {
		script = fmt.Sprintf("ulimit -d %d; %s", s.opts.memory<<20, script)
	}
	var out tail
	cmd := exec.CommandContext(limited, "sh", "-c", script, "sh", s.binary, "-test.short", "-test.failfast", "-test.paniconexit0", "-test.parallel=8", arg)
	cmd.Dir, cmd.Stdout, cmd.Stderr = s.dir, &out, &out
	cmd.SysProcAttr, cmd.WaitDelay = &syscall.SysProcAttr{Setpgid: true}, time.Second
	cmd.Env = append(cmd.Environ(), "TMPDIR="+tmp, "MUTANTS_COUNT="+strconv.Itoa(s.opts.count),
		"MUTANTS_ON="+strings.Trim(fmt.Sprint(mutants), "[]"), "MUTANTS_REACHED="+reached.Name())
	began := time.Now()
	if err := child.Start(cmd); err != nil {
		return o, err
	}
	if err := cmd.Wait(); err != nil && !errors.Is(err, exec.ErrWaitDelay) {
		o.err = cmp.Or(limited.Err(), err)
	}
	_ = syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) // usually none is left
	o.output, o.took = string(out), time.Since(began)
	marks, err := os.ReadFile(reached.Name())
	for i, mark := range marks {
		if mark != 0 {
			o.reached = append(o.reached, i)
		}
	}
	return o, cmp.Or(context.Cause(ctx), err)
}

// tail keeps the last maxOutput bytes that are written to it.
type tail []byte

const maxOutput = 1 << 20

func (t *tail) Write(p []byte) (int, error) {
	*t = append(*t, p...)
	*t = (*t)[max(len(*t)-maxOutput, 0):]
	return len(p), nil
}
