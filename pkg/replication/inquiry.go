package replication

import (
	"context"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"
)

const (
	minInquiryPause = 20 * time.Millisecond
	maxInquiryPause = 500 * time.Millisecond
	inquiryTimeout  = 5 * time.Second
	inquiryBatch    = 4096 // replicas in one message
	// inquiryWorkers finish at once, so that their writes share fsyncs.
	inquiryWorkers = 64
)

// TermGap is the least by which a group's term rises when the group may have lost committed entries.
// That lifts it above the terms that all its voters may have forgotten: clients ignore a leader whose
// term is below one that they have seen.
const TermGap = 1000

// testimony is what a replica tells one that was rolled back.
type testimony struct {
	Term      uint64   `json:"term"`
	LastTerm  uint64   `json:"last_term"`
	LastIndex uint64   `json:"last_index"`
	Voters    []uint64 `json:"voters"`
	Isolated  bool     `json:"isolated,omitempty"` // its own log proves nothing
}

func (t testimony) end() position { return position{t.LastIndex, t.LastTerm} }

// testify describes the replica's own log. ok is false if its end can't be read now.
func (g *Group) testify() (t testimony, ok bool) {
	t.LastTerm, t.LastIndex = g.logEnd()
	t.Voters, _ = g.members()
	t.Term = g.raft.CurrentTerm()
	return t, t.LastTerm > 0 || t.LastIndex == 0
}

// handleInquiry describes the logs of the requested replicas, if they are open here and readable. A
// rolled-back replica that has a floor reports that, while its own log ends before it.
func (h *Host) handleInquiry(_ int32, replicas []uint64) (map[uint64]testimony, error) {
	response := make(map[uint64]testimony)
	for _, replica := range replicas {
		g, open := h.Group(replica)
		if !open {
			continue
		}
		// These two are read before the log, which only gets better.
		rolledBack := g.RolledBack()
		isolated := g.isolated()
		t, ok := g.testify()
		if !ok {
			continue
		}
		t.Isolated = isolated
		if rolledBack && !isolated {
			floor := g.quarantine.floor.Load()
			if floor.end.compare(t.end()) > 0 {
				t.LastTerm = floor.end.term
				t.LastIndex = floor.end.index
				t.Voters = floor.voters
			}
		}
		response[replica] = t
	}
	return response, nil
}

// inquiry is what one rolled-back replica has learnt in one round.
type inquiry struct {
	self    uint64
	own     testimony
	answers map[uint64]testimony // of the other replicas that answered
	target  []uint64             // the replicas that the group should have
	bounded bool                 // target is known to be current
	lossy   bool                 // an operator has accepted that entries may be lost
}

// conclude returns the floor and the term to adopt. ok is false if the answers do not
// prove a floor.
//
// All voters of the most advanced log must have answered, because any of them may be a
// candidate that holds a forgotten vote. And every majority must contain a replica that is
// not isolated, so that one of the answers covers each committed entry.
func (q inquiry) conclude() (f floor, term uint64, ok bool) {
	f, term = floor{q.own.end(), q.own.Voters}, q.own.Term
	for _, t := range q.answers {
		term = max(term, t.Term)
		if t.end().compare(f.end) > 0 {
			f = floor{t.end(), t.Voters}
		}
	}
	if slices.Equal(f.voters, []uint64{q.self}) {
		// Nobody else can have what a sole voter lost, unless the group has grown since.
		ok = q.bounded && f.end == q.own.end() && slices.Contains(q.target, q.self) && q.answered(q.target)
		return f, term + TermGap, ok
	}
	isolated := 0
	for _, id := range f.voters {
		if id == q.self || q.answers[id].Isolated {
			isolated++
		}
	}
	tolerated := (len(f.voters) - 1) / 2
	if len(f.voters) == 2 {
		// Both have every committed entry, unless the removal of a third voter is uncommitted.
		// Then that voter may have more.
		if tolerated = 1; len(q.own.Voters) > 2 && !q.answered(q.own.Voters) {
			return f, term, false
		}
	}
	if isolated > tolerated && q.lossy {
		return f, term + TermGap, q.answered(f.voters)
	}
	return f, term, len(f.voters) > 0 && isolated <= tolerated && q.answered(f.voters)
}

func (q inquiry) answered(replicas []uint64) bool {
	return !slices.ContainsFunc(replicas, func(id uint64) bool {
		_, ok := q.answers[id]
		return !ok && id != q.self
	})
}

