package coordinator

import (
	"maps"
	"sync"
	"time"

	"github.com/raftsman/raftsman/internal/cluster"
)

// mirrorRounds has the last complete round of each mirror's offsets.
type mirrorRounds struct {
	mu   sync.Mutex
	last map[string]mirrorRound
}

type mirrorRound struct {
	at     time.Time
	except map[string]bool // topics
}

// MirrorFollowed records that a mirror has just sent all offsets that its source has, except for
// some topics. Offsets of mirrored topics expire only while this is called regularly.
func (g *Manager) MirrorFollowed(mirror string, except map[string]bool) {
	v := g.Store.View()
	g.mirrors.mu.Lock()
	defer g.mirrors.mu.Unlock()
	if g.mirrors.last == nil {
		g.mirrors.last = map[string]mirrorRound{}
	}
	g.mirrors.last[mirror] = mirrorRound{g.Now(), except}
	maps.DeleteFunc(g.mirrors.last, func(name string, _ mirrorRound) bool { return len(v.Mirrors[name].From) == 0 })
}

// followed implements group.Config.Followed.
func (g *Manager) followed(topic string) (at time.Time, mirrored bool) {
	from := g.Store.View().Topics.Get(topic).Mirror
	g.mirrors.mu.Lock()
	defer g.mirrors.mu.Unlock()
	if round := g.mirrors.last[from.Name]; !round.except[topic] {
		at = round.at
	}
	return at, from.Active()
}

// generation implements group.Config.Generation.
func (g *Manager) generation(topic string) int64 {
	if from := g.Store.View().Topics.Get(topic).Mirror; from.Active() && from.State != cluster.TopicSealed {
		return from.Generation
	}
	return 0
}
