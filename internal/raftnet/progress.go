package raftnet

import (
	"sync"
	"sync/atomic"
	"time"
)

// progress is what the responses of a group's followers have told about them,
// in the newest term in which this replica sent appends.
type progress struct {
	fellBack atomic.Bool   // a follower said that less is committed than it had before
	arrived  atomic.Bool   // a follower answered that its node did not hold before
	later    atomic.Uint64 // a follower's term that was above that of a heartbeat

	mu    sync.Mutex
	term  uint64
	peers map[uint64]Follower
	// missing are followers whose nodes did not hold them when they were last asked.
	missing map[uint64]bool
	waiting chan struct{} // closed at the next acknowledgement; nil when nobody waits
	// sent has the last entry of each follower's latest append, whether it was answered or not.
	sent    map[uint64]uint64
	sending chan struct{} // closed at the next append; nil when nobody waits
}

// Follower is what is known of a follower.
type Follower struct {
	Match   uint64    // its log agrees with ours up to here
	Commit  uint64    // it knows that all up to here is committed
	Contact time.Time // of the last response
	Refuses bool      // it answered the last entries, and did not take them
}

// note records a response to a request of a term; what is 0 says nothing.
func (p *progress) note(peer, term, match, commit uint64) {
	now := time.Now()
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.enterLocked(term) {
		return
	}
	f := p.peers[peer]
	p.peers[peer] = Follower{Match: max(f.Match, match), Commit: max(f.Commit, commit), Contact: now, Refuses: f.Refuses && match <= f.Match}
	if p.waiting != nil && match > f.Match {
		close(p.waiting)
		p.waiting = nil
	}
}

// noteRefusal records that a follower did not take entries.
func (p *progress) noteRefusal(peer, term uint64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if f, known := p.peers[peer]; known && term == p.term {
		f.Refuses = true
		p.peers[peer] = f
	}
}

func (p *progress) next() <-chan struct{} {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.waiting == nil {
		p.waiting = make(chan struct{})
	}
	return p.waiting
}

// matchIn returns what a follower has acknowledged in a term.
func (p *progress) matchIn(peer, term uint64) uint64 {
	p.mu.Lock()
	defer p.mu.Unlock()
	if term != p.term {
		return 0
	}
	return p.peers[peer].Match
}

// noteLoss records that a follower's log no longer reaches what it has acknowledged.
func (p *progress) noteLoss(peer, term uint64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.enterLocked(term) {
		p.peers[peer] = Follower{Contact: p.peers[peer].Contact}
		p.arrived.Store(true)
	}
}

// noteBeat records the reply to a beat: the follower's commit index as it is.
// One that was restarted has forgotten it.
func (p *progress) noteBeat(peer, term, commit uint64) {
	now := time.Now()
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.enterLocked(term) {
		return
	}
	f := p.peers[peer]
	if commit < f.Commit {
		p.fellBack.Store(true)
	}
	f.Commit, f.Contact = commit, now
	p.peers[peer] = f
	if p.missing[peer] {
		delete(p.missing, peer)
		p.arrived.Store(true)
	}
}

// noteMissing records that a follower's node does not hold it.
func (p *progress) noteMissing(peer, term uint64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.enterLocked(term) {
		return
	}
	if p.missing == nil {
		p.missing = make(map[uint64]bool)
	}
	p.missing[peer] = true
}

func (p *progress) allMissing() (peers []uint64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for peer := range p.missing {
		peers = append(peers, peer)
	}
	return peers
}

func (p *progress) enterLocked(term uint64) bool {
	if term < p.term {
		return false
	}
	if term > p.term || p.peers == nil {
		p.term, p.peers, p.missing = term, make(map[uint64]Follower), nil
		p.sent = nil
	}
	return true
}

func (p *progress) of(peer uint64) (Follower, bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	f, ok := p.peers[peer]
	return f, ok
}
