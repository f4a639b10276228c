package offsets

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/raftsman/raftsman/internal/mirror/report"
	"github.com/raftsman/raftsman/internal/model/share"
)

// comparison sorts a group's partitions by how their local offsets relate to the source's.
type comparison struct {
	halted, unstable, behind []partition
	ahead, excess            []partition // higher here: those that stay, and those that have to be lowered
	absent                   []partition // those behind that have no local offset
	started                  bool        // some offset is stored
	moved                    bool        // clients here have taken the group over
	stored                   holdings
}

// exceeds reports whether a local offset is higher than the source's. No start offset can be below the log's start.
func (r *round) exceeds(c commit, p partition, offset int64) bool {
	return offset > r.groups[string(c.Group)].offsets[p].offset && (!c.Share || offset > r.local[p].Start)
}

// finished returns what a partition stores of a share group's position once it has all of the source's records.
func (r *round) finished(p partition, at position, start int64) share.Finished {
	if end := r.running[p].final; end != unknown {
		at.finished = at.finished.Intersect(share.Below(end))
	}
	return at.finished.From(start, r.local[p].Start).Finished()
}

func (r *round) compare(c commit, o outcome) (d comparison) {
	overrules := r.groups[string(c.Group)].overrules
	d.stored, d.moved = c.after(o, r.replaces()), o.InUse && !r.switched()
	offsets := r.groups[string(c.Group)].offsets
	for _, p := range slices.SortedFunc(maps.Keys(offsets), partition.compare) {
		want := offsets[p].offset
		if end := r.running[p].final; end != unknown {
			want = min(want, end)
		}
		at := d.stored.of(p)
		higher := r.exceeds(c, p, at.offset)
		if !higher {
			want = max(want, at.offset)
		}
		d.started = d.started || at.offset >= 0
		d.moved = d.moved || at.own && (o.InUse || higher && !overrules)
		switch {
		case r.halted[p]:
			d.halted = append(d.halted, p)
		case at.offset < want:
			if d.behind = append(d.behind, p); at.offset < 0 {
				d.absent = append(d.absent, p)
			}
		case higher && r.replaces() && (!at.own && (r.switched() || !o.InUse) || overrules && !o.InUse):
			d.excess = append(d.excess, p)
		case offsets[p].finished != "" && (!higher || offsets[p].reopens) && !at.own && !o.InUse && at.sum != r.finished(p, offsets[p], want).Sum():
			d.behind = append(d.behind, p)
		case offsets[p].unstable:
			d.unstable = append(d.unstable, p)
		case higher:
			d.ahead = append(d.ahead, p)
		}
	}
	return d
}

// status describes a group, and returns the partitions whose last offsets have yet to arrive.
func (r *round) status(c commit, o outcome, d comparison, obstacle string) (g report.Group, missing []partition) {
	g = report.Group{Name: string(c.Group), Share: c.Share, State: report.GroupWaiting}
	hasMembers := r.groups[g.Name].hasMembers
	missing = slices.Concat(d.behind, d.excess, d.unstable)
	g.LeftBehind = r.reversed && !r.switching && len(o.Stored) == len(c.Offsets) && (o.InUse || len(d.ahead) > 0)
	switch {
	case o.InUse && len(o.Stored) < len(c.Offsets):
		g.Reason = "a group of another type has its name here: delete that group"
	case o.InUse && (r.switching && len(missing) > 0 || len(d.excess) > 0):
		g.State, g.Reason = report.GroupMoved, fmt.Sprintf("it has members here, so its offset in %s cannot be replaced by the source's: stop them, or wait for their sessions to expire", missing[0])
	case o.InUse && len(d.absent) > 0: // the members may be dead ones from before a failover
		g.State, g.Reason = report.GroupMoved, fmt.Sprintf("it has members here but no offset in %s, so a promotion waits: stop them until the group is ready", d.absent[0])
		return g, d.absent
	case o.InUse:
		if g.State = report.GroupMoved; hasMembers {
			g.Reason = "it also has members at the source, so records are processed twice"
		} else if len(d.behind) > 0 {
			g.Reason = fmt.Sprintf("its offset in %s is lower than at the source, so records may be processed twice", d.behind[0])
		}
		return g, nil
	case o.Code != 0:
		g.Reason = explain(o.Code)
	case len(d.halted) > 0:
		g.Reason = fmt.Sprintf("%s is halted, so its offset is not copied", d.halted[0])
	case len(d.behind) > 0 && (!hasMembers || !d.started):
		g.Reason = cmp.Or(obstacle, fmt.Sprintf("%s is not being copied yet", d.behind[0]))
	case len(d.excess) > 0:
		g.Reason = fmt.Sprintf("its offset in %s is higher here, and is being replaced", d.excess[0])
	case len(d.ahead) > 0:
		g.State, g.Reason = report.GroupAhead, fmt.Sprintf("its offset in %s is higher here; to use the source's offsets, delete the group here", d.ahead[0])
	case hasMembers:
		g.State = report.GroupFollowing
	case len(d.unstable) > 0:
		g.Reason = fmt.Sprintf("an open transaction at the source has an offset for %s", d.unstable[0])
	default:
		g.State = report.GroupReady
	}
	return g, missing
}

