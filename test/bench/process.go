package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/raftsman/raftsman/internal/testkit/child"
)

// A process is a server of a system. What it prints goes to a file beside its data.
type process struct {
	child.Process
	role string // "node", or what nodes need beside them
	// metrics is where it serves them, for memory and goroutines; "" if it does not.
	metrics string
}

// resident returns the bytes of memory that the process holds.
func (p *process) resident() (float64, error) {
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/statm", p.PID()))
	if err != nil {
		return 0, err
	}
	var size, pages float64
	if _, err := fmt.Sscan(string(text), &size, &pages); err != nil {
		return 0, fmt.Errorf("/proc/%d/statm: %w", p.PID(), err)
	}
	return pages * float64(os.Getpagesize()), nil
}

// processes are those of one system.
type processes struct {
	dir   string // its data and logs
	all   []*process
	env   []string    // added to the environment of new processes
	store *storeProxy // nil without tiered storage

	link    *longLink // nil without -node-delay
	closers []func()  // run after the processes have stopped

	// These are for raftsman.
	moreNodes int    // than three
	etcd      string // its URL
	addNode   func() error
	peerPorts []int

	limits  *volumeLimits // of each node; nil: none
	volumes []*volume

	newDisk func(dir string) (*disk, error) // for each node; nil: they share that of dir
	disks   []*disk
}

// spawn starts a process that is stopped with the others.
func (ps *processes) spawn(role, name string, args ...string) error {
	// The load generator's limits for Go's runtime must not apply to the servers.
	env := slices.DeleteFunc(child.Environ(ps.env...), func(v string) bool {
		return strings.HasPrefix(v, "GOMEMLIMIT=") || strings.HasPrefix(v, "GOGC=")
	})
	data := ps.dir
	if role == "node" && ps.newDisk != nil {
		data = filepath.Join(ps.dir, name)
		d, err := ps.newDisk(data)
		if err != nil {
			return err
		}
		ps.disks = append(ps.disks, d)
	}
	if role == "node" && ps.limits != nil {
		v, err := newVolume(data, *ps.limits)
		if err != nil {
			return err
		}
		ps.volumes, args = append(ps.volumes, v), v.wrap(args)
	}
	p := &process{role: role, Process: child.Process{Name: name, Args: args, Log: filepath.Join(ps.dir, name+".log"), Env: env}}
	if err := p.Start(); err != nil {
		return err
	}
	ps.all = append(ps.all, p)
	return nil
}

// stop kills all processes: what they hold is thrown away.
func (ps *processes) stop() {
	for _, p := range ps.all {
		p.Kill()
	}
	if ps.store != nil {
		ps.store.Close()
	}
	for _, closer := range ps.closers {
		closer()
	}
}

// nodes are the processes that hold partitions, node 1 first.
func (ps *processes) nodes() (nodes []*process) {
	for _, p := range ps.all {
		if p.role == "node" {
			nodes = append(nodes, p)
		}
	}
	return nodes
}

func (ps *processes) roles() map[int]string {
	roles := make(map[int]string)
	for _, p := range ps.all {
		roles[p.PID()] = p.role
	}
	return roles
}

// until tries f until it succeeds, a process ends, or it has failed for too long.
func (ps *processes) until(ctx context.Context, what string, limit time.Duration, f func(ctx context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	for {
		began := time.Now()
		try, end := context.WithTimeout(ctx, min(15*time.Second, limit/2)) // a lost question is asked again
		err := f(try)
		end()
		if err == nil {
			return nil
		}
		for _, p := range ps.all {
			if gone := p.Err(); gone != nil {
				return fmt.Errorf("waiting for %s: %w", what, gone)
			}
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("waiting for %s: %w", what, errors.Join(context.Cause(ctx), err))
		case <-time.After(max(50*time.Millisecond, time.Since(began))): // what is asked shall not be what it waits for
		}
	}
}

// freePorts returns ports that nobody listens on. Someone else may take one before it is used:
// then the process that wanted it ends and says so.
func freePorts(n int) (ports []int, err error) {
	for range n {
		ln, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			return nil, err
		}
		defer ln.Close() // all together, or one could be given out twice
		ports = append(ports, ln.Addr().(*net.TCPAddr).Port)
	}
	return ports, nil
}
