// Package leftout subtracts what a mirror copies, and what its cluster has anyway, from a census of the source.
// The rest is what a failover would lose although the mirror has caught up. It is pure.
//
// What the mirror is meant to copy, and has not copied yet, is the business of package loss.
package leftout

import (
	"fmt"
	"slices"
	"strings"

	"github.com/raftsman/raftsman/internal/client/census"
	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/mirror/report"
	"github.com/raftsman/raftsman/internal/mirror/source"
	"github.com/raftsman/raftsman/internal/model/config"
	"github.com/raftsman/raftsman/internal/security/auth"
)

// maxPerKind bounds a status.
const maxPerKind = 1000

// A Comparison has both sides of a mirror.
type Comparison struct {
	Census   census.Census
	Selected source.Cluster // with the topics' settings

	Mirror   cluster.Mirror
	View     *cluster.View
	Brokers  config.Brokers
	Openness census.Openness   // of this cluster
	Arriving map[auth.ACL]bool // the ACLs that a new mirror will copy
}

// A list collects omissions, and counts those beyond the limit of their kind.
type list struct {
	entries report.LeftOut
	ofKind  int
}

// addf must get the entries of one kind together.
func (l *list) addf(kind report.OmissionKind, name, format string, args ...any) {
	if len(l.entries) == 0 || l.entries[len(l.entries)-1].Kind != kind {
		l.ofKind = 0
	}
	l.ofKind++
	switch {
	case l.ofKind <= maxPerKind:
		l.entries = append(l.entries, report.Omission{Kind: kind, Name: name, Count: 1, Message: fmt.Sprintf(format, args...)})
	case l.ofKind == maxPerKind+1:
		l.entries = append(l.entries, report.Omission{Kind: kind, Count: 1, Message: "they are too many to list"})
	default:
		l.entries[len(l.entries)-1].Count++
	}
}

// LeftOut returns the result, which is never nil.
func (c Comparison) LeftOut() report.LeftOut {
	l := &list{entries: report.LeftOut{}}
	c.topics(l)
	c.groups(l)
	c.access(l)
	c.topicSettings(l)
	c.groupSettings(l)
	c.brokerSettings(l)
	c.resources(l)
	for _, f := range c.Census.Unread {
		if f.Denied() {
			l.addf(report.OmittedUnread, f.Part, "allow the mirror's user describe and describe-configs on the source cluster")
		} else {
			l.addf(report.OmittedUnread, f.Part, "%v", f.Err)
		}
	}
	return l.entries
}

// Recreated returns what clients create again when they move. It is not copied, and yet no loss.
func (c Comparison) Recreated(transactionalIDs []string) report.LeftOut {
	l := new(list)
	for _, g := range c.Census.Groups {
		if len(g.Topics) == 0 && g.Err == nil {
			l.addf(report.OmittedGroup, g.Name, "it has no offsets yet, so its members start here as in a new group")
		}
	}
	for _, id := range transactionalIDs {
		l.addf(report.OmittedTransactional, id, "its producer registers it again here")
	}
	return l.entries
}

// covers reports whether this mirror is meant to copy a topic, or some mirror here has a copy of it.
func (c Comparison) covers(topic string) bool {
	from := c.View.Topics.Get(topic).Mirror
	return c.Mirror.Matches(topic) || from.Name != "" && from.ClusterID == c.Selected.ID
}

func (c Comparison) topics(l *list) {
	for _, topic := range slices.Concat(c.Census.Topics, c.Census.Hidden) {
		switch {
		case c.covers(topic):
		case topic == config.SchemasTopic:
			l.addf(report.OmittedTopic, topic, "it is the schema registry, without which Avro and Protobuf records cannot be read: select this topic too")
		case c.Mirror.Excludes(topic):
			l.addf(report.OmittedTopic, topic, "--exclude covers it")
		default:
			l.addf(report.OmittedTopic, topic, "--topics does not select it")
		}
	}
}

func (c Comparison) groups(l *list) {
	for _, g := range c.Census.Groups {
		if !slices.Contains([]string{"classic", "consumer", "share"}, g.Type) {
			l.addf(report.OmittedGroup, g.Name, "only its offsets are copied, because raftsman does not have the %s group protocol: restart the application with group.protocol=classic", g.Type)
		}
		if g.Err != nil {
			l.addf(report.OmittedGroup, g.Name, "its offsets cannot be read: %v", g.Err)
		}
		if others := slices.DeleteFunc(slices.Clone(g.Topics), c.covers); len(others) > 0 {
			l.addf(report.OmittedGroup, g.Name, "it has offsets in topics that are left out: %s", strings.Join(others, ", "))
			l.entries[len(l.entries)-1].Topics = others
		}
	}
}

// Withheld returns a finding for each topic that the mirror selects, and cannot even begin to copy. They hold a
// promotion back. They are no errors, because health must not fail during an upgrade.
func (c Comparison) Withheld() (all []report.Finding) {
	add := func(topic, message string) {
		if c.View.Topics.Get(topic).Mirror.Name == "" && c.Mirror.Matches(topic) {
			all = append(all, report.Finding{Severity: report.Warning, Code: report.TopicWithheld, Subject: topic, Message: message, Impact: report.ImpactPending})
		}
	}
	for _, topic := range c.Census.Hidden {
		add(topic, "the mirror's user may not describe the topic, so it is not copied: grant Read and DescribeConfigs on it at the source, or leave it out with --exclude")
	}
	for _, t := range c.Selected.Topics {
		if err := c.View.CanMirror(t.Name); err != nil {
			add(t.Name, "the topic is not copied yet"+strings.TrimPrefix(err.Error(), cluster.ErrInvalidMirror.Error()))
		}
	}
	return all
}
