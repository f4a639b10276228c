package clusterfile

import (
	"maps"
	"slices"
	"strings"

	"github.com/raftsman/raftsman/internal/client/census"
)

// openAccess is the section in which an export says what its source allows without an ACL. No request can give
// those rights, so a plan is refused for a cluster that lacks them, until somebody deletes the entry.
const openAccess = "open-access"

// openEntries are the entries of that section.
var openEntries = map[string]census.Openness{
	"everything":              {Everything: true},
	"unnamed-resources":       {Unnamed: true},
	"maybe-unnamed-resources": {MaybeUnnamed: true},
	"unknown":                 {Unknown: true},
	"super-users":             {SuperUsers: true},
}

func (p *parser) openEntry(into map[string]int, entry field) {
	name := p.text(entry)
	if _, known := openEntries[name]; !known {
		p.addf(entry.line, "the entries of %s are %s", openAccess, strings.Join(slices.Sorted(maps.Keys(openEntries)), ", "))
	}
	into[name] = entry.line
}

// keepOpenness adds the section, unless the source is closed. A raftsman without security gets none, so that the
// file of a development cluster fits a secured one. A mirror of it checks the rights instead.
func (s *state) keepOpenness(source census.Census) {
	if s.unsecured && source.IsRaftsman() {
		return
	}
	found := source.Openness().Explain()
	for name, entry := range openEntries {
		why := entry.Explain()[0]
		if !slices.Contains(found, why) {
			continue
		}
		if s.open == nil {
			s.open = map[string]int{}
		}
		s.open[name] = 0
		s.leaveOut("the rights without an ACL (%s: %s), because %s", openAccess, name, why)
	}
}

func (p *planner) checkOpenAccess() {
	here := census.Openness{Everything: p.have.unsecured}
	if c := p.have.caller; c != nil {
		here = census.Openness{Everything: c.ReportOnly, Unnamed: c.AllowUnnamed}
	}
	for name, line := range p.want.open {
		for _, why := range openEntries[name].Beyond(here).Explain() {
			p.refused.addf(line, "this cluster could lock clients out, because %s; once they have their rights, or if none needs them, delete this line", why)
		}
	}
}
