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
	"testing"
	"time"

	"github.com/raftsman/raftsman/internal/testkit/child"
	"github.com/raftsman/raftsman/internal/testkit/testseed"
)

// Simulation is one run of a test of this binary.
type Simulation struct {
	Test    string // a pattern for -test.run
	Seed    uint64
	Timeout time.Duration // in simulated time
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
		"GRPC_GO_EXPERIMENTAL_HTTP_FRAMER_READ_BUFFER_POOLING=false", // or gRPC reads from the socket's descriptor
	}, s.Env...)...)
	cmd.ExtraFiles = []*os.File{dir}
	return run(cmd)
}

// passedOn matches the flags of package testing that a child gets from its parent. It also gets the tests' own flags.
var passedOn = regexp.MustCompile(`^test\.(short|skip|failfast|gocoverdir)$`)

func command(pattern string, timeout time.Duration, output io.Writer, env ...string) *exec.Cmd {
	cmd := exec.Command(os.Args[0], "-test.run="+pattern, "-test.timeout="+timeout.String(), "-test.v", "-test.parallel=4")
	flag.Visit(func(f *flag.Flag) {
		if !strings.HasPrefix(f.Name, "test.") || passedOn.MatchString(f.Name) {
			cmd.Args = append(cmd.Args, "-"+f.Name+"="+f.Value.String())
		}
	})
	cmd.Env, cmd.Stdout, cmd.Stderr = slices.Concat(os.Environ(), env), output, output
	return cmd
}

func run(cmd *exec.Cmd) error {
	if err := child.Start(cmd); err != nil {
		return err
	}
	return cmd.Wait()
}

// progress matches the lines that -test.v adds for its own bookkeeping.
var progress = regexp.MustCompile(`(?m)^(=== (RUN|PAUSE|CONT|NAME) .*|PASS|FAIL|coverage: .*)\n`)

// delegate takes the place of each test, and reports the result of that test's own process.
func delegate(t *testing.T) {
	t.Parallel()
	s := Simulation{Test: "^" + t.Name() + "$", Seed: testseed.For(t), Timeout: time.Hour}
	if _, subtests, ok := strings.Cut(flag.Lookup("test.run").Value.String(), "/"); ok {
		s.Test += "/" + subtests
	}
	var output bytes.Buffer
	err := s.Run(&output)
	if exit, ok := errors.AsType[*exec.ExitError](err); ok && exit.ExitCode() == exitRefused {
		t.Log("this test runs in real time")
		output.Reset()
		err = run(command(s.Test, 10*time.Minute, &output, driverVariable+"=tcp"))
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
	if !testing.Short() {
		command += " ARGS=-short=false"
	}
	return command
}
