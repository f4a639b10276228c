//go:build compat

package compat

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"time"
)

// timeout bounds each command, request and wait. Only a failure reaches it.
const timeout = 3 * time.Minute

// shortLived makes hundreds of short runs cheaper.
var shortLived = []string{"GOGC=off", "GOMEMLIMIT=256MiB", "GOMAXPROCS=1"}

// newProcess prepares a process that sees none of the caller's environment and does not
// outlive the test binary.
func newProcess(ctx context.Context, binary string, env []string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, binary, args...)
	cmd.Env = append([]string{"NO_COLOR=1"}, env...)
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	return cmd
}

// run returns the standard output of a command. An error includes its standard error.
func (v *version) run(ctx context.Context, env []string, args ...string) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	var stderr bytes.Buffer
	cmd := newProcess(ctx, v.binary, append(env, shortLived...), args...)
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		err = fmt.Errorf("raftsman %s: %w: %s", strings.Join(args, " "), err, bytes.TrimSpace(stderr.Bytes()))
	}
	return out, err
}

// runOnce is run for a command whose result never changes.
func (v *version) runOnce(args ...string) ([]byte, error) {
	once, _ := v.outputs.LoadOrStore(strings.Join(args, " "), sync.OnceValues(func() ([]byte, error) {
		return v.run(context.Background(), nil, args...)
	}))
	return once.(func() ([]byte, error))()
}

// server is a process that runs until it is stopped.
type server struct {
	log      string
	process  *os.Process     // nil if it did not start
	running  context.Context // ends with the process, with the end of its log as the cause
	exitCode int             // valid once running has ended
}

// startServer runs a program in dir, with its output in NAME.log.
func startServer(ctx context.Context, dir, name, binary string, args ...string) *server {
	running, cancel := context.WithCancelCause(context.WithoutCancel(ctx))
	s := &server{log: filepath.Join(dir, name+".log"), running: running}
	cmd := newProcess(ctx, binary, []string{"GOMAXPROCS=1"}, args...)
	file, err := os.Create(s.log)
	if err == nil {
		defer file.Close()
		cmd.Dir, cmd.Stdout, cmd.Stderr = dir, file, file
		err = cmd.Start()
	}
	if err != nil {
		cancel(err)
		return s
	}
	s.process = cmd.Process
	go func() {
		err := cmd.Wait()
		s.exitCode = cmd.ProcessState.ExitCode()
		out, readErr := os.ReadFile(s.log)
		cancel(fmt.Errorf("%s ended (%v): %s", name, errors.Join(err, readErr), out[max(0, len(out)-2000):]))
	}()
	return s
}

// stop sends a signal and waits for the process to end.
func (s *server) stop(signal os.Signal) {
	if s.process != nil {
		_ = s.process.Signal(signal) // fails only if it has ended
	}
	<-s.running.Done()
}

// await polls until condition returns nil.
func await(ctx context.Context, what string, condition func() error) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	tick := time.NewTicker(50 * time.Millisecond)
	defer tick.Stop()
	var last error
	for {
		err := condition()
		if err == nil {
			return nil
		}
		if last == nil || ctx.Err() == nil {
			last = err
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			return fmt.Errorf("wait for %s: %w", what, errors.Join(last, context.Cause(ctx)))
		}
	}
}
