package acls

import (
	"path"
	"slices"
	"strings"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/model/config"
	"github.com/raftsman/raftsman/internal/security/auth"
)

// scope has the local topics by their relation to a mirror, each list in order.
//
// From the start of a topic's promotion, its users lose no right here. Operators then revoke write
// permission at the source, which must not lock the producers out. A switch needs no such revocation.
type scope struct {
	mirror       cluster.Mirror
	allowUnnamed bool // a resource without ACLs is open to all
	groups       bool // ACLs for groups have an effect on all nodes

	following []string // get every change; they include arriving
	arriving  []string // about to be created or reversed
	promoting []string // only gain rights
	promoted  []string
	foreign   []string // not copied by this mirror
	unmanaged []string // the foreign ones that get no ACLs from another mirror either
	fixed     []string // lose no rights: promoting, promoted, and if reversed, unmanaged

	reversed bool // this cluster was the primary, so its other topics may rely on the mirror's ACLs
	ended    bool // all topics that have arrived are promoted, or being promoted
}

func scopeOf(v *cluster.View, name string, m cluster.Mirror, arriving []string) scope {
	s := scope{mirror: m, arriving: slices.Sorted(slices.Values(arriving)), reversed: m.Switch.State == cluster.SwitchReversed}
	reading, _ := v.GroupReaders() // health names a node that ignores them, as on the primary
	s.groups = len(reading) > 0
	for topic, t := range v.Topics.All() {
		ours, sealed := t.Mirror.Name == name && t.Mirror.State != "", t.Mirror.State == cluster.TopicSealed
		s.reversed = s.reversed || ours && t.Mirror.Generation > 0
		switch {
		case config.IsInternalTopic(topic), ours && s.arrives(topic):
		case !ours, sealed:
			if s.foreign = append(s.foreign, topic); sealed || !t.Mirror.Active() || !v.Mirrors[t.Mirror.Name].ACLs {
				s.unmanaged = append(s.unmanaged, topic)
			}
		case !t.Mirror.Active(), m.Promoted, m.Decided() && m.Promote.Selects(topic):
			s.promoted = append(s.promoted, topic)
		case !m.Switching() && (t.Mirror.State == cluster.TopicPromoting || m.Promote.Selects(topic)):
			s.promoting = append(s.promoting, topic)
		default:
			s.following = append(s.following, topic)
		}
	}
	s.fixed = slices.Concat(s.promoting, s.promoted)
	s.ended = m.Promoted || len(s.fixed) > 0 && len(s.following) == 0
	if s.following = append(s.following, arriving...); s.reversed {
		s.fixed = append(s.fixed, s.unmanaged...)
	}
	for _, topics := range [][]string{s.following, s.promoting, s.promoted, s.foreign, s.unmanaged, s.fixed} {
		slices.Sort(topics)
	}
	return s
}

func (s scope) arrives(topic string) bool {
	_, found := slices.BinarySearch(s.arriving, topic)
	return found
}

// finished reports whether only an arriving topic can still get ACLs.
func (s scope) finished() bool { return s.ended && len(s.promoting) == 0 }

// concerns reports whether an ACL can apply to something that the mirror copies, now or later.
func (s scope) concerns(a auth.ACL) bool {
	name, prefixed := namesOf(a)
	switch {
	case a.Type != auth.TopicType || touches(a, s.following, s.promoting):
		return true
	case !prefixed:
		return s.mirror.Matches(name) && !touches(a, s.foreign)
	case selectAll(s.mirror.Exclude, name):
		return false
	}
	return len(s.mirror.Topics) == 0 || selectSome(s.mirror.Topics, name)
}

// exceeds reports whether a prefix or a wildcard may apply to future topics that the mirror does not select.
func (s scope) exceeds(a auth.ACL) bool {
	name, prefixed := namesOf(a)
	return a.Type == auth.TopicType && prefixed && (selectSome(s.mirror.Exclude, name) || len(s.mirror.Topics) > 0 && !selectAll(s.mirror.Topics, name))
}

// selectSome reports whether patterns may match a name with a prefix.
func selectSome(patterns []string, prefix string) bool {
	return slices.ContainsFunc(patterns, func(pattern string) bool {
		special := strings.IndexAny(pattern, `*?[\`)
		return strings.HasPrefix(pattern, prefix) || special >= 0 && strings.HasPrefix(prefix, pattern[:special])
	})
}

// selectAll reports whether one of the patterns matches every name with a prefix.
func selectAll(patterns []string, prefix string) bool {
	return slices.ContainsFunc(patterns, func(pattern string) bool {
		matches, _ := path.Match(pattern, prefix) // a malformed pattern matches nothing
		return matches && strings.HasSuffix(pattern, "*")
	})
}
