package kafka

import (
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/raftsman/raftsman/internal/kafka/backend"
	"github.com/raftsman/raftsman/internal/limits/fair"
)

// The number and the memory of share sessions are shared by owner.

// What a share session and each of its partitions count against Limits.MaxSessionMemory.
const shareSessionBytes, sharePartitionBytes = 1 << 10, 96

var errShareSessionMemory = backend.Errorf(kerr.ShareSessionLimitReached, "the memory for share sessions is used up: use fewer consumers or partitions")

func (s *shareSession) weight(partitions int) int64 {
	return int64(shareSessionBytes + len(s.group) + len(s.member) + partitions*sharePartitionBytes)
}

// bookLocked finds room for a session that a client opens, unless it still has some.
func (s *shareSession) bookLocked(client *fair.Client) error {
	if s.booked {
		return nil
	}
	all := s.all
	// Memory is first. A session that makes way for it also frees a place, so none does in vain.
	s.memory = all.memory.Hold(client, s)
	if !s.memory.Claim(s.weight(0)) {
		return errShareSessionMemory
	}
	if all.places != nil {
		all.places.SetSize(int64(all.s.opts.Shares.MaxSessions()))
		s.place = all.places.Hold(client, s)
		if !s.place.Claim(1) {
			s.memory.Release()
			return backend.Errorf(kerr.ShareSessionLimitReached, "the node has %d share sessions: stop some consumers, or raise group.share.max.share.sessions", all.places.Stats().Used)
		}
	}
	s.booked = true
	return nil
}

func (s *shareSession) unbookLocked() {
	s.booked = false
	s.memory.Release()
	if s.all.places != nil {
		s.place.Release()
	}
}

// account counts the session's present size, if there is room for that.
func (s *shareSession) account() error {
	s.all.mu.Lock()
	defer s.all.mu.Unlock()
	if !s.booked {
		return kerr.ShareSessionNotFound
	}
	if !s.memory.Claim(s.weight(len(s.order))) {
		return errShareSessionMemory
	}
	return nil
}

// Standing implements fair.Holder.
func (s *shareSession) Standing(now time.Time) fair.Standing {
	return fair.Standing{Idle: now.Sub(s.touched)}
}

// GiveWay implements fair.Holder. The member's records are released, and its next request gets
// SHARE_SESSION_NOT_FOUND.
func (s *shareSession) GiveWay(error) {
	s.unbookLocked()
	if s.conn != nil {
		s.closeLocked(&s.all.s.wg)
	}
}
