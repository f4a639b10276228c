package loss

import (
	"slices"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/mirror/report"
)

// ReadingOf derives a Reading from what the controller of an earlier release puts into a status. It may be nil.
func ReadingOf(m report.Mirror) *Reading {
	if m.GroupsUnknown {
		return nil
	}
	r := &Reading{coarse: true, Findings: m.Findings}
	r.Groups = slices.DeleteFunc(slices.Clone(m.Groups), func(g report.Group) bool { return g.State != report.GroupWaiting })
	r.GroupsUnread = slices.ContainsFunc(m.Findings, func(f report.Finding) bool { return f.Code == "groups-unreadable" })
	return r
}

// OfStatus assesses the status from a node of an earlier release. It must list all partitions.
func OfStatus(m report.Mirror) report.Loss {
	if m.State == string(report.Promoted) {
		return report.Loss{}
	}
	var partitions []report.Partition
	states := map[string]cluster.MirrorTopicState{}
	for _, t := range m.Topics {
		partitions, states[t.Name] = append(partitions, t.Partitions...), cluster.MirrorTopicState(t.State)
	}
	f := Facts{
		Partitions: slices.Values(partitions), Reading: ReadingOf(m), Paused: m.State == string(report.Paused),
		Promoted: func(topic string) bool { return states[topic] == cluster.TopicPromoted },
	}
	if m.State == string(cluster.TopicPromoting) {
		f.Promoting = func(topic string) bool { return states[topic] == cluster.TopicPromoting }
	}
	if m.SourceError != "" {
		f.Fault = SourceUnreadable
	}
	return Assess(f)
}
