package lineage

import (
	"math/rand/v2"
	"slices"
)

// Mark identifies a durable state of a disk.
type Mark struct {
	Era      uint64 `json:"era"`
	Run      uint64 `json:"run"`
	Position uint64 `json:"position"`
}

// Claim is the newest mark that a witness has seen of one data directory.
type Claim struct {
	Incarnation string `json:"incarnation"`
	Mark
}

// MaxClaims is how many data directories of one node a witness remembers.
const MaxClaims = 4

// Updated returns claims with c in the first place, instead of an earlier claim about the
// same directory. It may modify claims.
func Updated(claims []Claim, c Claim) []Claim {
	if len(claims) > 0 && claims[0].Incarnation == c.Incarnation {
		claims[0] = c
		return claims
	}
	others := slices.DeleteFunc(claims, func(old Claim) bool { return old.Incarnation == c.Incarnation })
	return append([]Claim{c}, others[:min(len(others), MaxClaims-1)]...)
}

// maxHistory bounds the runs and the past eras of a history.
const maxHistory = 64

// history is what a data directory knows about its own past.
type history struct {
	Era  uint64   `json:"era"`
	Past []uint64 `json:"past_eras,omitempty"`
	Runs []run    `json:"runs"` // oldest first; the last one is this process
	// FirstNew is the lowest replica id that was assigned after the last rollback, or 0
	// if that is not known yet.
	FirstNew uint64 `json:"first_new_replica,omitempty"`
}

// run is one process on a data directory. The upper half of its id counts the runs. The
// lower half is random, which tells apart the runs that begin on copies of one directory.
type run struct {
	ID    uint64 `json:"id"`
	Start uint64 `json:"start"` // position
}

func sequence(runID uint64) uint64 { return runID >> 32 }

// newEra is never 0 and survives JSON tools that read numbers as floats.
func newEra() uint64 { return rand.Uint64()>>11 | 1 }

// begin adds a run that starts at a position.
func (h *history) begin(position uint64) {
	if h.Era == 0 {
		h.Era = newEra()
	}
	next := uint64(1)
	if len(h.Runs) > 0 {
		next = sequence(h.current()) + 1
	}
	h.Runs = newest(append(h.Runs, run{ID: next<<32 | uint64(rand.Uint32()), Start: position}))
}

func (h *history) current() uint64 { return h.Runs[len(h.Runs)-1].ID }

// covers reports whether a disk that is at position now has passed through m.
func (h *history) covers(m Mark, now uint64) bool {
	if m.Era != h.Era {
		return slices.Contains(h.Past, m.Era)
	}
	i := slices.IndexFunc(h.Runs, func(r run) bool { return r.ID == m.Run })
	if i < 0 {
		return sequence(m.Run) < sequence(h.Runs[0].ID) && m.Position <= now // too old to be listed
	}
	for _, later := range h.Runs[i+1:] {
		now = min(now, later.Start)
	}
	return m.Position <= now
}

// rollBack begins a new era, after which lost is covered.
func (h *history) rollBack(lost Mark) {
	if lost.Era != h.Era {
		h.Past = append(h.Past, lost.Era)
	}
	h.Past = newest(append(h.Past, h.Era))
	h.Era, h.FirstNew = newEra(), 0
	h.Runs = h.Runs[len(h.Runs)-1:]
}

func newest[T any](all []T) []T { return all[max(0, len(all)-maxHistory):] }
