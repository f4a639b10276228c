// Package child runs the processes of tests, benchmarks and torture runs. On Linux the kernel
// kills them when their parent exits, even if it crashes.
//
// The modules under test/ import this package, so it uses only the standard library.
package child

import (
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"slices"
	"strings"
	"sync"
	"syscall"
)

// Process is a program whose output goes to a file. After it has exited, it can be changed and
// started again. Start must not run concurrently with other methods, and only Started, Kill, Output
// and Tail may be called before the first Start.
type Process struct {
	Name     string   // for messages
	Args     []string // the program and its arguments
	Log      string   // the file that standard output and standard error are appended to
	Dir      string   // the working directory; "" is the parent's
	Env      []string // the whole environment; nil is the parent's
	OwnGroup bool     // run in a new process group, which the terminal's Ctrl-C does not reach

	cmd  *exec.Cmd
	done chan struct{}
}

// Start starts the process and does not wait for it.
func (p *Process) Start() error {
	log, err := os.OpenFile(p.Log, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o644)
	if err != nil {
		return fmt.Errorf("start %s: %w", p.Name, err)
	}
	defer log.Close()
	cmd := exec.Command(p.Args[0], p.Args[1:]...)
	cmd.Dir, cmd.Env, cmd.Stdout, cmd.Stderr = p.Dir, p.Env, log, log
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: p.OwnGroup}
	if err := Start(cmd); err != nil {
		return fmt.Errorf("start %s: %w", p.Name, err)
	}
	done := make(chan struct{})
	p.cmd, p.done = cmd, done
	go func() {
		defer close(done)
		_ = cmd.Wait() // State reports the result
	}()
	return nil
}

// Started reports whether Start has ever succeeded.
func (p *Process) Started() bool { return p.cmd != nil }

// PID returns the process ID.
func (p *Process) PID() int { return p.cmd.Process.Pid }

// Signal sends a signal. It returns os.ErrProcessDone if the process has exited.
func (p *Process) Signal(sig os.Signal) error { return p.cmd.Process.Signal(sig) }

// Kill kills the process, if it is running, and waits for it to exit.
func (p *Process) Kill() {
	if p.Started() {
		_ = p.Signal(os.Kill) // fails only if it has exited
		<-p.done
	}
}

// Done returns a channel that is closed when the process has exited.
func (p *Process) Done() <-chan struct{} { return p.done }

// Exited reports whether the process has exited.
func (p *Process) Exited() bool {
	select {
	case <-p.done:
		return true
	default:
		return false
	}
}

// State waits for the process to exit and returns its exit status.
func (p *Process) State() *os.ProcessState {
	<-p.done
	return p.cmd.ProcessState
}

// Err returns nil while the process runs. Afterwards it returns the exit status, even a successful
// one, with the end of the output.
func (p *Process) Err() error {
	if !p.Exited() {
		return nil
	}
	return fmt.Errorf("%s ended: %v; its last output:\n%s", p.Name, p.State(), p.Tail(2000))
}

// Output returns what all runs of the process have written, or "" if the log cannot be read.
func (p *Process) Output() string {
	out, _ := os.ReadFile(p.Log)
	return string(out)
}

// Tail returns the last n bytes of Output.
func (p *Process) Tail(n int) string {
	out := p.Output()
	return out[max(0, len(out)-n):]
}

// Start is cmd.Start for a command that must not outlive its parent.
func Start(cmd *exec.Cmd) error {
	if cmd.SysProcAttr == nil {
		cmd.SysProcAttr = new(syscall.SysProcAttr)
	}
	killWithParent(cmd.SysProcAttr)
	result := make(chan error)
	spawner() <- func() { result <- cmd.Start() }
	return <-result
}

// spawner runs functions on a thread that never exits. Linux sends the parent-death signal when the
// thread that started a child exits, even if the rest of the parent is still running.
var spawner = sync.OnceValue(func() chan<- func() {
	jobs := make(chan func())
	go func() {
		runtime.LockOSThread()
		for job := range jobs {
			job()
		}
	}()
	return jobs
})

// Environ returns the parent's environment followed by extra. It omits the parent's RAFTSMAN_
// variables, which configure the tests and which raftsman would read as flags.
func Environ(extra ...string) []string {
	inherited := slices.DeleteFunc(os.Environ(), func(v string) bool { return strings.HasPrefix(v, "RAFTSMAN_") })
	return append(inherited, extra...)
}
