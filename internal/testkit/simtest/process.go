package simtest

import (
	"bytes"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/raftsman/raftsman/internal/testkit/child"
	"github.com/raftsman/raftsman/internal/testkit/testseed"
)

// Simulation is one run of a test of this binary.
type Simulation struct {
	Test    string // a pattern for -test.run
	Seed    uint64
	Timeout time.Duration // in simulated time; a sixth of it in real time ends a simulation that spins
	Env     []string      // added to this process's
}

// Run runs the simulation in a new process, and waits for it. Without the overlay it is an ordinary process.
func (s Simulation) Run(output io.Writer) (err error) {
	path, err := os.MkdirTemp("", "simtest")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(path)) }()
	dir, err := os.Open(path)
	if err != nil {
		return err
	}
	defer dir.Close()
	tmp := path
	if runtime.GOOS == "linux" {
		tmp = "/proc/self/fd/3" // the same in every run, because names decide the order of maps
	}
	cmd := command(s.Test, s.Timeout, output, append([]string{
		fmt.Sprint(seedVariable, "=", s.Seed), fmt.Sprint("RAFTSMAN_SEED=", s.Seed), "TMPDIR=" + tmp, "TZ=UTC", "GOMAXPROCS=1", "GOGC=200",
		logVariable + "=" + logMode, // always defined, because some tests walk the environment
	}, s.Env...)...)
	cmd.ExtraFiles = []*os.File{dir}
	return run(cmd, s.Timeout/6)
}

// passedOn matches the flags of package testing that a child gets from its parent. It also gets the tests' own flags.
var passedOn = regexp.MustCompile(`^test\.(short|skip|failfast|gocoverdir)$`)

func command(pattern string, timeout time.Duration, output io.Writer, env ...string) *exec.Cmd {
	cmd := exec.Command(os.Args[0], "-test.run="+pattern, "-test.timeout="+timeout.String(), "-test.v", "-test.paniconexit0", "-test.parallel=4")
	flag.Visit(func(f *flag.Flag) {
		if !strings.HasPrefix(f.Name, "test.") || passedOn.MatchString(f.Name) {
			cmd.Args = append(cmd.Args, "-"+f.Name+"="+f.Value.String())
		}
	})
	inherited := slices.DeleteFunc(os.Environ(), func(variable string) bool { return strings.HasPrefix(variable, "ETCDCTL_") })
	cmd.Env, cmd.Stdout, cmd.Stderr = append(inherited, env...), output, output
	return cmd
}

// run makes the process print its goroutines and exit after a limit.
func run(cmd *exec.Cmd, limit time.Duration) error {
	if err := child.Start(cmd); err != nil {
		return err
	}
	defer time.AfterFunc(limit, func() { cmd.Process.Signal(syscall.SIGQUIT) }).Stop()
	return cmd.Wait()
}

// progress matches the lines that -test.v adds for its own bookkeeping.
var progress = regexp.MustCompile(`(?m)^(=== (RUN|PAUSE|CONT|NAME) .*|PASS|FAIL|coverage: .*)\n`)

// group matches the part of a pattern's element that is in parentheses.
var group = regexp.MustCompile(`\([^/]*\)`)

// delegate takes the place of each test, and reports the result of that test's own process.
func delegate(t *testing.T) {
	t.Parallel()
	s := Simulation{Test: "^" + t.Name() + "$", Seed: testseed.For(t), Timeout: time.Hour}
	pattern := flag.Lookup("test.run").Value.String()
	if _, subtests, ok := strings.Cut(pattern, "/"); ok {
		if strings.Contains(group.ReplaceAllString(pattern, ""), "|") {
			t.Fatalf("-run %s: with subtests, put alternatives in parentheses, as in (TestA|TestB)/(x|y)", pattern)
		}
		s.Test += "/" + subtests
	}
	var output bytes.Buffer
	err := s.Run(&output)
	if exit, ok := errors.AsType[*exec.ExitError](err); ok && exit.ExitCode() == exitRefused {
		t.Log("this test runs in real time, where a seed does not fix the timing")
		output.Reset()
		err = run(command(s.Test, 0, &output, realTimeVariable+"=1"), 10*time.Minute)
	}
	t.Output().Write(progress.ReplaceAll(output.Bytes(), nil))
	if err != nil {
		t.Fatalf("%v; to repeat it: %s", err, s.makeCommand())
	}
	if strings.Contains(output.String(), "--- SKIP: "+t.Name()+" ") {
		t.SkipNow()
	}
}

// makeCommand returns the command that repeats the simulation, from the module's root.
func (s Simulation) makeCommand() string {
	dir, _ := os.Getwd()
	root := dir
	for ; root != filepath.Dir(root); root = filepath.Dir(root) {
		if _, err := os.Stat(filepath.Join(root, "go.mod")); err == nil {
			break
		}
	}
	command := fmt.Sprintf("RAFTSMAN_SEED=%d make test PKG=.%s RUN='%s'", s.Seed, strings.TrimPrefix(dir, root), s.Test)
	for _, variable := range os.Environ() {
		name, value, _ := strings.Cut(variable, "=")
		if name != "RAFTSMAN_SEED" && strings.HasPrefix(name, "RAFTSMAN_") {
			command = fmt.Sprintf("%s=%q %s", name, value, command)
		}
	}
	if !testing.Short() {
		command += " ARGS=-short=false"
	}
	return command
}
