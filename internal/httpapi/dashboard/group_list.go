package dashboard

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/raftsman/raftsman/internal/base/dial"
	"github.com/raftsman/raftsman/internal/client/clientutil"
	"github.com/raftsman/raftsman/internal/model/progress"
	"github.com/raftsman/raftsman/internal/security/auth"
)

// A list of groups is made in three steps. All viewers share the coordinators' listing, which has the verdicts. Each
// request reduces that to its viewer's rights, and then chooses a page. Only the groups of that page are described.

const (
	// listTimeout covers all steps. The page waits for 8 s.
	listTimeout = 7 * time.Second
	// maxUnmeasured bounds the groups without a report that are described to learn whether they read a topic.
	maxUnmeasured = 200
)

// Group is a consumer group or a queue in a list, as one viewer may see it.
type Group struct {
	Name         string   `json:"group"`
	State        string   `json:"state"`
	ProtocolType string   `json:"protocol_type"`
	GroupType    string   `json:"group_type"` // classic, consumer or share
	Coordinator  int32    `json:"coordinator"`
	Members      *int     `json:"members"`
	Partitions   *int     `json:"partitions"` // of the topics that it reads
	Lag          *int64   `json:"lag"`        // of those partitions whose lag is known
	Unknown      int      `json:"unknown"`    // partitions whose lag is not
	Topics       []string `json:"topics,omitempty"`

	Progress *progress.Summary `json:"progress,omitempty"`
	Suspect  bool              `json:"suspect,omitempty"` // see progress.Topic
	Failures Failures          `json:"failures,omitzero"`
	Urgency  urgency           `json:"urgency"`

	describable bool             // otherwise the viewer may only list it
	unmeasured  bool             // its coordinator has no report
	reports     []progress.Topic // that the viewer sees
}

// Groups are a page of the groups that match a request.
type Groups struct {
	At     int64   `json:"at"`
	Total  int     `json:"total"` // on all pages
	Groups []Group `json:"groups"`
	// Checked counts the groups that the viewer may list. Unjudged are those of them without a known verdict.
	Checked  int `json:"checked"`
	Unjudged int `json:"unjudged"`
	// Incomplete says why groups may be missing.
	Incomplete string `json:"incomplete,omitempty"`
}

// groupListing is what the coordinators have listed.
type groupListing struct {
	at      int64
	groups  []clientutil.ReportedGroup
	missing error // why some are
}

func (k *kafkaSide) groupListing(ctx context.Context) (groupListing, error) {
	return askFor(ctx, k, "groups", func(ctx context.Context) (groupListing, error) {
		if _, err := k.admin(); err != nil { // it opens the client
			return groupListing{}, err
		}
		groups, err := clientutil.ListReportedGroups(ctx, k.client)
		if err != nil && (len(groups) == 0 || errors.Is(err, context.Canceled)) {
			return groupListing{}, fmt.Errorf("list groups: %w", err)
		}
		return groupListing{at: k.now().UnixMilli(), groups: groups, missing: err}, nil
	})
}

func (d *Dashboard) listGroups(w http.ResponseWriter, r *http.Request) {
	q, err := parseGroupQuery(r)
	if err != nil {
		refuse(w, http.StatusBadRequest, err.Error(), "")
		return
	}
	ctx, cancel := dial.WithTimeout(r.Context(), listTimeout)
	defer cancel()
	list, err := d.groups(ctx, q)
	if err != nil {
		d.unavailable(w, err)
		return
	}
	reply(w, http.StatusOK, list)
}

func (d *Dashboard) groups(ctx context.Context, q groupQuery) (Groups, error) {
	listing, err := d.kafka.groupListing(ctx)
	if err != nil {
		return Groups{}, err
	}
	v := d.viewer(ctx)
	all := v.groups(listing.groups, q, d.opts.Now())
	list := Groups{At: listing.at, Checked: len(all)}
	for _, g := range all {
		if g.Progress == nil || g.Progress.Verdict == progress.Unknown {
			list.Unjudged++
		}
	}
	if listing.missing != nil {
		list.addGap("Some coordinators did not list their groups: " + d.outage(listing.missing) + ".")
	}
	if q.attention || q.kind == queueKind {
		err := d.addDeadLetters(ctx, v, listing, all)
		if err != nil && q.attention {
			list.addGap("Some dead-letter topics were not checked: " + d.outage(err) + ".")
		}
	}
	if q.topic != "" {
		if unknown := d.findTopicsOfUnmeasured(ctx, v, listing, all); unknown > 0 {
			list.addGap(fmt.Sprintf("The topics of %d of the groups are not known.", unknown))
		}
	}
	list.Groups, list.Total = q.page(all)
	if !q.attention && q.topic == "" { // these show only what the reports say
		d.describe(ctx, v, listing, pointers(list.Groups, func(Group) bool { return true }))
	}
	return list, nil
}

