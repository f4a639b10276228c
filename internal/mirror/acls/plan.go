package acls

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/raftsman/raftsman/internal/auth"
	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/mirror/report"
)

// maxFindings bounds the findings of one code.
const maxFindings = 100

// A plan says which ACLs a mirror should have.
type plan struct {
	scope
	have, want map[auth.ACL]bool
	lost       []auth.ACL // the denies that cannot be copied
	allows     []auth.ACL // of the source, copied or not
	revoked    []auth.ACL // the allows that stay only for promoted topics
	findings   []report.Finding
	counts     map[string]int // of findings, by code
}

// newPlan takes a complete listing of the source's ACLs.
func newPlan(s scope, listed []auth.ACL, have map[auth.ACL]bool) *plan {
	p := &plan{scope: s, have: have, want: map[auth.ACL]bool{}, counts: map[string]int{}}
	var denies []auth.ACL
	others := 0
	for _, a := range listed {
		switch err := representable(a); {
		case a.Type != auth.TopicType && a.Type != auth.GroupType && a.Type != auth.TransactionalIDType:
			others++
		case err != nil || a.Permission == auth.Deny && s.frozen(a) && !have[a]:
			if a.Permission != auth.Allow {
				p.lost = append(p.lost, a)
			}
			if err != nil && s.concerns(a) {
				p.add(warning("acl-unsupported", a.Principal, "the ACL (%s) is not copied: %v; replace it at the source, or create an equivalent here", a, err))
			}
		case a.Permission == auth.Deny:
			denies = append(denies, a)
		case have[a] || s.concerns(a):
			p.allows = append(p.allows, a)
		}
	}
	if others > 0 {
		p.add(note("acls-cluster", "ACLs on the cluster, on users and on delegation tokens (%d) are never copied: create those that you need here", others))
	}
	for _, a := range p.allows {
		p.allow(a)
	}
	granted := slices.Collect(maps.Keys(p.want))
	for _, a := range denies {
		if have[a] || s.concerns(a) || firstOverlap(a, granted) >= 0 {
			p.keep(a)
		}
	}
	p.keepFrozen()
	return p
}

func representable(a auth.ACL) error {
	if !strings.HasPrefix(a.Principal, auth.UserPrefix) {
		return errors.New("only principals of the type User log in here")
	}
	return a.Validate()
}

func firstOverlap(a auth.ACL, others []auth.ACL) int {
	return slices.IndexFunc(others, func(b auth.ACL) bool { return overlap(a, b) })
}

// allow keeps an allow, unless it would grant more here than at the source. An allow for a promoted
// topic is never added, but its warning stays.
func (p *plan) allow(a auth.ACL) {
	if i := firstOverlap(a, p.lost); i >= 0 && (!p.have[a] || !p.frozen(a) && !p.frozen(p.lost[i])) {
		p.add(warning("acl-withheld", a.Principal, "the ACL (%s) is not copied, because the ACL (%s) restricts it and cannot be copied: create suitable ACLs here", a, p.lost[i]))
	} else if topic := firstCovered(a, p.foreign); topic != "" && !p.have[a] {
		p.add(warning("acl-withheld", a.Principal, "the ACL (%s) is not copied, because it would grant access to topic %s, which is not part of this mirror: create it or a narrower ACL here (with --acl-allow-unnamed, a topic without ACLs is open to all)", a, topic))
	} else if p.have[a] || !p.frozen(a) {
		p.keep(a)
	}
}

func (p *plan) keep(a auth.ACL) {
	p.want[a] = true
	if topic := firstCovered(a, p.foreign); topic != "" {
		p.add(warning("acl-beyond-mirror", a.Principal, "the copied ACL (%s) also applies to topic %s, which is not part of this mirror: if that is not intended, narrow it at the source", a, topic))
	}
}

// keepFrozen keeps the ACLs of promoted topics. An allow that only stays for this reason keeps its denies.
func (p *plan) keepFrozen() {
	for a := range p.have {
		if a.Permission == auth.Allow && !p.want[a] && p.frozen(a) {
			p.revoked = append(p.revoked, a)
		}
	}
	slices.SortFunc(p.revoked, auth.ACL.Compare)
	for a := range p.have {
		if p.frozen(a) || a.Permission == auth.Deny && firstOverlap(a, p.revoked) >= 0 {
			p.want[a] = true
		}
	}
	if len(p.promoted) > 0 {
		p.add(note("acls-promoted", "ACLs that apply to promoted topics, such as %s, no longer follow the source: change them here", p.promoted[0]))
	}
}

// A step stores or deletes ACLs.
type step struct {
	acls []auth.ACL
	keep bool
}

// steps are in an order that never allows more than the old or the new ACLs do. Each needs the
// success of those before it.
func (p *plan) steps() []step {
	return []step{
		{difference(p.have, p.want, auth.Allow), false},
		{difference(p.want, p.have, auth.Deny), true},
		{difference(p.want, p.have, auth.Allow), true},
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

// report completes the findings with what the local cluster lacks. Call it once.
func (p *plan) report(v *cluster.View) []report.Finding {
	if v.Security == nil && len(p.want) > 0 {
		p.add(warning("acls-not-enforced", "", "this cluster is not secured, so it stores the copied ACLs but lets anyone read the mirrored topics: turn security on"))
	}
	missing := map[string]bool{}
	for a := range p.want {
		if user, single := userOf(a); single && a.Permission == auth.Allow && user != "ANONYMOUS" && (v.Policy() == nil || v.Policy().Users[user].SCRAM == nil) {
			missing[user] = true
		}
	}
	for _, user := range slices.Sorted(maps.Keys(missing)) {
		p.add(warning("user-missing", user, "user %s has ACLs but no password here, because passwords cannot be copied: create the user, unless it logs in with a certificate or a token", user))
	}
	for _, code := range slices.Sorted(maps.Keys(p.counts)) {
		if more := p.counts[code] - maxFindings; more > 0 {
			p.findings = append(p.findings, warning(code, "", "%d more findings of this kind are not shown", more))
		}
	}
	return p.findings
}

func (p *plan) add(f report.Finding) {
	if p.counts[f.Code]++; p.counts[f.Code] <= maxFindings {
		p.findings = append(p.findings, f)
	}
}

func warning(code, subject, format string, args ...any) report.Finding {
	return report.Finding{Severity: report.Warning, Code: code, Subject: subject, Message: fmt.Sprintf(format, args...)}
}

func note(code, format string, args ...any) report.Finding {
	return report.Finding{Severity: report.Note, Code: code, Message: fmt.Sprintf(format, args...)}
}
