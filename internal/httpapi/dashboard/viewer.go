package dashboard

import (
	"context"
	"encoding/json"
	"maps"
	"net/http"
	"slices"
	"strings"

	"github.com/raftsman/raftsman/internal/client/clientutil"
	"github.com/raftsman/raftsman/internal/cluster/health"
	"github.com/raftsman/raftsman/internal/delivery/redrive"
	"github.com/raftsman/raftsman/internal/security/access"
	"github.com/raftsman/raftsman/internal/security/auth"
)

// The dashboard gathers its data once for all viewers, with the node's rights. Each route is
// authorized before that, and each answer is reduced to what its viewer may see.

// rule is what a route requires: an operation on a resource, which a query parameter names.
type rule struct {
	operation auth.Operation // 0: the route is a listing
	resource  auth.ResourceType
	parameter string
}

var rules = map[string]rule{
	"/api/dashboard/events":       {auth.Describe, auth.ClusterType, ""},
	"/api/dashboard/state":        {auth.Describe, auth.ClusterType, ""},
	"/api/dashboard/figures":      {auth.Describe, auth.ClusterType, ""},
	"/api/dashboard/offsets":      {auth.Describe, auth.TopicType, "topic"},
	"/api/dashboard/subjects":     {auth.Describe, auth.TopicType, "topic"},
	"/api/dashboard/records":      {auth.Read, auth.TopicType, "topic"},
	"/api/dashboard/group":        {auth.Describe, auth.GroupType, "name"},
	"/api/dashboard/groups":       {},
	"/api/dashboard/topics":       {},
	"/api/dashboard/counts":       {},
	"/api/dashboard/transactions": {},
	"/api/dashboard/clients":      {auth.Describe, auth.ClusterType, ""},
	"/api/dashboard/quotas":       {auth.DescribeConfigs, auth.ClusterType, ""},
	"/api/dashboard/session":      {},
	"/api/dashboard/history":      {auth.Describe, auth.ClusterType, ""},
	"/api/dashboard/hour":         {auth.Describe, auth.ClusterType, ""},
	"/api/dashboard/node-traffic": {auth.Describe, auth.ClusterType, ""},
	"/api/dashboard/rates":        {},
	"/api/dashboard/traffic":      {auth.Describe, auth.TopicType, "topic"},
	"/api/dashboard/letters":      {auth.Read, auth.TopicType, "topic"},
	"/api/dashboard/permissions":  {},
	"/api/dashboard/place":        {},
	"/api/dashboard/access":       {auth.Describe, auth.ClusterType, ""},
	"/api/dashboard/settings":     {auth.DescribeConfigs, auth.TopicType, "topic"},
}

// authorized puts a route under its rule.
func (d *Dashboard) authorized(path string, next http.HandlerFunc) http.HandlerFunc {
	rule, declared := rules[path]
	if !declared {
		panic("BUG: no access rule is declared for " + path)
	}
	return func(w http.ResponseWriter, r *http.Request) {
		resource := auth.Cluster()
		if rule.parameter != "" {
			resource = auth.Resource{Type: rule.resource, Name: r.URL.Query().Get(rule.parameter)}
		}
		if rule.operation != 0 {
			if err := d.opts.Gate.Authorize(new(auth.CallerOf(r.Context())), "GET "+path, rule.operation, resource); err != nil {
				refuse(w, http.StatusForbidden, err.Error(), "")
				return
			}
		}
		next(w, r)
	}
}

// viewer is who looks at the dashboard.
type viewer struct {
	gate   *access.Gate
	caller auth.Caller
	shown  func() *Look
}

func (d *Dashboard) viewer(ctx context.Context) *viewer {
	return &viewer{d.opts.Gate, auth.CallerOf(ctx), d.shown.Load}
}

func (v *viewer) sees(op auth.Operation, r auth.Resource) bool {
	return v.gate.Permits(&v.caller, op, r)
}

// mayWatch is false once the viewer's login or permission has ended.
func (v *viewer) mayWatch() bool {
	return v.gate.Check(&v.caller) == nil && v.sees(auth.Describe, auth.Cluster())
}

// filter returns what reduces a state for the viewer, or nil if nothing has to.
func (v *viewer) filter() func(items) items {
	if v.gate.Super(&v.caller) {
		return nil
	}
	return v.items
}

func (v *viewer) items(all items) items {
	visible := make(items, len(all))
	reader := health.NewReader(v.gate, v.caller)
	for key, value := range all {
		kind, rest, _ := strings.Cut(key, "/")
		topic, _, _ := strings.Cut(rest, "/")
		var row TopicRow
		switch {
		case kind == "cluster":
			var o Overview
			if visible[key] = value; reader != nil && json.Unmarshal(value, &o) == nil && len(o.Health.Findings) > 0 { // a freeze is a finding too
				o.Frozen, o.Health.Findings = reader.Text(o.Frozen, false), v.shown().HealthFor(reader).Findings
				visible.put(key, o)
			}
		case kind == "op" && !v.sees(auth.Alter, auth.Cluster()):
			var op OpRow
			if json.Unmarshal(value, &op) == nil {
				op.ID, op.Op = reader.Op(op.ID, op.Op)
				op.Title = health.Title(op.Op)
				visible.put("op/"+op.ID, op)
			}
		case kind != "topic" && kind != "p":
			visible[key] = value
		case !v.sees(auth.Describe, auth.Topic(topic)):
		case kind == "p" || v.sees(auth.DescribeConfigs, auth.Topic(topic)):
			visible[key] = value
		case json.Unmarshal(value, &row) == nil:
			row.Config, row.Cleanup = nil, ""
			row.Protected = false
			visible.put(key, row)
		}
	}
	return visible
}

// reduce returns a copy of a shared answer without what the viewer may not see.
func (v *viewer) reduce(answer any) any {
	switch a := answer.(type) {
	case topicState:
		return v.topicState(a)
	case topicTraffic:
		return v.traffic(a)
	case redrive.Result:
		return v.letters(a)
	case recordCounts:
		return visibleTopics(v, a)
	case []clientutil.Transaction:
		return v.transactions(a)
	case *GroupDetails:
		details := *a
		details.Offsets = v.positions(a.Offsets)
		details.Members = slices.Clone(a.Members)
		for i := range details.Members {
			m := &details.Members[i]
			m.Assigned, m.Target = visibleTopics(v, m.Assigned), visibleTopics(v, m.Target)
		}
		details.setProgress(v.progress(a.reports))
		details.Queue = clientutil.SumShareReports(details.Offsets)
		if a.GroupType == clientutil.Share && !v.sees(auth.DescribeConfigs, auth.Group(a.Name)) {
			details.Settings, details.NoSettings = nil, "You need the permission DescribeConfigs on the group to see its settings."
		}
		return &details
	}
	return answer
}

// positions returns a copy without the topics that the viewer may not describe.
func (v *viewer) positions(all []clientutil.Position) []clientutil.Position {
	return slices.DeleteFunc(slices.Clone(all), func(p clientutil.Position) bool { return !v.sees(auth.Describe, auth.Topic(p.Topic)) })
}

// visibleTopics returns a copy of a map by topic, without those that the viewer may not describe.
func visibleTopics[T any](v *viewer, all map[string]T) map[string]T {
	visible := maps.Clone(all)
	maps.DeleteFunc(visible, func(topic string, _ T) bool { return !v.sees(auth.Describe, auth.Topic(topic)) })
	return visible
}
