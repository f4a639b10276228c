package replication

import (
	"fmt"
	"os"
	"strconv"
	"testing"
)

// The model of ahead.go: three replicas that elect, replicate, fsync and crash in every
// order there is, within bounds. An append and its answer are one step; what a message
// that was delayed could say stays true, since it was durable when it was sent.

const (
	modelNodes = 3
	modelLog   = 2
)

type modelRole uint8

const (
	following modelRole = iota
	standing
	leading
)

type modelNode struct {
	term, voted uint8 // durable; voted is 1 + the node
	role        modelRole
	votes       uint8           // of a candidate, a bit each
	log         [modelLog]uint8 // terms of the entries
	last        uint8           // entries in memory
	durable     uint8           // of them on disk
	commit      uint8
	match       [modelNodes]uint8 // of a leader's followers
}

type modelState struct {
	nodes   [modelNodes]modelNode
	applied [modelLog]uint8 // what any state machine has applied, and clients were told: terms
}

// modelRules can be broken, to see that the model would notice.
type modelRules struct {
	terms                   uint8 // how many elections there are
	applyAtOnce, tellAtOnce bool
}

func bit(i int) uint8 { return 1 << i }

func majority(mask uint8) bool { return mask&(mask-1) != 0 }

// retire makes i a follower in a term.
func (n *modelNode) retire(term uint8) {
	if term > n.term {
		n.term, n.voted = term, 0
	}
	n.role, n.votes, n.match = following, 0, [modelNodes]uint8{}
}

func (n *modelNode) lastTerm() uint8 {
	if n.last == 0 {
		return 0
	}
	return n.log[n.last-1]
}

// next calls yield for each step that is possible. An error is a broken promise.
func (s modelState) next(rules modelRules, yield func(step string, to modelState)) error {
	for i := range s.nodes {
		n := s.nodes[i]
		do := func(what string, change func(t *modelState)) {
			t := s
			change(&t)
			if t != s {
				yield(what, t)
			}
		}
		do(fmt.Sprint(i, " crashes"), func(t *modelState) {
			m := &t.nodes[i]
			m.retire(m.term)
			for k := m.durable; k < modelLog; k++ {
				m.log[k] = 0
			}
			m.last, m.commit = m.durable, 0
		})
		do(fmt.Sprint(i, " syncs"), func(t *modelState) { t.nodes[i].durable = n.last })
		if n.role != leading && n.term < rules.terms {
			do(fmt.Sprint(i, " stands"), func(t *modelState) {
				m := &t.nodes[i]
				m.retire(n.term + 1)
				m.role, m.voted, m.votes = standing, uint8(i+1), bit(i)
			})
		}
		limit := n.durable
		if rules.applyAtOnce {
			limit = n.last
		}
		for k := range min(n.commit, limit) {
			switch s.applied[k] {
			case n.log[k]:
			case 0:
				do(fmt.Sprint(i, " applies entry ", k+1), func(t *modelState) { t.applied[k] = n.log[k] })
			default:
				return fmt.Errorf("node %d applies entry %d of term %d, applied was one of term %d", i, k+1, n.log[k], s.applied[k])
			}
		}
		switch n.role {
		case standing:
			for j := range s.nodes {
				if j != i && s.nodes[j].term <= n.term {
					do(fmt.Sprint(j, " is asked for its vote by ", i), func(t *modelState) {
						m := &t.nodes[j]
						if n.term > m.term {
							m.retire(n.term)
						}
						if m.voted == 0 && (n.lastTerm() > m.lastTerm() || n.lastTerm() == m.lastTerm() && n.last >= m.last) {
							m.voted = uint8(i + 1)
							t.nodes[i].votes |= bit(j)
						}
					})
				}
			}
			if majority(n.votes) {
				do(fmt.Sprint(i, " leads"), func(t *modelState) { t.nodes[i].role, t.nodes[i].votes = leading, 0 })
			}
		case leading:
			if n.last < modelLog {
				do(fmt.Sprint(i, " appends"), func(t *modelState) {
					m := &t.nodes[i]
					m.log[m.last] = m.term
					m.last++
				})
			}
			for j := range s.nodes {
				for to := range n.last + 1 {
					if j == i || s.nodes[j].term > n.term {
						continue
					}
					do(fmt.Sprint(i, " sends ", to, " entries to ", j), func(t *modelState) { s.send(t, rules, i, j, to) })
				}
			}
			for k := n.commit; k < n.last; k++ {
				have := bit(i) // raft counts the leader's own copy at once
				for j, match := range n.match {
					if match > k {
						have |= bit(j)
					}
				}
				if majority(have) && n.log[k] == n.term {
					do(fmt.Sprint(i, " commits up to ", k+1), func(t *modelState) { t.nodes[i].commit = k + 1 })
				}
			}
		}
	}
	return nil
}

// send has follower j store the leader's first entries, durably, and answer.
func (s modelState) send(t *modelState, rules modelRules, i, j int, to uint8) {
	n, m := s.nodes[i], &t.nodes[j]
	m.retire(n.term)
	for k := range to {
		if k < m.last && m.log[k] == n.log[k] {
			continue
		}
		for c := k; c < modelLog; c++ {
			m.log[c] = 0
		}
		m.log[k], m.last = n.log[k], k+1
	}
	m.durable = m.last
	commit := n.commit
	if !rules.tellAtOnce {
		commit = min(commit, n.durable)
	}
	m.commit = max(m.commit, min(commit, to))
	t.nodes[i].match[j] = max(n.match[j], to)
}

// explore visits every state, and returns the steps to the first that breaks a promise.
func explore(rules modelRules) (states int, path []string, err error) {
	type from struct {
		state modelState
		step  string
	}
	var start modelState
	seen := map[modelState]from{start: {}}
	queue := []modelState{start}
	for len(queue) > 0 {
		s := queue[0]
		queue = queue[1:]
		err := s.next(rules, func(step string, to modelState) {
			if _, ok := seen[to]; !ok {
				seen[to] = from{s, step}
				queue = append(queue, to)
			}
		})
		if err != nil {
			for s != start {
				path = append([]string{seen[s].step}, path...)
				s = seen[s].state
			}
			return len(seen), path, err
		}
	}
	return len(seen), nil, nil
}

// TestAheadModel: nothing that was applied is ever replaced, thus lost, in any order of
// elections, appends, fsyncs and crashes; and the model notices where a rule is broken.
// RAFTSMAN_TERMS=3 has a third election: 1.7 million states.
func TestAheadModel(t *testing.T) {
	t.Parallel()
	terms := uint8(2)
	if s := os.Getenv("RAFTSMAN_TERMS"); s != "" {
		n, err := strconv.ParseUint(s, 10, 8)
		if err != nil {
			t.Fatal(err)
		}
		terms = uint8(n)
	}
	states, path, err := explore(modelRules{terms: terms})
	if err != nil {
		t.Errorf("%v, after\n%q", err, path)
	}
	t.Logf("%d states", states)
	for _, rules := range []modelRules{{terms: 2, applyAtOnce: true}, {terms: 2, tellAtOnce: true}} {
		_, path, err := explore(rules)
		if err == nil {
			t.Errorf("%+v is not noticed", rules)
		}
		t.Logf("%+v: %v, after %q", rules, err, path)
	}
}
