package offsets

import (
	"fmt"
	"maps"
	"slices"
	"time"
	"uuid"

	"github.com/raftsman/raftsman/internal/mirror/report"
)

// A snapshot has the offsets of one round. They may be stored once no goal is left. Any partition may
// have a group's output, so all groups wait for all running partitions that are not excused.
type snapshot struct {
	taken    time.Time
	groups   map[string]sourceGroup
	topicIDs map[string]uuid.UUID
	goals    map[partition]goal
}

// goal is what a partition must copy for a snapshot.
type goal struct {
	written int64 // the first end that was read after the offsets, or unknown
	end     int64 // with the markers of those records; unknown until they are written
}

func newSnapshot(r *round, now time.Time) *snapshot {
	s := &snapshot{now, r.groups, r.topicIDs, map[partition]goal{}}
	if len(r.groups) > 0 {
		for p := range r.running {
			s.goals[p] = goal{unknown, unknown}
		}
		for p := range r.halted {
			s.goals[p] = goal{unknown, unknown}
		}
	}
	return s
}

// advance removes the goals that are reached, and reports whether none is left.
func (s *snapshot) advance(r *round) bool {
	for p, g := range s.goals {
		now, running := r.running[p]
		if r.halted[p] && r.local[p].State != report.Halted {
			continue // a broker's metadata may lack a topic for a moment
		}
		if now.final != unknown {
			if g.written == unknown || now.written < g.written { // the source may lose records that were not copied yet
				g.written = now.written
			}
			if g.end == unknown && now.marked >= g.written || now.final < g.end {
				g.end = now.final
			}
		}
		s.goals[p] = g
		if !running || r.excused[p] != "" || g.end != unknown && r.copied[p] >= g.end {
			delete(s.goals, p)
		}
	}
	return len(s.goals) == 0
}

// position returns a group's offset, unless the source has recreated the topic since. s may be nil.
func (s *snapshot) position(r *round, group string, p partition) (position, bool) {
	if s == nil || s.topicIDs[p.topic] != r.topicIDs[p.topic] {
		return position{}, false
	}
	at, ok := s.groups[group].offsets[p]
	return at, ok
}

// obstacle describes the first goal that is left.
func (s *snapshot) obstacle(r *round) string {
	p := slices.MinFunc(slices.Collect(maps.Keys(s.goals)), partition.compare)
	local, led := r.local[p]
	switch g := s.goals[p]; {
	case p.index >= r.view.Topics.Get(p.topic).Partitions:
		return fmt.Sprintf("%s is not created here yet", p)
	case !led:
		return fmt.Sprintf("%s has no leader here", p)
	case r.halted[p], g.end == unknown && r.running[p].final == unknown:
		return fmt.Sprintf("the source does not report the end of %s", p)
	case g.end == unknown:
		return fmt.Sprintf("a transaction in %s at the source may lack its commit marker; if this lasts, allow the mirror's user to describe transactional ids, and look for a hanging transaction", p)
	case local.State != report.Copying:
		return fmt.Sprintf("%s is %s", p, local.State)
	default:
		return fmt.Sprintf("%s is copied up to offset %d of %d", p, local.End, g.end)
	}
}
