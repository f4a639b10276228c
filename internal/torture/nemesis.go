package torture

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/httpapi"
	"github.com/raftsman/raftsman/internal/torture/history"
)

// ErrNotNow says that a fault makes no sense now.
var ErrNotNow = errors.New("not now")

// faults are all that can be done to the target.
func (r *run) faults() []fault {
	all := r.target.faults()
	if t, ok := r.target.(shutter); ok {
		all = append(all, r.diskFaults(t)...)
	}
	if t, ok := r.target.(reverter); ok {
		all = append(all, r.rollbackFault(t))
	}
	if t, ok := r.target.(degradable); ok && t.hardware() != nil {
		all = append(all, r.lastingFaults(t)...)
	}
	if r.store != nil {
		all = append(all, r.store.faults(10*time.Second+r.stretch(5*time.Second))...)
	}
	if len(r.target.http()) > 0 {
		all = append(all, fault{name: "transfer", begin: r.transfer}, fault{name: "move", begin: r.move})
	}
	all = append(all, fault{name: "disconnect", begin: r.dialer.disconnect})
	if r.NemesisCommand != "" {
		all = append(all, fault{name: "command", begin: r.command})
	}
	return all
}

// choose keeps the faults that are wanted.
func choose(all []fault, want []string) ([]fault, error) {
	names := make([]string, len(all))
	for i, f := range all {
		names[i] = f.name
	}
	if len(want) == 0 {
		return all, nil
	}
	if len(want) == 1 && want[0] == "none" {
		return nil, nil
	}
	var chosen []fault
	for _, name := range want {
		i := slices.Index(names, name)
		if i < 0 {
			return nil, fmt.Errorf("--nemesis %q: this target can do %s, or none", name, strings.Join(names, ", "))
		}
		chosen = append(chosen, all[i])
	}
	return chosen, nil
}

// underFaults runs the nemesis for a while. Each turn of a run has its own choices.
func (r *run) underFaults(ctx context.Context, d time.Duration, faults []fault, turn uint64) error {
	r.phase("faults")
	limited, over := context.WithTimeout(ctx, d)
	defer over()
	r.mu.Lock()
	r.enough = over
	r.mu.Unlock()
	return errors.Join(r.nemesis(limited, faults, turn), r.store.Heal(), ctx.Err())
}

// nemesis does faults, one after the other or two at a time, until ctx ends, and
// undoes all of them. An error: nothing was tried out, or something is broken for good.
func (r *run) nemesis(ctx context.Context, faults []fault, turn uint64) (err error) {
	rnd := rand.New(rand.NewPCG(r.Seed, 1<<32+turn))
	if len(faults) == 0 {
		<-ctx.Done()
		return nil
	}
	between := func(low, high int) time.Duration {
		return time.Duration(low+rnd.IntN(high-low)) * time.Millisecond
	}
	defer func() {
		r.mu.Lock()
		defer r.mu.Unlock()
		if err == nil && r.now.Faults == 0 && r.tried >= manyTries {
			err = fmt.Errorf("none of %d faults could be done, the last: %w", r.tried, r.refusal)
		}
	}()
	for wait(ctx, r.stretch(between(300, 2000))) {
		first := faults[rnd.IntN(len(faults))]
		second := faults[rnd.IntN(len(faults))]
		both := rnd.IntN(3) == 0 && !first.alone && !second.alone
		var undo []func() error
		inflict := func(f fault) {
			if end := r.inflict(ctx, f, rnd); end != nil {
				undo = append(undo, end)
			}
		}
		inflict(first)
		if both && wait(ctx, between(0, 500)) {
			inflict(second)
		}
		if len(undo) == 0 {
			continue // with another one that can be done now
		}
		// Short ones are over before anybody has noticed; long ones are noticed by all.
		wait(ctx, []time.Duration{between(10, 300), between(300, 1500), between(1500, 6000)}[rnd.IntN(3)])
		for _, f := range undo {
			if err := f(); err != nil {
				return err
			}
		}
	}
	return nil
}

// manyTries of faults without one that could be done are no accident.
const manyTries = 5

// inflict does one fault and returns what undoes it, nil if it could not be done.
func (r *run) inflict(ctx context.Context, f fault, rnd *rand.Rand) (undo func() error) {
	// The choices are the seed's, whatever time they come at.
	choices := rand.New(rand.NewPCG(rnd.Uint64(), 0))
	id := r.hist.Begin(history.Event{Op: history.Fault, Text: f.name})
	what, end, err := f.begin(ctx, choices)
	if err != nil {
		r.hist.End(id, history.Event{Is: history.Failed, Text: text(err)})
		if ctx.Err() == nil {
			r.mu.Lock()
			r.tried, r.refusal = r.tried+1, err
			r.mu.Unlock()
		}
		if !errors.Is(err, ErrNotNow) && ctx.Err() == nil {
			r.Logger.Info("a fault could not be done", "fault", f.name, "err", err)
		}
		return nil
	}
	r.mu.Lock()
	r.now.Faults++
	r.now.Fault = f.name + " " + what
	r.mu.Unlock()
	return func() error {
		var err error
		if end != nil {
			err = end()
		}
		r.hist.End(id, history.Event{Is: history.OK, Text: f.name + " " + what})
		return err
	}
}

