//go:build compat

package compat

import (
	"bytes"
	"context"
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/raftsman/raftsman/internal/testkit/child"
	"github.com/raftsman/raftsman/internal/testkit/testwait"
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

// startServer runs a program in the cluster's directory, with none of the caller's environment and
// its output in NAME.log. Placeholders in args are expanded.
func (c *cluster) startServer(name, binary, args string) error {
	c.servers[name] = &child.Process{
		Name: name, Args: append([]string{binary}, strings.Fields(c.expand(args))...),
		Dir: c.dir, Log: filepath.Join(c.dir, name+".log"), Env: []string{"NO_COLOR=1", "GOMAXPROCS=1"},
	}
	return c.servers[name].Start()
}

// awaitServer is await that fails at once if the named server has exited.
func (c *cluster) awaitServer(ctx context.Context, name, what string, condition func() error) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	return await(ctx, what, func() error {
		if err := c.servers[name].Err(); err != nil {
			cancel(err)
		}
		return condition()
	})
}

// await polls until condition returns nil.
func await(ctx context.Context, what string, condition func() error) error {
	if err := (testwait.Wait{Limit: timeout, Costly: true}).Poll(ctx, condition); err != nil {
		return fmt.Errorf("wait for %s: %w", what, err)
	}
	return nil
}
