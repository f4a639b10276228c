package acls

import (
	"maps"
	"slices"

	"github.com/raftsman/raftsman/internal/security/auth"
)

// maxNarrowed bounds by how many ACLs a mirror exceeds its source. New grants leave half of it to restrictions.
const maxNarrowed = 20_000

// literal returns the part of an ACL that applies to one topic.
func literal(a auth.ACL, topic string) auth.ACL {
	a.Name, a.Pattern = topic, auth.Literal
	return a
}

// narrow applies an ACL to single topics. If that would leave less room than reserve, it only keeps the
// parts that exist, and returns the other topics.
func (p *plan) narrow(a auth.ACL, topics []string, reserve int) (missing []string) {
	for _, topic := range topics {
		if part := literal(a, topic); p.have[part] || p.want[part] {
			p.want[part] = true
		} else if !p.others.includes(part) {
			missing = append(missing, topic)
		}
	}
	if p.room-len(missing) < reserve {
		return missing
	}
	for _, topic := range missing {
		p.want[literal(a, topic)] = true
	}
	p.room -= len(missing)
	return nil
}

// allowByTopic copies an allow for the topics that are not promoted yet and have its denials.
func (p *plan) allowByTopic(a auth.ACL) {
	topics := slices.Clone(covered(a, p.following))
	for _, topic := range covered(a, p.promoting) {
		part := literal(a, topic)
		if p.closes(part) {
			p.ignored(part, "added")
		} else if i := firstRestriction(part, p.skipped); i >= 0 && !p.local.includes(part) {
			p.withhold(part, p.skipped[i])
		} else {
			topics = append(topics, topic)
		}
	}
	if missing := p.narrow(a, topics, maxNarrowed/2); len(missing) > 0 {
		p.lose("acl-withheld", a, "it would grant too much here, and covers too many topics to be copied for each; create it here, or narrower ACLs that cover the mirror's topics, such as "+missing[0])
	} else if _, prefixed := namesOf(a); prefixed {
		p.add(warning("acl-narrowed", a.Principal, "the ACL (%s) is copied for each mirrored topic only, so that promoted and other topics stay as they are: create it here if those, or topics that you create here, need it", a))
	}
}

// retain keeps the ACLs that the source has dropped, as far as applications here may rely on them.
// An allow that stays for this reason keeps its denies.
func (p *plan) retain() {
	dropped := slices.Concat(difference(p.have, p.want, auth.Allow), difference(p.have, p.want, auth.Deny))
	if len(dropped) == 0 {
		return
	}
	copied := indexOf(slices.Collect(maps.Keys(p.want)))
	var allows, whole []auth.ACL
	for _, a := range dropped {
		if !p.reliedOn(a) && (a.Permission == auth.Allow || firstOverlap(a, allows) < 0) {
			continue
		}
		if a.Permission == auth.Allow {
			allows = append(allows, a)
		}
		if !p.source.includes(a) {
			p.ignored(a, "removed")
		}
		differing := slices.DeleteFunc(slices.Clone(covered(a, p.following)), func(topic string) bool { return copied.includes(literal(a, topic)) })
		if len(differing) == 0 || len(p.narrow(a, slices.Concat(covered(a, p.promoting), covered(a, p.promoted), covered(a, p.unmanaged)), 0)) > 0 {
			p.want[a], whole = true, append(whole, a)
			p.expose(a, differing, "stays here for other topics: create narrower ACLs for those, and then delete it")
		}
	}
	if p.reversed { // the other cluster's parts of an ACL must not return, or they would outlive its deletion here
		wider := indexOf(whole)
		maps.DeleteFunc(p.want, func(a auth.ACL, _ bool) bool { return !p.have[a] && wider.includes(a) })
	}
}

func (p *plan) reliedOn(a auth.ACL) bool {
	if a.Type != auth.TopicType {
		return p.frozen(a) && (a.Permission == auth.Allow || p.ended)
	}
	_, prefixed := namesOf(a)
	part := !prefixed && len(p.fixed) > 0 && touches(a, p.unmanaged) // of an ACL that was retained earlier
	return p.frozen(a) || part || p.reversed && p.exceeds(a)
}
