package harness

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/raftsman/raftsman/internal/testkit/child"
	"github.com/raftsman/raftsman/internal/testkit/testwait"
)

// Process is a child process that ends with its test. The Must methods fail the test on an error.
type Process struct {
	child.Process
	t         testing.TB
	findPanic func(log string) string
}

// NewProcess prepares a process that logs to NAME.log. A failed test prints the end of that log.
// Any goroutine may call it.
func (c *Processes) NewProcess(name string, args ...string) *Process {
	p := &Process{child.Process{Name: name, Args: args, Log: filepath.Join(c.Dir, name+".log"), Dir: c.WorkDir, Env: c.Env}, c.t, c.FindPanic}
	if strings.HasPrefix(name, "etcd") { // it is not under test
		p.findPanic = nil
	}
	c.t.Cleanup(func() {
		if p.Close(); c.t.Failed() && p.Started() {
			c.t.Logf("the log of %s ends with:\n%s", name, p.Tail(6000))
		}
	})
	return p
}

// Spawn is NewProcess and MustStart.
func (c *Processes) Spawn(name string, args ...string) *Process {
	c.t.Helper()
	p := c.NewProcess(name, args...)
	p.MustStart()
	return p
}

// MustStart starts the process.
func (p *Process) MustStart() {
	p.t.Helper()
	check(p.t, p.Start())
}

// MustRun checks that the process has not exited.
func (p *Process) MustRun() {
	p.t.Helper()
	check(p.t, p.Err())
}

// MustSignal sends a signal.
func (p *Process) MustSignal(sig os.Signal) {
	p.t.Helper()
	if err := p.Signal(sig); err != nil {
		p.t.Fatalf("send %v to %s: %v", sig, p.Name, err)
	}
}

// MustKill is Kill for a process that must still be running.
func (p *Process) MustKill() {
	p.t.Helper()
	p.MustSignal(os.Kill)
	<-p.Done()
}

// Await is wait.Poll that gives up at once if the process has exited.
func (p *Process) Await(ctx context.Context, wait testwait.Wait, cond func() error) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	return wait.Poll(ctx, func() error {
		if err := p.Err(); err != nil {
			cancel(err)
		}
		return cond()
	})
}

// Close kills the process, and fails the test if it has panicked. If RAFTSMAN_LOGS names a
// directory, Close copies the log there.
func (p *Process) Close() {
	p.Kill()
	if p.findPanic != nil {
		if line := p.findPanic(p.Output()); line != "" {
			p.t.Errorf("%s panicked: %.2000s", p.Name, line)
		}
	}
	if dir := os.Getenv("RAFTSMAN_LOGS"); dir != "" {
		name := filepath.Join(dir, strings.ReplaceAll(p.t.Name(), "/", "-")+"-"+p.Name+".log")
		if err := os.WriteFile(name, []byte(p.Output()), 0o644); err != nil {
			p.t.Error(err)
		}
	}
}
