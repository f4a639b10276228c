//go:build compat

package compat

import (
	"bytes"
	"context"
	"fmt"
	"os/exec"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/raftsman/raftsman/internal/testkit/harness"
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

// startServer starts the cluster's version of raftsman. Placeholders in args are expanded.
func (c *cluster) startServer(name, args string) (*harness.Process, error) {
	p := c.NewProcess(name, append([]string{c.version.binary}, strings.Fields(c.expand(args))...)...)
	c.others = append(c.others, p)
	return p, p.Start()
}

var polling = testwait.Wait{Limit: timeout, Costly: true}

// awaitServer is await that fails at once if the server has exited.
func awaitServer(ctx context.Context, server *harness.Process, what string, condition func() error) error {
	if err := server.Await(ctx, polling, condition); err != nil {
		return fmt.Errorf("wait for %s: %w", what, err)
	}
	return nil
}

// await polls until condition returns nil.
func await(ctx context.Context, what string, condition func() error) error {
	if err := polling.Poll(ctx, condition); err != nil {
		return fmt.Errorf("wait for %s: %w", what, err)
	}
	return nil
}
