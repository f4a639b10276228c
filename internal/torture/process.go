package torture

import (
	"errors"
	"fmt"
	"os"
	"strings"
	"syscall"
	"time"

	"github.com/raftsman/raftsman/internal/testkit/child"
	"github.com/raftsman/raftsman/pkg/node"
)

// process is a node in a process of its own.
type process struct{ child.Process }

func startProcess(m *member, flags ...string) (engine, error) {
	args := []string{m.program, "serve", "--node-id", fmt.Sprint(m.id), "--data-dir", m.dir, "--cluster", clusterName,
		"--rack", m.nodeRack, "--etcd-endpoints", m.etcd, "--kafka-addr", m.kafka, "--http-addr", m.web,
		"--peer-addr", m.peer, "--peer-advertise", m.advertise, "--session-ttl", sessionTTL.String(), "--leader-return-delay", "0",
		"--replica-selector", node.ReadRack, "--segment-bytes", fmt.Sprint(segmentBytes), "--wal-file-size", fmt.Sprint(walFileSize),
		"--wal-size-limit", fmt.Sprint(walSizeLimit), "--drain-timeout", "5s", "--min-free-disk", "-1",
		"--offsets-topic-partitions", fmt.Sprint(offsetsTopics), "--group-initial-rebalance-delay", "0"}
	if m.maxReplicas > 0 {
		args = append(args, "--max-replicas", fmt.Sprint(m.maxReplicas))
	}
	p := &process{child.Process{Name: "raftsman serve", Args: append(args, flags...), Log: m.processLog, OwnGroup: true}}
	if err := p.Start(); err != nil {
		return nil, err
	}
	return p, nil
}

// stopTimeout is longer than a node takes to stop in order.
const stopTimeout = 30 * time.Second

func (p *process) stop() error {
	if err := p.Signal(syscall.SIGTERM); err != nil && !errors.Is(err, os.ErrProcessDone) {
		return err
	}
	timer := time.NewTimer(stopTimeout)
	defer timer.Stop()
	select {
	case <-p.Done():
		state := p.State()
		if how, ok := state.Sys().(syscall.WaitStatus); state.Success() || ok && how.Signaled() && how.Signal() == syscall.SIGTERM {
			return nil // the latter if it had only just been started
		}
		return p.ended()
	case <-timer.C:
		return errors.Join(fmt.Errorf("a node has not ended %s after SIGTERM", stopTimeout), p.kill())
	}
}

func (p *process) kill() error {
	p.Kill()
	return nil
}

func (p *process) pause() error { return p.Signal(syscall.SIGSTOP) }
func (p *process) goOn() error  { return p.Signal(syscall.SIGCONT) }

func (p *process) ended() error {
	if !p.Exited() {
		return nil
	}
	return fmt.Errorf("process %d: %s, after it said: %s", p.PID(), p.State(), strings.TrimSpace(p.Tail(300)))
}
