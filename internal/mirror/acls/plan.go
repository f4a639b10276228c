package acls

import (
	"errors"
	"maps"
	"slices"
	"strings"

	"github.com/raftsman/raftsman/internal/mirror/report"
	"github.com/raftsman/raftsman/internal/security/auth"
)

// A plan says which ACLs a mirror should have.
type plan struct {
	scope
	findings
	have, want  map[auth.ACL]bool
	source      index
	others      index           // the local ACLs that are not the mirror's
	local       index           // all local ACLs
	named       index           // if allowUnnamed, an allow of everything for each resource that has a local ACL
	moved       map[string]bool // the principals that may read or write a fixed topic
	unsupported []auth.ACL      // the denies that cannot be copied
	skipped     []auth.ACL      // the denies that are copied only for following topics
	room        int             // for more ACLs of single topics
}

// newPlan takes a complete listing of the source's ACLs, the mirror's own, and the other local ones.
func newPlan(s scope, listed []auth.ACL, have map[auth.ACL]bool, others []auth.ACL) *plan {
	p := &plan{
		scope: s, have: have, want: map[auth.ACL]bool{}, source: indexOf(listed), others: indexOf(others),
		findings: findings{counts: map[report.Finding]int{}, exposed: map[string]bool{}},
		room:     len(listed) + maxNarrowed - len(have),
	}
	local := slices.AppendSeq(slices.Clone(others), maps.Keys(have))
	p.moved, p.local = usersOf(local, s.fixed), indexOf(local)
	if slices.ContainsFunc(slices.Collect(maps.Keys(p.moved)), s.isGroup) { // any user may be a member
		p.moved[everyone] = true
	}
	if s.allowUnnamed {
		p.named = resourcesOf(local)
	}
	allows, denies := p.classify(listed)
	for _, a := range allows {
		p.allow(a)
	}
	granted := slices.Collect(maps.Keys(p.want))
	for _, a := range denies {
		if have[a] || s.concerns(a) || firstOverlap(a, granted) >= 0 {
			p.keep(a)
		}
	}
	for _, a := range p.skipped {
		p.expose(a, p.narrow(a, covered(a, s.following), 0), "is missing here: create it, at least for this topic")
		p.ignored(a, "added")
	}
	p.retain()
	p.compare(others, s.serviceGrants(local))
	if begun := slices.Concat(s.promoted, s.promoting); len(begun) > 0 {
		p.add(note("acls-promoted", "ACLs that apply to promoted topics, such as %s, no longer follow the source: change them here", begun[0]))
	}
	return p
}

// classify returns the allows that concern the mirror, and the denies that can be copied as they are.
func (p *plan) classify(listed []auth.ACL) (allows, denies []auth.ACL) {
	never := 0
	for _, a := range listed {
		switch err := p.representable(a); {
		case !copiedType(a):
			never++
		case err != nil:
			if a.Permission != auth.Allow {
				p.unsupported = append(p.unsupported, a)
			}
			if p.concerns(a) {
				p.lose("acl-unsupported", a, err.Error()+"; replace it at the source, or create an equivalent here and use --acls=false, which keeps the copied ACLs")
			}
		case a.Permission == auth.Allow:
			if p.have[a] || touches(a, p.following) || p.concerns(a) && !p.finished() {
				allows = append(allows, a)
			}
		case p.have[a] || !p.frozen(a):
			denies = append(denies, a)
		case !p.others.includes(a):
			p.skipped = append(p.skipped, a)
		}
	}
	if never > 0 {
		p.add(note("acls-cluster", "ACLs on the cluster, on users and on delegation tokens (%d) are never copied: create those that you need here", never))
	}
	return allows, denies
}

func copiedType(a auth.ACL) bool {
	return a.Type == auth.TopicType || a.Type == auth.GroupType || a.Type == auth.TransactionalIDType
}

// isGroup reports whether a principal is a group that has an effect here.
func (s scope) isGroup(principal string) bool {
	return s.groups && strings.HasPrefix(principal, auth.GroupPrefix)
}

func (s scope) representable(a auth.ACL) error {
	if !strings.HasPrefix(a.Principal, auth.UserPrefix) && !s.isGroup(a.Principal) {
		return errors.New("only principals of the type User log in here, and of the type Group with --oauth-groups-claim")
	}
	return a.Validate()
}

// usersOf returns the principals that are allowed to read or write one of some sorted topics.
func usersOf(acls []auth.ACL, topics []string) map[string]bool {
	users := map[string]bool{}
	for _, a := range acls {
		if a.Permission == auth.Allow && (a.Operation == auth.Read || a.Operation == auth.Write || a.Operation == auth.All) && touches(a, topics) {
			users[a.Principal] = true
		}
	}
	return users
}

