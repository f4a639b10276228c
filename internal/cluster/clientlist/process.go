package clientlist

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"time"

	"github.com/raftsman/raftsman/internal/base/jobs"
	"github.com/raftsman/raftsman/internal/limits/fair"
)

const (
	sampleEvery = 10 * time.Second
	keptSamples = 4
	// shortestWindow keeps the first requests of a client from making a huge rate.
	shortestWindow = time.Second
)

var errDisconnected = errors.New("an administrator has disconnected this client")

// Options configure a Process. Table, Logger, and Node or Gateway are required.
type Options struct {
	Table *fair.Table
	// Node is the id of a node, and Gateway is the address of a standalone gateway.
	Node    int32
	Gateway string
	// RunsGateway says that a gateway within the node shares its table.
	RunsGateway bool
	Board       *jobs.Board // may be nil
	Logger      *slog.Logger
}

// A Process lists and disconnects the clients of one node or gateway. It is safe for concurrent use.
type Process struct {
	opts Options

	mu      sync.Mutex
	samples []sample // the oldest first
}

// A sample has the counters of all clients at one time. It never changes.
type sample struct {
	at time.Time
	of map[*fair.Client]counters
}

type counters struct {
	requests, received, sent int64
	throttled, waited        time.Duration
}

func countersOf(c *fair.Client) counters {
	return counters{
		requests:  c.Requests.Load(),
		received:  c.Received.Load(),
		sent:      c.Sent.Load(),
		throttled: time.Duration(c.Throttled.Load()),
		waited:    time.Duration(c.Waited.Load()),
	}
}

// NewProcess returns a process whose rates count from each client's arrival until Run is called.
func NewProcess(opts Options) *Process { return &Process{opts: opts, samples: []sample{{}}} }

// Run takes the samples for rates, and reports scarce pools to the board, until ctx ends.
func (p *Process) Run(ctx context.Context) {
	sampling := time.NewTicker(sampleEvery)
	defer sampling.Stop()
	checking := time.NewTicker(checkEvery)
	defer checking.Stop()
	watch := newScarcityWatch(p.opts.Table, p.opts.Board)
	for {
		select {
		case <-ctx.Done():
			return
		case <-sampling.C:
			p.takeSample()
		case <-checking.C:
			watch.check()
		}
	}
}