// inquirer leads a host's rolled-back groups through their recovery.
type inquirer struct {
	host *Host
	wake chan struct{}
	// accepted is the rollback that Host.AcceptLoss was called for.
	accepted atomic.Uint64
	// named are the voters that answers named, by the replica that asked. The inquirer's
	// goroutine owns it.
	named map[uint64][]uint64
}

func (r *inquirer) poke() {
	select {
	case r.wake <- struct{}{}:
	default:
	}
}

// run has one round after another while groups are rolled back, until ctx ends.
func (r *inquirer) run(ctx context.Context) {
	var again <-chan time.Time
	for pause := minInquiryPause; ; pause = min(2*pause, maxInquiryPause) {
		select {
		case <-ctx.Done():
			return
		case <-r.wake:
			pause = minInquiryPause
		case <-again:
		}
		groups := slices.DeleteFunc(slices.Clone(r.host.Groups()), func(g *Group) bool { return !g.RolledBack() })
		if again = nil; len(groups) > 0 {
			r.round(ctx, groups)
			again = time.After(pause)
		}
	}
}

func (r *inquirer) round(ctx context.Context, groups []*Group) {
	_, bounded := r.host.Rollback() // before the targets are read
	asked := make(map[uint64][]uint64)
	for _, g := range groups {
		if g.Status().Leader == 0 { // otherwise it is catching up
			voters, _ := g.members()
			asked[g.replica] = slices.Concat(voters, g.wantedReplicas(), g.cfg.Initial, r.named[g.replica])
		}
	}
	answers := r.ask(ctx, slices.Concat(slices.Collect(maps.Values(asked))...))
	r.named = make(map[uint64][]uint64)
	var work errgroup.Group
	work.SetLimit(inquiryWorkers)
	for _, g := range groups {
		q := inquiry{self: g.replica, answers: make(map[uint64]testimony), target: g.wantedReplicas(), bounded: bounded}
		q.lossy = r.accepted.Load() == g.quarantine.rollback
		for _, id := range asked[g.replica] {
			if t, ok := answers[id]; ok {
				q.answers[id] = t
			}
		}
		for _, t := range q.answers {
			r.named[g.replica] = append(r.named[g.replica], t.Voters...)
		}
		_, inquired := asked[g.replica]
		work.Go(func() error {
			if err := g.recoverBy(q, inquired); err != nil && ctx.Err() == nil {
				g.log.Debug("the recovery from a rollback is retried", "err", err)
			}
			return nil
		})
	}
	_ = work.Wait() // no worker returns an error
}

// recoverBy takes a rolled-back group as far as a round allows.
func (g *Group) recoverBy(q inquiry, inquired bool) error {
	var readable bool
	if q.own, readable = g.testify(); inquired && readable {
		if f, term, ok := q.conclude(); ok {
			if err := g.setFloor(f, term); err != nil {
				return err
			}
			if len(f.voters) == 1 && f.voters[0] == g.replica {
				g.log.Error("the only replica was rolled back; records acknowledged after the copy was taken are lost")
			}
		}
	}
	return g.endQuarantine()
}

func (g *Group) wantedReplicas() []uint64 {
	if t := g.target.Load(); t != nil {
		return t.Replicas
	}
	return nil
}

// ask returns the testimonies of the replicas on other nodes that answer.
func (r *inquirer) ask(ctx context.Context, replicas []uint64) map[uint64]testimony {
	slices.Sort(replicas)
	byNode := make(map[int32][]uint64)
	for _, id := range slices.Compact(replicas) {
		if node, ok := r.host.cfg.Resolver.NodeOf(id); ok && node != r.host.cfg.NodeID {
			byNode[node] = append(byNode[node], id)
		}
	}
	ctx, cancel := context.WithTimeout(ctx, inquiryTimeout)
	defer cancel()
	var (
		wg  sync.WaitGroup
		mu  sync.Mutex
		all = make(map[uint64]testimony)
	)
	for node, ids := range byNode {
		wg.Go(func() {
			for part := range slices.Chunk(ids, inquiryBatch) {
				answers, err := inquiryCall.Do(ctx, r.host.net, node, part)
				if err != nil {
					return // the next round asks again
				}
				mu.Lock()
				maps.Copy(all, answers)
				mu.Unlock()
			}
		})
	}
	wg.Wait()
	return all
}
