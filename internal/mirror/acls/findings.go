package acls

import (
	"fmt"
	"maps"
	"slices"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/mirror/report"
	"github.com/raftsman/raftsman/internal/security/auth"
)

// maxFindings bounds the findings of one code and severity.
const maxFindings = 100

type findings struct {
	found   []report.Finding
	counts  map[report.Finding]int // by severity and code
	exposed map[string]bool        // topics
}

// add keeps all errors, because each holds a topic back.
func (l *findings) add(f report.Finding) {
	kind := report.Finding{Severity: f.Severity, Code: f.Code}
	if l.counts[kind]++; l.counts[kind] <= maxFindings || f.Severity == report.Error {
		l.found = append(l.found, f)
	} else if l.counts[kind] == maxFindings+1 {
		kind.Message = "more findings of this kind are not shown"
		l.found = append(l.found, kind)
	}
}

// expose reports topics on which an ACL does not follow the source, because there is no room to narrow it.
func (p *plan) expose(a auth.ACL, topics []string, remedy string) {
	for _, topic := range topics {
		if p.exposed[topic] {
			continue
		}
		f := warning("topic-exposed", topic, "the ACL (%s) covers too many topics to follow for each, and %s", a, remedy)
		if p.exposed[topic] = true; p.arrives(topic) {
			f.Severity, f.Code, f.Message = report.Error, "topic-unprotected", "the topic is not copied, because "+f.Message
		}
		p.add(f)
	}
}

// ignored reports a change at the source that may be more than a fence for an application that has moved.
func (p *plan) ignored(a auth.ACL, change string) {
	if a.Type != auth.TopicType || touches(a, p.promoting) {
		p.add(warning(report.ACLNotFollowed, a.Principal, "the source has %s the ACL (%s), which could lock out an application that runs here: if you mean that, make the same change here", change, a))
	}
}

// compare names each principal whose access to the mirror's topics differs because of a local ACL.
func (p *plan) compare(others []auth.ACL, service func(auth.ACL) bool) {
	named := map[string]bool{}
	for _, a := range others {
		if named[a.Principal] || p.source.includes(a) {
			continue
		}
		topics := slices.Concat(covered(a, p.following), covered(a, p.promoting))
		if i := slices.IndexFunc(topics, func(topic string) bool { return !p.source.includes(literal(a, topic)) }); i >= 0 {
			f := warning(report.ACLLocal, a.Principal, "the local ACL (%s) applies to topic %s, and the source has none like it: if it was revoked there, delete it here", a, topics[i])
			if named[a.Principal] = true; service(a) {
				f.Severity = report.Note
			}
			p.add(f)
		}
	}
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
	return p.found
}

func warning(code, subject, format string, args ...any) report.Finding {
	return report.Finding{Severity: report.Warning, Code: code, Subject: subject, Message: fmt.Sprintf(format, args...)}
}

func note(code, format string, args ...any) report.Finding {
	return report.Finding{Severity: report.Note, Code: code, Message: fmt.Sprintf(format, args...)}
}