// transfer hands a partition's leadership to another replica.
func (r *run) transfer(ctx context.Context, rnd *rand.Rand) (string, func() error, error) {
	placed, err := r.placed(ctx)
	if err != nil {
		return "", nil, err
	}
	if len(placed) == 0 {
		return "", nil, ErrNotNow
	}
	p := placed[rnd.IntN(len(placed))]
	others := slices.DeleteFunc(slices.Clone(p.Replicas), func(n int32) bool { return n == p.Leader })
	if len(others) == 0 {
		return "", nil, ErrNotNow
	}
	to := others[rnd.IntN(len(others))]
	return fmt.Sprintf("%s to node %d", p.TP(), to), nil, r.ask(ctx, httpapi.OpRequest{Kind: cluster.OpTransfer, Topic: p.Topic, Partition: p.Partition, Node: to})
}

// move places a partition's replicas anew.
func (r *run) move(ctx context.Context, rnd *rand.Rand) (string, func() error, error) {
	var nodes []struct {
		Node int32 `json:"node"`
	}
	if err := r.call(ctx, "GET", "/nodes", nil, &nodes); err != nil {
		return "", nil, err
	}
	placed, err := r.placed(ctx)
	if err != nil {
		return "", nil, err
	}
	if len(placed) == 0 || len(nodes) == 0 {
		return "", nil, ErrNotNow
	}
	p := placed[rnd.IntN(len(placed))]
	var replicas []int32
	for _, i := range rnd.Perm(len(nodes)) {
		if len(replicas) < max(len(p.Replicas), 1) {
			replicas = append(replicas, nodes[i].Node)
		}
	}
	return fmt.Sprintf("%s to nodes %v", p.TP(), replicas), nil, r.ask(ctx, httpapi.OpRequest{Kind: cluster.OpMove, Topic: p.Topic, Partition: p.Partition, Replicas: replicas})
}

// command runs what the user has given, by the shell: with RAFTSMAN_FAULT=begin, and
// with RAFTSMAN_FAULT=end when it is to be undone. RAFTSMAN_RANDOM is a number that
// the seed has chosen, the same for both.
func (r *run) command(ctx context.Context, rnd *rand.Rand) (string, func() error, error) {
	number := rnd.IntN(1 << 30)
	do := func(ctx context.Context, which string) error {
		ctx, cancel := context.WithTimeout(ctx, time.Minute)
		defer cancel()
		cmd := exec.CommandContext(ctx, "sh", "-c", r.NemesisCommand)
		cmd.Env = append(os.Environ(), "RAFTSMAN_FAULT="+which, fmt.Sprint("RAFTSMAN_RANDOM=", number))
		if out, err := cmd.CombinedOutput(); err != nil {
			return fmt.Errorf("--nemesis-command, RAFTSMAN_FAULT=%s: %w: %.300s", which, err, out)
		}
		return nil
	}
	end := func() error { return do(context.WithoutCancel(ctx), "end") }
	return fmt.Sprint("with RAFTSMAN_RANDOM=", number), end, do(ctx, "begin")
}

// refusalPause follows a failed dial. A KIP-848 member of franz-go that is fetching its offsets
// dials again at once, which would take a core, and in a simulation would stop the clock.
const refusalPause = 20 * time.Millisecond

// dialer makes the clients' connections, and remembers them for disconnect.
type dialer struct {
	dial func(ctx context.Context, network, addr string) (net.Conn, error)

	mu     sync.Mutex
	conns  map[net.Conn]bool
	paused bool
}

type clientConn struct {
	net.Conn
	d *dialer
}

func (c clientConn) Close() error {
	c.d.mu.Lock()
	delete(c.d.conns, c.Conn)
	c.d.mu.Unlock()
	return c.Conn.Close()
}

func (d *dialer) connect(ctx context.Context, network, addr string) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	c, err := d.dial(ctx, network, addr)
	if err != nil {
		wait(ctx, refusalPause)
		return nil, err
	}
	d.mu.Lock()
	if !d.paused {
		defer d.mu.Unlock()
		d.conns[c] = true
		return clientConn{c, d}, nil
	}
	d.mu.Unlock()
	c.Close()
	<-ctx.Done()
	return nil, &net.OpError{Op: "dial", Net: network, Err: ctx.Err()}
}

// setPaused closes all connections. While the dialer is paused, new ones time out.
func (d *dialer) setPaused(paused bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.paused = paused
	for c := range d.conns {
		c.Close()
	}
}

// disconnect breaks the clients' connections, about half of them.
func (d *dialer) disconnect(_ context.Context, rnd *rand.Rand) (string, func() error, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	n := 0
	for c := range d.conns {
		if rnd.IntN(2) == 0 {
			if tcp, ok := c.(*net.TCPConn); ok {
				tcp.SetLinger(0)
			}
			c.Close()
			n++
		}
	}
	return fmt.Sprint(n, " connections of clients"), nil, nil
}