// frozen reports whether an application that runs here may rely on an ACL, or on its absence. Nothing ties
// a group or a transactional id to a topic, so their ACLs go by the principal.
func (p *plan) frozen(a auth.ACL) bool {
	switch {
	case p.ended && !touches(a, p.arriving):
		return true
	case a.Type == auth.TopicType:
		return touches(a, p.fixed)
	}
	return p.moved[a.Principal] || p.moved[everyone] || (a.Principal == everyone || p.isGroup(a.Principal)) && len(p.moved) > 0
}

func resourcesOf(acls []auth.ACL) index {
	all := make([]auth.ACL, len(acls))
	for i, a := range acls {
		a.Permission, a.Principal, a.Host, a.Operation = auth.Allow, everyone, auth.Wildcard, auth.All
		all[i] = a
	}
	return indexOf(all)
}

// closes reports whether an allow would be the first ACL of an open resource during its promotion. That would
// lock out all other users.
func (p *plan) closes(a auth.ACL) bool {
	return p.allowUnnamed && (touches(a, p.promoting) || p.ended && a.Type != auth.TopicType) && !p.named.includes(a)
}

// allow copies as much of an allow as grants no more than at the source, and nothing outside the mirror.
func (p *plan) allow(a auth.ACL) {
	unsupported, skipped := firstOverlap(a, p.unsupported), firstRestriction(a, p.skipped)
	switch {
	case unsupported < 0 && (p.have[a] || skipped < 0 && !p.closes(a) && !touches(a, p.promoted, p.foreign)):
		p.keep(a)
	case p.others.includes(a), p.local.includes(a) && p.frozen(a) && !touches(a, p.following):
	case unsupported >= 0:
		p.withhold(a, p.unsupported[unsupported])
	case a.Type == auth.TopicType:
		p.allowByTopic(a)
	case p.closes(a):
		p.ignored(a, "added")
	default:
		p.withhold(a, p.skipped[skipped])
	}
}

func (p *plan) keep(a auth.ACL) {
	p.want[a] = true
	if topics := covered(a, p.foreign); len(topics) > 0 && !p.reversed {
		p.add(warning("acl-beyond-mirror", a.Principal, "the copied ACL (%s) also applies to topic %s, which is not part of this mirror: if that is not intended, narrow it at the source", a, topics[0]))
	}
}

func (p *plan) withhold(allow, deny auth.ACL) {
	p.lose("acl-withheld", allow, "the ACL ("+deny.String()+") restricts it and cannot be copied; replace that at the source, or create the allow here with the denials that it needs")
}

// lose reports an ACL that is not copied. It is only a note if no promotion can lose it any more.
func (p *plan) lose(code string, a auth.ACL, why string) {
	f := warning(code, a.Principal, "the ACL (%s) is not copied: %s", a, why)
	if a.Type == auth.TopicType && touches(a, p.promoted) && !touches(a, p.following, p.promoting) {
		f.Severity = report.Note
	} else if wish := p.mirror.Promote; a.Type == auth.TopicType && wish != nil && len(wish.Topics) > 0 &&
		!touches(a, p.promoting) && !slices.ContainsFunc(covered(a, p.arriving), wish.Selects) {
		f.Impact = report.ImpactLater
	}
	p.add(f)
}

// A step stores or deletes ACLs.
type step struct {
	acls []auth.ACL
	keep bool
}

// steps are in an order that never allows more than the old or the new ACLs do. Each needs the
// success of those before it. The parts of an allow come first, so that narrowing it locks nobody out.
func (p *plan) steps() []step {
	removed := difference(p.have, p.want, auth.Allow)
	var parts, added []auth.ACL
	wider := indexOf(removed)
	for _, a := range difference(p.want, p.have, auth.Allow) {
		if wider.includes(a) {
			parts = append(parts, a)
		} else {
			added = append(added, a)
		}
	}
	return []step{
		{parts, true},
		{removed, false},
		{difference(p.want, p.have, auth.Deny), true},
		{added, true},
		{difference(p.have, p.want, auth.Deny), false},
	}
}

func difference(in, notIn map[auth.ACL]bool, permission auth.Permission) (found []auth.ACL) {
	for a := range in {
		if a.Permission == permission && !notIn[a] {
			found = append(found, a)
		}
	}
	slices.SortFunc(found, auth.ACL.Compare)
	return found
}
