package torture

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"strings"
	"time"
)

func (l *local) machines() (all []Machine) {
	for _, m := range l.nodes {
		if m.runs != nil {
			all = append(all, m)
		}
	}
	return all
}

func (m *member) String() string { return fmt.Sprint("node ", m.id) }

// Halt implements Machine.
func (m *member) Halt(hard bool, _ *rand.Rand) error {
	end := m.runs.stop
	if k, ok := m.runs.(killable); ok && hard {
		end = k.kill
	}
	if err := errors.Join(m.runs.ended(), end()); err != nil {
		return err
	}
	m.runs = nil
	return nil
}

// Start implements Machine.
func (m *member) Start() error {
	runs, err := m.start()
	if err != nil {
		return fmt.Errorf("start %s again: %w", m, err)
	}
	m.runs = runs
	return nil
}

// Snapshot implements Machine. A process is stopped meanwhile, so that the copy is of one instant.
func (m *member) Snapshot(*rand.Rand) (_ Snapshot, err error) {
	if m.runs != nil {
		p, ok := m.runs.(*process)
		if !ok {
			return nil, ErrNotNow
		}
		defer func() { err = errors.Join(err, p.goOn()) }()
		if err := p.freeze(); err != nil {
			return nil, err
		}
	}
	s := dirSnapshot{of: m.dir, copy: m.dir + ".snapshot"}
	return s, os.CopyFS(s.copy, os.DirFS(s.of))
}

// freeze pauses the process and waits until all its threads have left their system calls.
func (p *process) freeze() error {
	if err := p.pause(); err != nil {
		return err
	}
	tasks := fmt.Sprintf("/proc/%d/task/", p.PID())
	for until := time.Now().Add(stopTimeout); time.Now().Before(until); time.Sleep(time.Millisecond) {
		threads, err := os.ReadDir(tasks)
		if err != nil {
			return err
		}
		stopped := true
		for _, t := range threads {
			stat, err := os.ReadFile(tasks + t.Name() + "/stat")
			stopped = stopped && (err != nil || strings.Contains(string(stat), ") T "))
		}
		if stopped {
			return nil
		}
	}
	return fmt.Errorf("process %d has not stopped %s after SIGSTOP", p.PID(), stopTimeout)
}

type dirSnapshot struct{ of, copy string }

func (s dirSnapshot) Restore() error {
	if err := os.RemoveAll(s.of); err != nil {
		return err
	}
	return os.Rename(s.copy, s.of)
}

func (s dirSnapshot) Discard() error { return os.RemoveAll(s.copy) }
