package backup

import (
	"fmt"
	"slices"
	"strings"

	"github.com/raftsman/raftsman/internal/base/textio"
)

// An Omission names things of one kind that a backup or a restore leaves out, or cannot read.
type Omission struct {
	// Kind is a plural noun, such as "topics".
	Kind  string   `json:"kind"`
	Names []string `json:"names,omitempty"`
	// Reason says why, or what to do.
	Reason string `json:"reason"`
	// Unread says that it is unknown what there is of this kind.
	Unread bool `json:"unread,omitempty"`
}

// Line describes the omission of a subject such as "the backup", with at most so many names.
func (o Omission) Line(subject string, maxNames int) string {
	verb := "leaves out"
	if o.Unread {
		verb = "could not list all"
	}
	what := o.Kind
	if len(o.Names) > 0 {
		what += ": " + strings.Join(o.Names[:min(len(o.Names), maxNames)], ", ")
	}
	if more := len(o.Names) - maxNames; more > 0 {
		what += fmt.Sprintf(" and %d more (-o json)", more)
	}
	return textio.Printable(fmt.Sprintf("%s %s %s (%s)", subject, verb, what, o.Reason))
}

// omit returns an Omission, or none without names.
func omit(kind string, names []string, reason string) []Omission {
	if len(names) == 0 {
		return nil
	}
	return []Omission{{Kind: kind, Names: slices.Compact(slices.Sorted(slices.Values(names))), Reason: reason}}
}

// Omissions returns Omitted, or what can be said of a backup that has not recorded it.
func (m *Manifest) Omissions() []Omission {
	unrecorded := Omission{
		Kind:   "the settings of the cluster, its nodes and its consumer groups, its mirrors and its transactional ids",
		Reason: "it is of an older release, which did not name them; topics take this cluster's defaults where they had none of their own",
	}
	if m.Omitted == nil {
		return []Omission{unrecorded}
	}
	return m.Omitted
}
