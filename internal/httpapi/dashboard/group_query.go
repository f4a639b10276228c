package dashboard

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/raftsman/raftsman/internal/client/clientutil"
	"github.com/raftsman/raftsman/internal/model/progress"
)

// maxPage is the most rows that a page has.
const maxPage = 100

// The kinds of a groupQuery.
const (
	consumerKind = "group"
	queueKind    = "queue"
)

// groupQuery chooses groups, orders them, and takes a page.
type groupQuery struct {
	kind      string // "": both
	topic     string // only its readers
	attention bool   // only those that need it
	words     []string

	compare     func(a, b *Group) int
	descending  bool
	first, size int
}

// groupOrders are the values of the parameter sort.
var groupOrders = map[string]func(a, b *Group) int{
	"urgency":     func(a, b *Group) int { return cmp.Compare(a.Urgency, b.Urgency) },
	"name":        func(a, b *Group) int { return strings.Compare(a.Name, b.Name) },
	"lag":         func(a, b *Group) int { return cmp.Compare(a.reportedLag(), b.reportedLag()) },
	"behind":      func(a, b *Group) int { return cmp.Compare(a.behind(), b.behind()) },
	"topics":      func(a, b *Group) int { return slices.Compare(a.Topics, b.Topics) },
	"state":       func(a, b *Group) int { return strings.Compare(a.State, b.State) },
	"protocol":    func(a, b *Group) int { return strings.Compare(a.GroupType, b.GroupType) },
	"coordinator": func(a, b *Group) int { return cmp.Compare(a.Coordinator, b.Coordinator) },
}

// parseGroupQuery reads a request. Without parameters, that asks for the most urgent groups of both kinds.
func parseGroupQuery(r *http.Request) (q groupQuery, err error) {
	in := r.URL.Query()
	q = groupQuery{
		kind: in.Get("kind"), topic: in.Get("topic"), attention: in.Has("attention"),
		words:      strings.Fields(strings.ToLower(in.Get("filter"))),
		compare:    groupOrders[cmp.Or(in.Get("sort"), "urgency")],
		descending: !in.Has("ascending"),
	}
	switch {
	case q.kind != "" && q.kind != consumerKind && q.kind != queueKind:
		return q, errors.New("kind must be group or queue")
	case q.compare == nil:
		return q, fmt.Errorf("groups cannot be sorted by %.40q", in.Get("sort"))
	case len(in.Get("filter")) > maxName:
		return q, errors.New("the filter is too long")
	}
	q.first, err = number(r, "first", 0, 0, 1<<30)
	if err != nil {
		return q, err
	}
	q.size, err = number(r, "count", maxPage, 1, maxPage)
	return q, err
}

func isQueue(g clientutil.ReportedGroup) bool { return g.Type == clientutil.Share }

func (q groupQuery) hasKind(g clientutil.ReportedGroup) bool {
	return q.kind == "" || isQueue(g) == (q.kind == queueKind)
}

// page returns the requested rows, and how many match in all.
func (q groupQuery) page(all []Group) (rows []Group, total int) {
	var found []*Group
	for i := range all {
		g := &all[i]
		g.Urgency = g.urgency()
		if q.matches(g) {
			found = append(found, g)
		}
	}
	slices.SortFunc(found, func(a, b *Group) int {
		order := q.compare(a, b)
		if q.descending {
			order = -order
		}
		return cmp.Or(order, strings.Compare(a.Name, b.Name))
	})
	rows = []Group{}
	for _, g := range found[min(q.first, len(found)):min(q.first+q.size, len(found))] {
		rows = append(rows, *g)
	}
	return rows, len(found)
}

func (q groupQuery) matches(g *Group) bool {
	switch {
	case q.attention && g.Urgency < needsAttention:
		return false
	case q.topic != "" && !slices.Contains(g.Topics, q.topic):
		return false
	case len(q.words) == 0:
		return true
	}
	text := strings.ToLower(strings.Join(append([]string{g.Name, g.State, string(g.verdict())}, g.Topics...), " "))
	return !slices.ContainsFunc(q.words, func(word string) bool { return !strings.Contains(text, word) })
}

// urgency orders groups by how soon somebody should look at them.
type urgency int

const (
	unjudged urgency = iota
	keepingUp
	unknownVerdict
	catchingUp
	fallingBehind
	suspect
	failingJobs
	atRisk
	stalled
	stalledAtRisk

	needsAttention = suspect
)

var verdictUrgency = map[progress.Verdict]urgency{
	progress.KeepingUp: keepingUp, progress.Unknown: unknownVerdict, progress.CatchingUp: catchingUp,
	progress.FallingBehind: fallingBehind, progress.Stalled: stalled,
}

func (g *Group) urgency() urgency {
	byVerdict := verdictUrgency[g.verdict()]
	warned := g.Progress != nil && g.Progress.Warning != ""
	switch {
	case byVerdict == stalled && warned:
		return stalledAtRisk
	case byVerdict == stalled:
		return stalled
	case warned:
		return atRisk
	case g.Failures != Failures{}:
		return failingJobs
	case g.Suspect:
		return suspect
	}
	return byVerdict
}

// verdict is empty if the group has none.
func (g *Group) verdict() progress.Verdict {
	if g.Progress == nil {
		return ""
	}
	return g.Progress.Verdict
}

// behind is negative if it is not known.
func (g *Group) behind() float64 {
	if g.Progress == nil {
		return -1
	}
	return g.Progress.LagSeconds
}

// reportedLag is the lag at the coordinator's last measurement.
func (g *Group) reportedLag() (lag int64) {
	for _, t := range g.reports {
		lag += t.Lag
	}
	return lag
}