// topicsOf returns the sorted topics of some partitions.
func topicsOf(partitions []partition) (topics []string) {
	for _, p := range partitions {
		topics = append(topics, p.topic)
	}
	slices.Sort(topics)
	return slices.Compact(topics)
}

func explain(code int16) string {
	switch code {
	case kerr.OffsetMetadataTooLarge.Code:
		return "the metadata of an offset is too large: raise offset.metadata.max.bytes here"
	case kerr.InvalidCommitOffsetSize.Code:
		return "its coordinator here has no room for the offsets: delete unused groups, or give the nodes more memory"
	case kerr.GroupMaxSizeReached.Code:
		return "this cluster has no room for another share group: delete unused groups"
	case kerr.PolicyViolation.Code:
		return "its start offsets cannot be lowered while dead letters wait here: give it a writable dead-letter topic here, or set that to \"\", which makes them dropped jobs"
	case kerr.InvalidGroupID.Code:
		return "its name is too long for this cluster"
	}
	return fmt.Sprintf("its coordinator here is not ready (%s); if this lasts, see raftsman cluster health", kerr.TypedErrorForCode(code).Message)
}

func (r *round) findings() (all []report.Finding) {
	if r.incomplete != nil {
		all = append(all, warning("groups-unreadable", fmt.Sprintf("the offsets of some groups cannot be read; check the source's brokers, and that the mirror's user may describe groups: %v", r.incomplete)))
	}
	for _, name := range slices.Sorted(slices.Values(r.fresh)) {
		all = append(all, report.Finding{Severity: report.Note, Code: report.GroupWithoutOffsets, Subject: name,
			Message: "it has members at the source, but no offsets to copy; if it reads mirrored topics, do not leave it there after a switch, because health would take it for a reader of the standby"})
	}
	if len(r.halted) > 0 && len(r.groups) > 0 {
		p := slices.MinFunc(slices.Collect(maps.Keys(r.halted)), partition.compare)
		all = append(all, warning("offsets-ignore-halted", fmt.Sprintf("group offsets do not wait for halted partitions such as %s, so an application that writes there can be ahead of its copied output; see raftsman mirror recopy", p)))
	}
	if len(r.excused) > 0 && len(r.groups) > 0 {
		p := slices.MinFunc(slices.Collect(maps.Keys(r.excused)), partition.compare)
		all = append(all, report.Finding{Severity: report.Note, Code: "offsets-ignore-partitions",
			Message: fmt.Sprintf("group offsets do not wait for partitions such as %s, which %s; after a forced promotion, an application that writes there can be ahead of its copied output", p, r.excused[p])})
	}
	return all
}

func warning(code, message string) report.Finding {
	return report.Finding{Severity: report.Warning, Code: code, Message: message}
}