func (list *Groups) addGap(why string) {
	list.Incomplete = strings.TrimSpace(list.Incomplete + " " + why)
}

// groups returns the groups of the query's kind that the viewer may list.
func (v *viewer) groups(listed []clientutil.ReportedGroup, q groupQuery, now time.Time) (all []Group) {
	listsAll := v.sees(auth.Describe, auth.Cluster())
	for _, l := range listed {
		g := Group{Name: l.Name, State: l.State, ProtocolType: l.ProtocolType, GroupType: l.Type, Coordinator: l.Coordinator}
		g.describable = v.sees(auth.Describe, auth.Group(l.Name))
		if !q.hasKind(l) || !g.describable && !listsAll {
			continue
		}
		if g.describable {
			g.unmeasured = len(l.Reports) == 0
			g.setReports(v.progress(l.Reports), q.topic, now)
		}
		all = append(all, g)
	}
	return all
}

// setReports judges a group by one topic, or with "" by all.
func (g *Group) setReports(reports []progress.Topic, only string, now time.Time) {
	for _, t := range reports {
		g.Topics = append(g.Topics, t.Name)
		if only == "" || t.Name == only {
			g.reports = append(g.reports, t)
			g.Suspect = g.Suspect || t.Suspect
			g.Failures.addLosses(t, now)
		}
	}
	g.Progress = progress.Summarize(g.reports)
}

// findTopicsOfUnmeasured describes the groups that have no report, and returns how many remain unknown.
func (d *Dashboard) findTopicsOfUnmeasured(ctx context.Context, v *viewer, listing groupListing, all []Group) (unknown int) {
	unmeasured := pointers(all, func(g Group) bool { return g.unmeasured })
	slices.SortFunc(unmeasured, func(a, b *Group) int { return strings.Compare(a.Name, b.Name) })
	d.describe(ctx, v, listing, unmeasured[:min(len(unmeasured), maxUnmeasured)])
	for _, g := range unmeasured {
		if g.Members == nil {
			unknown++
		}
	}
	return unknown
}

// pointers returns the chosen ones of the groups that the viewer may describe.
func pointers(all []Group, chosen func(Group) bool) (some []*Group) {
	for i, g := range all {
		if g.describable && chosen(g) {
			some = append(some, &all[i])
		}
	}
	return some
}

// describe adds the members, topics and lag of groups. They stay null where the cluster does not respond.
func (d *Dashboard) describe(ctx context.Context, v *viewer, listing groupListing, groups []*Group) {
	if len(groups) == 0 {
		return
	}
	names := make([]string, len(groups))
	for i, g := range groups {
		names[i] = g.Name
	}
	slices.Sort(names)
	described, _ := askFor(ctx, d.kafka, fmt.Sprintf("describe %q", names), func(ctx context.Context) (map[string]*GroupDetails, error) {
		adm, err := d.kafka.admin()
		if err != nil {
			return nil, err
		}
		return describeGroups(ctx, adm, names, listing.reportsOf)
	})
	for _, g := range groups {
		if details := described[g.Name]; details != nil {
			g.setDetails(details, v)
		}
	}
}

// reportsOf ignores the viewer's rights, because all viewers share a description.
func (l groupListing) reportsOf(g clientutil.Group) []progress.Topic {
	i := slices.IndexFunc(l.groups, func(listed clientutil.ReportedGroup) bool { return listed.Name == g.Name })
	return l.groups[i].Reports
}

func (g *Group) setDetails(details *GroupDetails, v *viewer) {
	offsets := v.positions(details.Offsets)
	g.State = details.State
	g.Members = new(len(details.Members))
	g.Partitions = new(len(offsets))
	g.Lag = new(int64)
	g.Topics = nil
	for _, o := range offsets {
		g.Topics = append(g.Topics, o.Topic)
		if o.Lag == nil {
			g.Unknown++
		} else {
			*g.Lag += *o.Lag
		}
	}
	g.Topics = slices.Compact(g.Topics)
}
