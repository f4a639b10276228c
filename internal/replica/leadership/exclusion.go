package leadership

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/raftsman/raftsman/internal/cluster"
)

// Reasons why a node sheds its leaderships. An operator's wish is one too; it is
// in the view.
const (
	DiskFull       = "full disk"
	reasonStopping = "stopping"
	DiskSlow       = "slow disk"
)

// exclusions is why this node hands all its leaderships over, and takes none; it
// leads on what nobody can take.
type exclusions struct {
	mu      sync.Mutex
	reasons map[string]bool
}

// set adds a reason or takes it away.
func (s *exclusions) set(reason string, on bool) (changed bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.reasons[reason] == on {
		return false
	}
	if s.reasons == nil {
		s.reasons = make(map[string]bool)
	}
	if on {
		s.reasons[reason] = true
	} else {
		delete(s.reasons, reason)
	}
	return true
}

func (s *exclusions) all() []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Sorted(maps.Keys(s.reasons))
}

func (s *exclusions) has(reason string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.reasons[reason]
}

// Exclude has the node hand all its leaderships over for a reason of its
// own, or takes the reason back. The other nodes learn of it in etcd, by the
// node's state, and from the node itself. It does not block.
func (h *Balancer) Exclude(reason string, on bool) {
	if !h.excluded.set(reason, on) {
		return
	}
	h.Logger.Info("the reasons to give up leadership have changed", "reason", reason, "on", on, "all", strings.Join(h.excluded.all(), ", "))
	h.Changed()
	h.signal()
	for _, peer := range h.Peers.Peers() {
		h.Peers.SendAddress(peer)
	}
}

// Exclusions says why all leaderships are to be handed over; empty: they stay.
func (h *Balancer) Exclusions(v *cluster.View) []string {
	reasons := h.excluded.all()
	if w, ok := v.Wishes[h.Self]; ok {
		reasons = append(reasons, fmt.Sprintf("the node is to be %s", w.State))
	}
	return reasons
}

// State is what the node says of itself.
func (h *Balancer) State() string {
	reasons := h.excluded.all()
	switch {
	case len(reasons) == 0:
		return cluster.StateReady
	case len(reasons) == 1 && reasons[0] == DiskFull:
		return cluster.StateFull
	}
	return cluster.StateDraining
}

// Stopping says whether Drain has begun.
func (h *Balancer) Stopping() bool { return h.excluded.has(reasonStopping) }
