//go:build compat

package compat

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"time"

	"github.com/raftsman/raftsman/internal/testkit/freeport"
)

// timeout bounds each command, request and wait. Only a failure reaches it.
const timeout = 90 * time.Second

// command prepares a process that sees none of the caller's environment and does not
// outlive the test binary.
func (v *version) command(ctx context.Context, env []string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, v.binary, args...)
	cmd.Env = append([]string{"NO_COLOR=1"}, env...)
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	return cmd
}

// run returns the standard output of a command. An error includes its standard error.
func (v *version) run(ctx context.Context, env []string, stdin string, args ...string) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	var stderr bytes.Buffer
	cmd := v.command(ctx, append(env, "GOGC=off", "GOMAXPROCS=1"), args...) // cheaper for hundreds of short runs
	cmd.Stdin, cmd.Stderr = strings.NewReader(stdin), &stderr
	out, err := cmd.Output()
	if err != nil {
		err = fmt.Errorf("raftsman %s: %w: %s", strings.Join(args, " "), err, bytes.TrimSpace(stderr.Bytes()))
	}
	return out, err
}

// start runs a server with its output in the file log. The returned context ends when the
// server does, with its output as the cause. stop kills the server and waits for it.
func (v *version) start(ctx context.Context, log string, args ...string) (running context.Context, stop func()) {
	running, cancel := context.WithCancelCause(ctx)
	done := make(chan struct{})
	go func() {
		defer close(done)
		file, err := os.Create(log)
		if err != nil {
			cancel(err)
			return
		}
		defer file.Close()
		cmd := v.command(running, nil, args...)
		cmd.Stdout, cmd.Stderr = file, file
		err = cmd.Run()
		out, readErr := os.ReadFile(log)
		cancel(fmt.Errorf("raftsman %s ended (%v): %s", args[0], errors.Join(err, readErr), out))
	}()
	return running, func() {
		cancel(nil)
		<-done
	}
}

// await polls until condition returns nil.
func await(ctx context.Context, what string, condition func() error) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	tick := time.NewTicker(50 * time.Millisecond)
	defer tick.Stop()
	for {
		err := condition()
		if err == nil {
			return nil
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			return fmt.Errorf("wait for %s: %w", what, errors.Join(err, context.Cause(ctx)))
		}
	}
}

// consecutivePorts returns the first of n free ports in a row, as `raftsman dev` needs.
func consecutivePorts(n int) (int, error) {
	for {
		ports, err := freeport.Find(n)
		if err != nil {
			return 0, err
		}
		if ports[n-1]-ports[0] == n-1 {
			return ports[0], nil
		}
	}
}

func loopback(port int) string { return fmt.Sprint("127.0.0.1:", port) }