func (p *Process) takeSample() {
	clients := p.opts.Table.Clients()
	s := sample{at: time.Now(), of: make(map[*fair.Client]counters, len(clients))}
	for _, c := range clients {
		s.of[c] = countersOf(c)
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.samples = append(p.samples, s)
	if len(p.samples) > keptSamples {
		p.samples[0] = sample{}
		p.samples = p.samples[1:]
	}
}

func (p *Process) oldestSample() sample {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.samples[0]
}

func (p *Process) coverage() Coverage {
	c := Coverage{Nodes: p.nodes(), Unasked: []Unasked{}, Gateway: p.opts.Gateway}
	if p.opts.RunsGateway {
		c.NodeGateways = p.nodes()
	}
	return c
}

func (p *Process) nodes() []int32 {
	if p.opts.Gateway != "" {
		return []int32{}
	}
	return []int32{p.opts.Node}
}

// list returns this process's part of a listing.
func (p *Process) list(q Query) Listing {
	l := Listing{Query: q, Resources: []Usage{}, Coverage: p.coverage()}
	pools := p.opts.Table.Pools()
	waiters := make(map[*fair.Client][]fair.Waiter)
	for _, pool := range pools {
		l.Resources = append(l.Resources, p.usage(pool))
		for _, w := range pool.Waiters() {
			waiters[w.Client] = append(waiters[w.Client], w)
		}
	}
	before := p.oldestSample()
	counted := make(storedCounts)
	var rows []Row
	for _, c := range q.choose(p.opts.Table) {
		r := p.row(c, q.By)
		r.setRates(c, before)
		r.setWaiters(waiters[c])
		r.setHoldings(c, pools, counted)
		if !r.gone() {
			rows = append(rows, r)
		}
	}
	l.setRows(sum(rows, func(a, b float64) float64 { return a + b }))
	return l
}

func (p *Process) usage(pool *fair.Pool) Usage {
	stats := pool.Stats()
	u := Usage{Node: p.opts.Node, Resource: pool.Name, Unit: pool.Unit, Flag: pool.Flag, Size: stats.Size, Used: stats.Used, Waiting: stats.Waiting}
	if owner, held := pool.Largest(); held > 0 {
		u.LargestOwner = owner.String()
		u.LargestHolds = held
	}
	return u
}

func (p *Process) row(c *fair.Client, by string) Row {
	r := Row{Software: []string{}, Nodes: p.nodes(), Connections: p.opts.Table.Connections(c), Holds: []Holding{}}
	r.AtGateway = p.opts.Gateway != ""
	shows := func(field string) bool { return by == "" || by == field }
	if shows(ByUser) {
		r.User = c.User
	}
	if shows(ByClientID) {
		r.ClientID = validText(c.ClientID)
	}
	if shows(ByAddress) && c.Host.IsValid() {
		r.Address = c.Host.String()
	}
	if software := softwareOf(c); software != "" {
		r.Software = []string{software}
	}
	return r
}

func (r *Row) setRates(c *fair.Client, before sample) {
	window := min(time.Since(before.at), time.Since(c.Since))
	seconds := max(window, shortestWindow).Seconds()
	now := countersOf(c)
	then := before.of[c]
	r.Requests = float64(now.requests-then.requests) / seconds
	r.Received = float64(now.received-then.received) / seconds
	r.Sent = float64(now.sent-then.sent) / seconds
	r.Throttled = (now.throttled - then.throttled).Seconds()
	r.Waited = (now.waited - then.waited).Seconds()
}

// setWaiters adds the waits that the counters lack, because they have not ended.
func (r *Row) setWaiters(waiters []fair.Waiter) {
	r.Waiting = len(waiters)
	for _, w := range waiters {
		r.Waited += time.Since(w.Since).Seconds()
	}
}

// storedCounts keeps a row from adding up what one owner has stored, which each of its clients reports in full.
type storedCounts map[storedCount]bool

type storedCount struct {
	row   Key
	owner fair.Identity
	pool  *fair.Pool
}

func (r *Row) setHoldings(c *fair.Client, pools []*fair.Pool, counted storedCounts) {
	for _, pool := range pools {
		held := c.Held(pool)
		count := storedCount{row: r.Key, owner: c.Owner(), pool: pool}
		if held <= 0 || counted[count] {
			continue
		}
		if isStored(pool) {
			counted[count] = true
		}
		size := float64(pool.Size())
		r.Holds = append(r.Holds, Holding{Resource: pool.Name, Unit: pool.Unit, Amount: held, Share: float64(held) / size})
		r.OwnerShare = max(r.OwnerShare, float64(c.OwnerHolds(pool))/size)
	}
}

func isStored(pool *fair.Pool) bool { return pool.HalfLife > 0 }

// gone reports whether the client has left, and nothing of it remains in the window.
func (r *Row) gone() bool {
	if r.Connections > 0 || r.Waiting > 0 || len(r.Holds) > 0 {
		return false
	}
	return r.Requests == 0 && r.Received == 0
}

// disconnect closes this process's connections that a valid selector matches.
func (p *Process) disconnect(s Selector) Closed {
	count := 0
	for _, c := range s.choose(p.opts.Table) {
		count += p.opts.Table.Disconnect(c, errDisconnected)
	}
	if count > 0 {
		p.opts.Logger.Info("disconnected clients at an administrator's request", "selector", s.String(), "connections", count)
	}
	closed := Closed{Selector: s, Coverage: p.coverage()}
	if p.opts.Gateway != "" {
		closed.GatewayConnections = count
	} else {
		closed.Connections = count
	}
	return closed
}
