package replication

import (
	"errors"
	"fmt"
	"sync"
)

// Catching up by segments
//
// A follower that needs entries which the leader's log no longer holds is sent
// the newest manifest. Before raft does that, InstallSnapshot has the leader
// stage the segments (stage_send.go): it pins them and tells the follower to
// fetch what it lacks (stage_receive.go), part by part, through the node's
// throttle. While that runs more is written and newer manifests come; so it is
// done in rounds, each with the difference to the one before, until the log
// still reaches back to the manifest of a round. Rounds that would be too slow
// for what is written are allowed twice that rate, and if that does not help,
// producers are throttled (backpressure.go).
//
// A follower serves one leader at a time, the one with the highest term, and
// keeps what it has staged over restarts and changes of leader. It refuses to
// make a manifest its own whose segments it has not got (beginInstall).

// fetchBytes is the largest part of a file that one message carries.
const fetchBytes = 1 << 20

// sources are the rounds that are under way, by a token that the follower quotes.
type sources struct {
	mu   sync.Mutex
	next uint64
	open map[uint64]*round
}

func (s *sources) add(r *round) (token uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.open == nil {
		s.open = make(map[uint64]*round)
	}
	s.next++
	s.open[s.next] = r
	return s.next
}

func (s *sources) get(token uint64) (*round, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	r := s.open[token]
	if r == nil {
		return nil, errors.New("the leader no longer sends this manifest")
	}
	return r, nil
}

func (s *sources) remove(token uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.open, token)
}

// handleFetch returns part of a file.
func (h *Host) handleFetch(from int32, req fetchRequest) ([]byte, error) {
	part, err := h.handleMoveFetch(from, req)
	return part.data, err
}

// handleMoveFetch returns part of a file, and how many of its bytes count against the rate limit.
func (h *Host) handleMoveFetch(_ int32, req fetchRequest) (chargedPart, error) {
	if req.length == 0 || req.length > fetchBytes || req.offset < 0 {
		return chargedPart{}, fmt.Errorf("fetch: %d bytes at %d are out of bounds", req.length, req.offset)
	}
	r, err := h.sources.get(req.token)
	if err != nil {
		return chargedPart{}, err
	}
	charged := r.charge(int64(req.length))
	data, err := r.read(req.file, req.offset, int(req.length), charged)
	return chargedPart{data: data, charged: uint32(charged)}, err
}
